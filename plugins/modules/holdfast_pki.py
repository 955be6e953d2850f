#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: holdfast_pki
short_description: Keep the CA and the certificates of a cluster's API, in one directory
version_added: 0.1.0
description:
  - Makes and renews a CA, a certificate for each server, and those of clients, as M(holdfast.raft.raft_certificate) does it for one.
  - Meant for the controller. The cluster port has a CA of its own, which the servers keep themselves.
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes.full
requirements:
  - cryptography >= 3.4
options:
  path:
    description: The directory. The CA is C(ca.pem) there, and each key beside its certificate (C(ca.key)).
    type: path
    required: true
  state:
    description:
      - V(absent) removes the certificates and keys of O(servers). When no other server has one here, the CA and those of clients go too,
        and the directory if it is empty then. A certificate for other addresses than the first of C(names) is another server's, and stays.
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
    description:
      - The servers, as the filter P(holdfast.raft.members#filter) gives them. Of each only C(host) counts, which names the file, and
        C(names), what the certificate is for.
    type: list
    elements: dict
    default: []
  clients:
    description: Names of clients for which a certificate C(client-NAME.pem) is issued.
    type: list
    elements: str
    default: []
  new_keys:
    description: A certificate that is made anew gets a new key too. Otherwise keys are kept.
    type: bool
    default: false
  older_than:
    description:
      - Also make the certificates of O(servers) and O(clients) anew that were made at least so many days ago, or for another time than
        O(valid_days). With V(0) all of them.
    type: int
  ca_rotation:
    description:
      - Replaces the CA in three stages, each in a run of its own, so that clients can go on meanwhile.
      - V(begin) makes the next CA. From then on C(ca.pem) holds both; give it to all clients.
      - V(switch) has the next CA sign, and makes all certificates anew.
      - V(finish) takes the CA before out of C(ca.pem), once every client has the new one. It is refused while a server does
        not show a certificate of the new CA at its C(url).
    type: str
    choices: [begin, switch, finish]
  allow_ephemeral:
    description:
      - Keys and certificates may be made inside an execution environment of AWX on a path that is not mounted into it. They are gone
        after the job, the key of the CA with them.
    type: bool
    default: false
seealso:
  - module: holdfast.raft.raft_certificate
"""

EXAMPLES = r"""
- name: Certificates for all hosts of the play
  holdfast.raft.holdfast_pki:
    path: ~/.holdfast/pki
    servers: "{{ hostvars | holdfast.raft.members(ansible_play_hosts) }}"
    clients: [backup]
  run_once: true
  delegate_to: localhost

- name: One server
  holdfast.raft.holdfast_pki:
    path: ~/.holdfast/pki
    servers:
      - host: vault1
        names: ["DNS:vault1.example", "IP:192.0.2.11"]
  delegate_to: localhost

- name: New keys and certificates for all, valid for a month
  holdfast.raft.holdfast_pki:
    path: ~/.holdfast/pki
    servers: "{{ hostvars | holdfast.raft.members(ansible_play_hosts) }}"
    new_keys: true
    older_than: 1
    valid_days: 30
    renew_before_days: 10
  run_once: true
  delegate_to: localhost

- name: Make the next CA, and trust both from now on
  holdfast.raft.holdfast_pki:
    path: ~/.holdfast/pki
    ca_rotation: begin
  delegate_to: localhost
"""

RETURN = r"""
issued:
  description: Why new certificates were issued, by the names of their files. With C(mode of the key) alone, only that was mended.
  returned: success
  type: dict
  sample: {"vault1.pem": ["expires soon"]}
"""

import contextlib
import os
import typing as t

from ansible.module_utils.basic import AnsibleModule

from ansible_collections.holdfast.raft.plugins.module_utils import _module
from ansible_collections.holdfast.raft.plugins.module_utils._pki import certificate as pki_certificate
from ansible_collections.holdfast.raft.plugins.module_utils._pki import store, x509


def leaving(directory: str, servers: t.Sequence[str]) -> list[str]:
    """The files of C(servers) in the directory, and those of the CA unless it has other servers."""
    found = sorted(os.listdir(directory)) if os.path.isdir(directory) else []
    stems = {name: os.path.splitext(name)[0] for name in found if name.endswith((".pem", ".key"))}
    shared = {stem for stem in stems.values() if stem in ("ca", "ca-next") or stem.startswith("client-")}
    last = not set(stems.values()) - shared - set(servers)
    return [name for name, stem in stems.items() if (stem in shared and last) or (stem in servers and stem not in shared)]


def is_of(directory: str, server: dict[str, t.Any]) -> bool:
    """Whether the files that are called like C(server) are its own: hosts of two inventories may have the same name."""
    certificate = pki_certificate.load_certificate(os.path.join(directory, f"{server.get('host')}.pem"))
    names = pki_certificate.normal_names([str(name) for name in (server.get("names") or [])[:1]])
    return certificate is None or not names or names[0] in pki_certificate.describe(certificate)["names"]


def remove(module: AnsibleModule) -> dict[str, object]:
    directory = module.params["path"]
    if os.path.isdir(directory):
        x509.require_library()
    files = leaving(directory, [str(server.get("host")) for server in module.params["servers"] if is_of(directory, server)])
    if not module.check_mode:
        for name in files:
            os.unlink(os.path.join(directory, name))
        with contextlib.suppress(OSError):  # it holds something else, or is not there
            os.rmdir(directory)
    return {"changed": bool(files), "issued": {}, "diff": {"before": "".join(f"{name}\n" for name in files), "after": ""}}


def run(module: AnsibleModule) -> dict[str, object]:
    return remove(module) if module.params["state"] == "absent" else store.keep(module.params, module.check_mode)


def main() -> None:
    module = AnsibleModule(argument_spec=store.SPEC, supports_check_mode=True)
    _module.run(module, run)


if __name__ == "__main__":
    main()
