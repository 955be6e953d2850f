# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The preloader of a run's feature. Ansible enables a callback that is beside a playbook, without any setting."""

from __future__ import annotations

from ansible_collections.holdfast.raft.plugins.plugin_utils._ansible.bytecode import use_cache
from ansible_collections.holdfast.raft.plugins.plugin_utils._playbooks.preloader import Preloader

# Ansible imports the callbacks in the order of their names, and before any other plugin.
use_cache()


class CallbackModule(Preloader):
    """The class under the name that Ansible looks for."""
