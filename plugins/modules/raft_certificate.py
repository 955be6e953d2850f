#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: raft_certificate
short_description: Manage a private CA and the certificates it issues
version_added: 0.1.0
description:
  - Creates a CA, or a server or client certificate signed by that CA, for a cluster's API listeners and their clients.
  - A certificate is reissued if it is missing, is not valid yet, expires soon, or does not match its names, key or CA.
    The key is reused.
  - A CA that expires soon is renewed with the same key. If the CA is not currently valid or its key is missing, the
    task fails. The CA is never replaced, because clients trust it.
  - A new key gets mode 0600. A stricter mode is kept, and so is C(0640), which lets a service read the key through its
    group. A key that other users can read or change is reset to 0600, and its certificate is kept.
deprecated:
  removed_at_date: '9999-12-31'
  why: No playbook of this collection uses it. It keeps working in every later version, and the date is only a
    placeholder.
  alternative: Use M(holdfast.raft.holdfast_pki).
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes
requirements:
  - cryptography >= 3.4
options:
  path:
    description: The certificate file. Its directory must exist.
    type: path
    required: true
  privatekey_path:
    description: The private key file.
    type: path
    required: true
  usage:
    description: What the certificate is for.
    type: str
    choices: [ca, server, client]
    required: true
  ca_cert:
    description: The CA's certificate; needed unless O(usage=ca).
    type: path
  ca_key:
    description: The CA's key; needed unless O(usage=ca).
    type: path
  common_name:
    description: The common name of the subject.
    type: str
    required: true
  subject_alt_names:
    description: Names and addresses that the certificate is for, as C(DNS:host) and C(IP:address).
    type: list
    elements: str
    default: []
  valid_days:
    description: Number of days that a new certificate is valid.
    type: int
    default: 365
  renew_before_days:
    description: Number of days before its expiry at which a certificate is renewed.
    type: int
    default: 30
seealso:
  - module: holdfast.raft.holdfast_pki
  - module: community.crypto.x509_certificate
"""

EXAMPLES = r"""
- name: Create a directory for the certificates
  ansible.builtin.file:
    path: ~/.holdfast/pki
    state: directory
    mode: "0700"

- name: Create the CA
  holdfast.raft.raft_certificate:
    path: ~/.holdfast/pki/ca.pem
    privatekey_path: ~/.holdfast/pki/ca.key
    usage: ca
    common_name: holdfast API CA
    valid_days: 3650

- name: Issue a server certificate
  holdfast.raft.raft_certificate:
    path: ~/.holdfast/pki/n1.pem
    privatekey_path: ~/.holdfast/pki/n1.key
    usage: server
    ca_cert: ~/.holdfast/pki/ca.pem
    ca_key: ~/.holdfast/pki/ca.key
    common_name: n1
    subject_alt_names: ["DNS:n1.example.org", "IP:10.0.0.1"]
"""

RETURN = r"""
reasons:
  description:
    - The reasons why a new certificate was issued. Empty if nothing changed.
    - C(mode of the key) alone means that the certificate was kept and its key was reset to mode 0600.
  returned: success
  type: list
  elements: str
  sample: [expires soon]
not_after:
  description: When the certificate expires.
  returned: success
  type: str
  sample: "2027-11-24T00:00:00Z"
"""

import datetime
import os

from ansible.module_utils.basic import AnsibleModule

from ..module_utils._base import ephemeral
from ..module_utils._base.errors import RaftError
from ..module_utils._cluster import module_base
from ..module_utils._host.pki import certificate, x509


def run(module: AnsibleModule) -> dict[str, object]:
    x509.require_library()
    params = module.params
    if params["usage"] != "ca" and not (params["ca_cert"] and params["ca_key"]):  # required_if accepts null
        raise RaftError(f"usage={params['usage']} needs both ca_cert and ca_key; nothing was changed")
    if params["usage"] == "ca" and not os.path.exists(params["privatekey_path"]):
        ephemeral.check(params["privatekey_path"], allow_ephemeral=True)
    place = certificate.CertificatePaths(
        params["path"], params["privatekey_path"], params["ca_cert"] or "", params["ca_key"] or ""
    )
    wanted = certificate.CertificateSpec(
        usage=params["usage"],
        common_name=params["common_name"],
        names=certificate.normal_names(params["subject_alt_names"]),
        valid_days=params["valid_days"],
        renew_before_days=params["renew_before_days"],
    )
    now = datetime.datetime.now(datetime.timezone.utc)
    reasons, before, after = certificate.keep(place, wanted, now, module.check_mode)
    return {
        "changed": bool(reasons),
        "diff": {"before": before, "after": after},
        "reasons": reasons,
        "not_after": after["not_after"],
    }


def main() -> None:
    module = AnsibleModule(
        argument_spec={
            "path": {"type": "path", "required": True},
            "privatekey_path": {"type": "path", "required": True, "no_log": False},
            "usage": {"type": "str", "choices": ["ca", "server", "client"], "required": True},
            "ca_cert": {"type": "path"},
            "ca_key": {"type": "path", "no_log": False},
            "common_name": {"type": "str", "required": True},
            "subject_alt_names": {"type": "list", "elements": "str", "default": []},
            "valid_days": {"type": "int", "default": 365},
            "renew_before_days": {"type": "int", "default": 30},
        },
        required_if=[("usage", "server", ("ca_cert", "ca_key")), ("usage", "client", ("ca_cert", "ca_key"))],
        supports_check_mode=True,
    )
    module_base.run(module, run)


if __name__ == "__main__":
    main()
