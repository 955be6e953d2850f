# SPDX-License-Identifier: GPL-3.0-or-later
---
bugfixes:
  - node - with a Python in FIPS mode, which lacks BLAKE2, each request with a token failed with status 500. Stored data
    and the protocol between servers are unchanged.
  - holdfast_node - a server with ``holdfast_environment`` can be installed with a Python that lacks scrypt.
  - holdfast_node, snapshot_schedule - accounts and groups from a directory service that lists nobody are now found, and
    no attempt is made to remove one. An account without a group of its own name gets a local one.
  - recover_quorum, firewall_rules - with umask 077, new directories could be unreadable for other accounts.
  - status - if ``holdfast_proxy`` is ``ssh`` and a server's name refuses the connection, the advice names the host's
    ``/etc/hosts`` instead of its firewall.
