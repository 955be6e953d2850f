# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The hosts and settings of a run, as the input of the checks in preflight.py."""

from __future__ import annotations

import dataclasses
import typing as t


class HostFacts(t.TypedDict):
    """A server of the inventory, with what was found on its host."""

    host: str
    node_id: str
    url: str
    non_voter: bool
    present: bool  # The host takes part in the run. Otherwise the following values are unknown.
    running: bool
    state: bool  # Its data directory holds Raft state.
    restart: bool  # It runs an older configuration or version than the inventory has.
    new_defaults: bool  # Its restart would apply only new defaults, and stays pending if the run cannot unseal it.
    ca: str  # the CA on the host, as PEM
    certificate: str  # the certificate on the host, as PEM
    tls_cert: str  # the certificate file that the run installs, if that is not in `certificate_dir`
    tls_key: str
    seal: dict[str, t.Any]  # the result of that name from holdfast_node
    audit_blocks: dict[str, t.Any]  # likewise


@dataclasses.dataclass(frozen=True)
class Request:
    """The hosts of a run, and its settings. The caller has the addresses, the CA, the token and the unseal keys."""

    hosts: t.Sequence[HostFacts]
    servers: t.Sequence[str] = ()  # the products and versions that the hosts get; the default is holdfast
    installs: bool = True  # Otherwise each host is matched to a member by its address, whatever its node ID is.
    restart: bool = True  # Otherwise the restarts of outdated servers stay pending, and are not checked.
    recovery: bool = False  # The run recovers from quorum loss. It needs the keys and a token, but no leader.
    leave_sealed: bool = False
    override: t.Collection[str] = ()  # the names of the overridden checks
    opening: t.Collection[str] = ()  # The run opens these hosts' firewalls, so the controller need not reach them yet.
    port_advice: t.Mapping[str, str] = dataclasses.field(default_factory=dict)  # how to open each host's API port
    address_advice: str = ""  # for a run that is refused because certificates lack new API addresses
    audit_devices: str | None = dataclasses.field(default=None, repr=False)  # the wanted devices, as JSON

    # A cluster without a leader
    repairs: bool = False  # The run restarts all servers at once if they cannot lead.
    changes_program: bool = False  # A server with data would get another version or other plugins.
    checks_after_unseal: bool = False  # The run can check that change once it has unsealed the servers.

    # Certificates
    installs_ca: bool = True  # The hosts get the caller's CA. Otherwise it only verifies the servers.
    new_ca: bool = False  # The run may replace the cluster's CA.
    ca_key: str = ""  # the CA's private key, if the run would create or renew that CA
    ca_common_name: str = "holdfast API CA"
    certificate_dir: str = ""  # It has HOST.pem and HOST.key, unless `pki` creates them.
    own_certificates: t.Collection[str] = ()  # the hosts that need no certificate from the controller
    pki: dict[str, t.Any] | None = None  # the options that the run gives holdfast_pki

    # A new cluster
    secret_shares: int = 5
    secret_threshold: int = 3
    pgp_key_files: list[str] | None = None
    share_dir: str | None = None
    allow_ephemeral: bool = False
    ha_storage: bool = False  # The data is in a database, which may be initialised although no server is.
