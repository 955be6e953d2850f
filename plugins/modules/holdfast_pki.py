#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: holdfast_pki
short_description: Manage the CA and the API certificates of a cluster in one directory
version_added: 0.1.0
description:
  - Creates and renews a CA, a certificate for each server, and client certificates.
  - Intended to run on the controller. The cluster port has a separate CA, which the servers manage themselves.
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes
requirements:
  - cryptography >= 3.4
options:
  path:
    description: The directory for the files. The CA certificate is C(ca.pem). Each key is stored next to its
      certificate, such as C(ca.key).
    type: path
    required: true
  state:
    description:
      - V(absent) removes the certificates and keys of O(servers). If no other server has files here, it also removes
        the CA, the client certificates and the directory, if that is then empty.
      - A certificate that does not cover the first entry of C(names) belongs to another server, and is kept.
    type: str
    choices: [present, absent]
    default: present
  ca_common_name:
    description: Name of the CA.
    type: str
    default: holdfast API CA
  ca_valid_days:
    description: Number of days that a new CA is valid.
    type: int
    default: 3650
  valid_days:
    description: Number of days that a new certificate is valid.
    type: int
    default: 365
  renew_before_days:
    description: Number of days before its expiry at which a certificate is renewed.
    type: int
    default: 30
  servers:
    description: The servers, in the format of the filter P(holdfast.raft.members#filter). Two keys are used. C(host)
      names the files, and C(names) lists the subject alternative names.
    type: list
    elements: dict
    default: []
  clients:
    description: Names of clients for which a certificate C(client-NAME.pem) is issued.
    type: list
    elements: str
    default: []
  new_keys:
    description: Generate a new key whenever a certificate is reissued. By default, the key is reused.
    type: bool
    default: false
  older_than:
    description: Also reissue the certificates of O(servers) and O(clients) that are at least this many days old, or
      whose lifetime differs from O(valid_days). V(0) reissues all of them.
    type: int
  renew_expired_ca:
    description: Renew a CA that has expired, with the same key. By default, the task fails, because a wrong clock is
      the likelier cause.
    type: bool
    default: false
    version_added: 0.8.0
  ca_rotation:
    description:
      - Replaces the CA in three stages, without interrupting clients. Run each stage separately.
      - V(begin) creates the new CA. C(ca.pem) then contains both CAs; distribute it to all clients.
      - V(switch) reissues all certificates from the new CA.
      - V(finish) removes the old CA from C(ca.pem). Run it once every client has the new CA. It fails unless every
        server presents a certificate from the new CA at its C(url).
    type: str
    choices: [begin, switch, finish]
  allow_ephemeral:
    description: Allow creating keys and certificates on a path that is not mounted into the AWX execution environment.
      They are lost when the job ends, including the CA's key.
    type: bool
    default: false
seealso:
  - module: holdfast.raft.raft_tls
"""

EXAMPLES = r"""
- name: Issue certificates for all hosts of the play
  holdfast.raft.holdfast_pki:
    path: ~/.holdfast/pki
    servers: "{{ hostvars | holdfast.raft.members(ansible_play_hosts) }}"
    clients: [backup]
  run_once: true
  delegate_to: localhost

- name: Issue a certificate for one server
  holdfast.raft.holdfast_pki:
    path: ~/.holdfast/pki
    servers:
      - host: vault1
        names: ["DNS:vault1.example", "IP:192.0.2.11"]
  run_once: true
  delegate_to: localhost

- name: Replace all keys and certificates, with a lifetime of one month
  holdfast.raft.holdfast_pki:
    path: ~/.holdfast/pki
    servers: "{{ hostvars | holdfast.raft.members(ansible_play_hosts) }}"
    new_keys: true
    older_than: 1
    valid_days: 30
    renew_before_days: 10
  run_once: true
  delegate_to: localhost

- name: Create the next CA, and trust both from now on
  holdfast.raft.holdfast_pki:
    path: ~/.holdfast/pki
    ca_rotation: begin
  run_once: true
  delegate_to: localhost
"""

RETURN = r"""
issued:
  description: The reasons for issuing each certificate, by file name. C(mode of the key) alone means that only the
    key's permissions were fixed.
  returned: success
  type: dict
  sample: {"vault1.pem": ["expires soon"]}
"""

import contextlib
import os
import typing as t

from ansible.module_utils.basic import AnsibleModule

from ..module_utils._base import durable, progress
from ..module_utils._cluster import module_base
from ..module_utils._host.pki import certificate as pki_certificate
from ..module_utils._host.pki import store, x509


def files_to_remove(directory: str, servers: t.Sequence[str]) -> list[str]:
    """Return the certificate and key files of `servers`, plus the CA's and the clients' if no server remains."""
    file_names = sorted(os.listdir(directory)) if os.path.isdir(directory) else []
    stems = {name: os.path.splitext(name)[0] for name in file_names if name.endswith((".pem", ".key"))}
    shared = {stem for stem in stems.values() if stem in ("ca", "ca-next") or stem.startswith("client-")}
    all_servers = set(stems.values()) - shared
    obsolete = all_servers & set(servers)
    if obsolete == all_servers:
        obsolete |= shared
    return [name for name, stem in stems.items() if stem in obsolete]


def owns_files(directory: str, server: dict[str, t.Any]) -> bool:
    """Return whether the files named after `server` are really its own, judging by the names in the certificate.

    Hosts in two inventories may have the same name.
    """
    certificate = pki_certificate.load_certificate(os.path.join(directory, f"{server.get('host')}.pem"))
    names = pki_certificate.normal_names([str(name) for name in (server.get("names") or [])[:1]])
    return certificate is None or not names or names[0] in pki_certificate.describe(certificate)["names"]


def remove(module: AnsibleModule) -> dict[str, object]:
    directory = module.params["path"]
    if os.path.isdir(directory):
        x509.require_library()
    hosts = [str(server.get("host")) for server in module.params["servers"] if owns_files(directory, server)]
    files = files_to_remove(directory, hosts)
    if not module.check_mode:
        for name in files:
            durable.remove(os.path.join(directory, name))
            progress.record(f"removed {name}")
        with contextlib.suppress(OSError):  # the directory is missing or not empty
            os.rmdir(directory)
    return {
        "changed": bool(files),
        "issued": {},
        "diff": {"before": "".join(f"{name}\n" for name in files), "after": ""},
    }


def warn_of_client_files(module: AnsibleModule, result: t.Mapping[str, t.Any]) -> None:
    """Name the renewed files that clients need. If a later task fails, the next run finds nothing to renew."""
    for change in result["diff"]:
        path = change["before_header"]
        previous = change["before"]
        is_renewed = pki_certificate.EXPIRES_SOON in result["issued"][os.path.basename(path)]
        if is_renewed and previous["usage"] != "server":
            module.warn(f"{path} was renewed, so clients need the new file (the old expiry: {previous['not_after']})")


def run(module: AnsibleModule) -> dict[str, object]:
    if module.params["state"] == "absent":
        return remove(module)
    result = store.keep(module.params, module.check_mode)
    if not module.check_mode:
        warn_of_client_files(module, result)
    return result


def main() -> None:
    module = AnsibleModule(argument_spec=store.SPEC, supports_check_mode=True)
    module_base.run(module, run)


if __name__ == "__main__":
    main()
