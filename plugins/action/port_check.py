# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Action plugin of port_check: adds the remedy if the host is lost."""

from __future__ import annotations

from ..plugin_utils._actions.lost_host import HostAction


class ActionModule(HostAction):
    """The action that runs port_check on its host."""
