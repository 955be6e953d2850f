# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - holdfast_node - a release mirror may hold the publisher's key. It is checked against the pinned fingerprint, and
    cached.
  - holdfast_node - transient failures of a download are retried.
  - holdfast_node - in an AWX job, the cache of releases defaults to ``release-cache`` in ``holdfast_home``.
bugfixes:
  - holdfast_node - a release or its list of checksums is downloaded only for a host that lacks that version, so repairs
    work with an empty cache and without the release site. A new URL for an installed version is no longer compared with
    the installation.
  - playbooks - ``recover_quorum``, ``rolling_restart``, ``rotate_certificates``, ``rekey`` and ``drill`` warn and use
    the installed holdfast server if the collection's newer one cannot be built.
  - holdfast_node - the error for a version with ``+ent`` says that Vault Enterprise is not downloaded by version.
