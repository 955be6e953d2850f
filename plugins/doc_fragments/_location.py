# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Documentation of the option that says where a server is on its host."""

from __future__ import annotations


class ModuleDocFragment:
    """Documentation of the option that module_utils/_host/location.py defines."""

    DOCUMENTATION = r"""
options:
  location:
    description:
      - Where the server is on its host. An empty value means the default.
      - Without O(location.service), the server is one that M(holdfast.raft.holdfast_node) installed. The other values
        are then that module's options of the same names.
    type: dict
    required: true
    suboptions:
      service:
        description: The systemd unit of a server that was installed without this collection.
        type: str
      storage_path:
        description: With O(location.service), the C(path) of the server's Raft storage. By default, it is read from the
          configuration that the unit's command names.
        type: str
      cluster_name:
        description: The name of the cluster.
        type: str
      instance:
        description: The name of the instance.
        type: str
      service_manager:
        description: The program that runs the server, V(auto), V(systemd) or V(process).
        type: str
      prefix:
        description: The directory of the installed versions.
        type: str
      config_dir:
        description: The directory that holds each instance's configuration directory.
        type: str
      data_dir:
        description: The directory that holds each instance's data directory.
        type: str
      node_storage_path:
        description: The option C(storage_path) of M(holdfast.raft.holdfast_node).
        type: str
        version_added: 0.5.0
      unit:
        description: The name of the unit that M(holdfast.raft.holdfast_node) has written.
        type: str
        version_added: 0.5.0
      run_dir:
        description: The directory that holds each instance's supervisor state.
        type: str
      log_dir:
        description: The directory that holds each instance's log directory.
        type: str
"""
