# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The parts of a server's version, as its program, its API, a file name or an inventory gives it. No I/O."""

from __future__ import annotations

import re
import typing as t

_PARTS = re.compile(
    r"""v?(?P<number>\d+\.\d+\.\d+)
    (?:[-~_](?P<prerelease>(?:alpha|beta|rc|dev)(?:\.?\d+)*)(?![a-z]))?  # Packages write ~rc1 or _rc1.
    (?P<packaging>
        (?:[+~](?:dfsg|ds)[\d.]*)?  # Debian's repacked source
        (?:-(?:r|bp|lp|alt)?\d[a-z\d._~]*(?:\+(?:b|deb|esm|nmu)?\d[a-z\d.~]*)*)?  # the package's revision
    )
    (?P<variant>(?:[.+~_-][\w.+~-]*)?)""",
    re.VERBOSE | re.IGNORECASE,
)


class Version(t.NamedTuple):
    """A version.

    - `published`: the release as its publisher names it, such as `2.6.2` or `2.7.0-rc1`.
    - `packaging`: the suffix of a distribution's package, such as `-1.el9`, `+ds1-2` or `-r0`.
    - `variant`: any other suffix, such as `+ent`.
    """

    published: str
    packaging: str
    variant: str

    @property
    def is_other_edition(self) -> bool:
        """Return whether the build has other features than the community edition."""
        return bool(re.search(r"\+|\b(ent|hsm|fips)", self.variant))


def parse(text: str) -> Version | None:
    """Return the parts of a version, or None if the text is not a whole version."""
    match = _PARTS.fullmatch(text)
    if not match:
        return None
    prerelease = f"-{match['prerelease']}" if match["prerelease"] else ""
    return Version(match["number"] + prerelease, match["packaging"], match["variant"])


def without_packaging(text: str) -> str:
    """Return a version without the suffix of a distribution's package. Any other text is returned as it is."""
    version = parse(text)
    return version.published + version.variant if version else text


def is_other_edition(text: str) -> bool:
    """Return whether a version is that of an Enterprise build or another special one."""
    version = parse(text)
    return bool(version and version.is_other_edition)


def in_output(output: str) -> tuple[str, str]:
    """Return the product's name and the version that the command `version` has printed, or two empty strings."""
    match = re.search(r"(?m)^(\w+) v(\d[\w.+~-]*)", output)
    return (match[1], match[2]) if match else ("", "")


def in_file_name(name: str) -> str:
    """Return the version in the name of a release file, with all its suffixes, or ""."""
    match = re.search(r"_v?(\d+\.\d+\.\d+[0-9A-Za-z.+~-]*)_", name)
    return match[1] if match else ""
