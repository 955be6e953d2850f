# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Documentation of the options that supply unseal keys."""

from __future__ import annotations


class ModuleDocFragment:
    """Documentation of the options that `shares()` in module_utils/_cluster/module_base.py defines."""

    DOCUMENTATION = r"""
options:
  shares:
    description:
      - Unseal keys (key shares), in hexadecimal or base64. The module sends only as many as the server needs.
      - Set at most one of O(shares), O(shares_file) and O(shares_command). An empty value counts as not set.
    type: list
    elements: str
  shares_file:
    description:
      - A file with the unseal keys, on the host where the module runs. It holds the output of
        M(holdfast.raft.raft_bootstrap) or C(operator init) (JSON or text), or one key per line.
      - A PGP-encrypted key (see O(holdfast.raft.raft_bootstrap#module:share_dir)) is decrypted with C(gpg) and the
        keyring on that host.
    type: path
  shares_command:
    description: A command that prints the unseal keys in a format that O(shares_file) accepts. It is called with the
      extra argument C(read).
    type: list
    elements: str
"""
