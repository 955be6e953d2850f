#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: raft_keys_info
short_description: Check that stored keys belong to a running cluster
version_added: 0.3.0
description:
  - Verifies unseal keys or recovery keys, and a static seal key, against the cluster. No server is sealed, and no key
    changes.
  - The keys are tested on the first records of a snapshot. This needs a token that may read
    C(sys/storage/raft/snapshot).
  - Recovery keys without a static seal key, and the keys of a cluster whose data is not in Raft, are tested with a
    rekey attempt that is cancelled before it takes effect. This needs the policy C(holdfast-rekey), and is skipped in
    check mode.
  - Wrong or missing keys are reported in the result, and do not fail the task.
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes.info_module
  - holdfast.raft._connection
  - holdfast.raft._connection.many
  - holdfast.raft._shares
options:
  seal_key_file:
    description: The file with the key of the C(static) seal.
    type: path
  previous_seal_key_file:
    description: The file with the previous seal key, which the servers still have. Ignored if it does not exist.
    type: path
seealso:
  - module: holdfast.raft.raft_rekey
"""

EXAMPLES = r"""
- name: Check the backup copy of the unseal keys
  holdfast.raft.raft_keys_info:
    url: [https://10.0.0.1:8200, https://10.0.0.2:8200, https://10.0.0.3:8200]
    ca_cert: /etc/pki/holdfast/ca.pem
    token_file: ~/.holdfast/init.json
    shares_file: /media/safe/init.json
  run_once: true
  delegate_to: localhost
  register: result
  failed_when: result.shares.status != "proven"
"""

RETURN = r"""
shares:
  description:
    - The result for the unseal keys or, under an automatic seal, the recovery keys.
    - C(status) is V(proven), V(wrong) or V(unproven). C(reason) says why they are unproven.
    - C(denied) is true if only a trial rekey could prove them, and the token may not begin one.
  returned: success
  type: dict
  sample: {status: proven, reason: "", denied: false}
seal_key:
  description: The result for the seal key, in the form of RV(shares). It is proven if either file has the right one.
  returned: success
  type: dict
  sample: {status: unproven, reason: no seal key was given}
previous_seal_key_needed:
  description: Whether the root key is still protected by the key in O(previous_seal_key_file).
  returned: success
  type: bool
  sample: false
seal_type:
  description: The type of the cluster's seal.
  returned: success
  type: str
  sample: shamir
snapshot_skipped:
  description: The missing permission or feature because of which no snapshot was read, or an empty string.
  returned: success
  type: str
  sample: ""
  version_added: 0.6.0
snapshot_error:
  description: The error if the leader failed to send the snapshot on which the keys are tried, or an empty string. A
    missing permission is not such an error.
  returned: success
  type: str
  sample: ""
  version_added: 0.5.0
seal_key_id:
  description: The ID of the seal key that protects the root key. Empty with unseal keys, and when no snapshot can be
    read.
  returned: success
  type: str
  sample: f309a82d
"""


from ansible.module_utils.basic import AnsibleModule

from ..module_utils._cluster import module_base
from ..module_utils._cluster.key_checks import stored_keys


def run(module: AnsibleModule) -> dict[str, object]:
    may_begin_rekey = not module.check_mode
    return {
        "changed": False,
        **stored_keys.verify(module, module_base.cluster_of(module, only_reports=True).leader, may_begin_rekey),
    }


def main() -> None:
    module = module_base.api_module(stored_keys.options())
    module_base.run(module, run, assumed={"changed": False})


if __name__ == "__main__":
    main()
