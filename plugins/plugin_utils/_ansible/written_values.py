# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The values among a host's variables that are no plain data, as `as_written` returns them."""

from __future__ import annotations

import dataclasses


@dataclasses.dataclass(frozen=True)
class Template:
    """A string that Ansible is to evaluate. Braces in any other string are data."""

    text: str


@dataclasses.dataclass(frozen=True)
class Encrypted:
    """A value with the tag !vault."""

    ciphertext: str


@dataclasses.dataclass(frozen=True)
class Withheld:
    """A value that has no form in which it may be copied, such as one from an encrypted file.

    Within one process, equal values have the same `fingerprint`.
    """

    fingerprint: int = dataclasses.field(default=0, repr=False)
