# SPDX-License-Identifier: Apache-2.0
"""The message of a server that cannot start because its stored data is damaged. This module does no I/O.

The advice is always the same. A partly readable log does not tell who the members are now, so only someone who sees the
whole cluster can choose the remedy.
"""

from __future__ import annotations

import errno

from holdfast.consensus.wal.resource_errors import is_shortage

ERROR_CODE = "error_code=damaged_data"  # programs look for this text (docs/operate/monitoring.md)
_ADVICE = (
    "if the cluster works without this server, wipe this server and join it again; if not, keep its directory, which "
    "may be the only copy"
)
_ACCESS_ERRNOS = frozenset((errno.EACCES, errno.EPERM, errno.EROFS))


def damage_message(finding: str) -> str:
    """Return the error message for damaged data: the error code, what was found, and the advice."""
    return f"{ERROR_CODE}: {finding}; {_ADVICE}"


def is_damage(error: OSError) -> bool:
    """Return whether a failed read means that data is lost, rather than that permissions or resources are lacking."""
    return error.errno not in _ACCESS_ERRNOS and not is_shortage(error)


def read_failure_message(name: object, error: OSError) -> str:
    """Return the error message for a file of the server's that cannot be read."""
    finding = f"{name} cannot be read: {error.strerror or error}"
    if is_damage(error):
        return damage_message(f"{finding}; restore it")
    if is_shortage(error):
        return f"{finding}; free that resource and start the server again"
    return f"{finding}; give the server's account access to it"
