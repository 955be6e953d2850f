# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Requests from Ansible's worker, which take their proxies only from the environment."""

from __future__ import annotations

import typing as t
import urllib.error
import urllib.request


def open_url(url: str, **options: t.Any) -> t.Any:
    """Open a URL like Ansible's function of this name, but raise URLError in place of its ConnectionError.

    Without proxy variables, urllib would ask macOS for its settings, and that kills a forked process.
    """
    # This import is slow, and most runs download nothing.
    from ansible.module_utils import urls  # pylint: disable=import-outside-toplevel

    try:
        return urls.open_url(url, use_proxy=bool(urllib.request.getproxies_environment()), **options)
    except urls.ConnectionError as exc:
        raise urllib.error.URLError(type(exc).__name__) from None
