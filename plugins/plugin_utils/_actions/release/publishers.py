# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The places where OpenBao and Vault publish their releases, and the keys that sign them. No I/O."""

from __future__ import annotations

import re
import typing as t

from ....module_utils._base import versions
from ....module_utils._base.errors import RaftError
from ....module_utils._base.products import OPENBAO, VAULT, Product, version_numbers

# Go's name for each processor, by the kernel's name.
PROCESSORS = {"x86_64": "amd64", "aarch64": "arm64", "ppc64le": "ppc64le", "s390x": "s390x", "riscv64": "riscv64"}
# The names of the plugins' files add the level of the instruction set.
PLUGIN_LEVELS = {"amd64": "_v1", "arm64": "_v8", "riscv64": "_rva20u64"}
PLUGINS_BASE = "https://github.com/openbao/openbao-plugins/releases/download"


class Publisher(t.NamedTuple):
    """The publisher of a product.

    `base` is the URL above the directories of the versions, `key` is the URL of the public key, and `fingerprint` is
    that of the primary key.
    """

    base: str
    key: str
    fingerprint: str

    @property
    def key_name(self) -> str:
        """Return the name of the key's file on a mirror and in the cache."""
        return self.key.rpartition("/")[2]


PUBLISHERS = {
    OPENBAO: Publisher(
        "https://github.com/openbao/openbao/releases/download",
        "https://openbao.org/assets/openbao-gpg-pub-20240618.asc",
        "66D15FDD87287219C8E15478D200CD702853E6D0",
    ),
    VAULT: Publisher(
        "https://releases.hashicorp.com/vault",
        "https://www.hashicorp.com/.well-known/pgp-key.txt",
        "C874011F0AB405110D02105534365D9472D7468F",
    ),
}


def plugin_program(name: str, processor: str) -> str:
    """Return the name of a published plugin's executable. Raise RaftError for an unknown processor."""
    if processor not in PROCESSORS:
        raise RaftError(f"no archive is known for the processor {processor}. Give its src and checksum instead")
    architecture = PROCESSORS[processor]
    return f"openbao-plugin-{name}_linux_{architecture}{PLUGIN_LEVELS.get(architecture, '')}"


class Version(t.NamedTuple):
    """A published version of a product, with the names of its files."""

    product: Product
    number: str

    @classmethod
    def parse(cls, text: str) -> Version | None:
        """Return the version in a text such as `openbao 2.7.4`, or None for a path or URL.

        The suffix of a distribution's package is dropped. Raise RaftError for an incomplete version, and for another
        edition.
        """
        match = re.fullmatch(r"(openbao|bao|vault)\s+(\S+)", text.strip().lower())
        version = versions.parse(match[2]) if match else None
        if match and version and not version.variant:
            return cls(VAULT if match[1] == "vault" else OPENBAO, version.published)
        if version and (version.is_other_edition or not re.search(r"\.(zip|gz|xz|bz2|tgz|tar|deb)$", version.variant)):
            edition = "Vault Enterprise" if version.variant.startswith("+ent") else "a special build"
            raise RaftError(
                f"`{text}` is {edition}, which this collection is not tested with and does not download by version. "
                f"Leave out {version.variant} for the community edition, or give the path of the release file, or "
                "its URL with holdfast_release_checksum"
            )
        if re.fullmatch(r"[a-z]*[\s=@:-]*(v?\d[\d.]*(\+\w+)?|latest)|openbao|vault", text.strip().lower()):
            raise RaftError(
                f"write the product and its whole version, such as `openbao 2.7.4` or `vault 2.0.1`, and not `{text}`"
            )
        return None

    @classmethod
    def of_file(cls, name: str) -> Version | None:
        """Return the version in the name of a published file, if it is one."""
        product = name.partition("_")[0]
        text = versions.in_file_name(name)
        version = versions.parse(text)
        is_published = version and version.published == text and name.startswith(f"{product}_{text}_")
        return cls.parse(f"{product} {text}") if is_published and product in ("openbao", "bao", "vault") else None

    @property
    def directory(self) -> str:
        return self.number if self.product == VAULT else f"v{self.number}"

    @property
    def checksums(self) -> str:
        if self.product == VAULT:
            return f"vault_{self.number}_SHA256SUMS"
        return "checksums-linux.txt" if self._has_old_names else "checksums.txt"

    @property
    def signature(self) -> str:
        return f"{self.checksums}.{'sig' if self.product == VAULT else 'gpgsig'}"

    def archive(self, processor: str) -> str:
        """Return the name of the archive for a processor, as `uname -m` calls it. Raise RaftError if none is known."""
        if processor not in PROCESSORS:
            raise RaftError(
                f"no archive is known for the processor {processor}. Give the URL or the path of a release file instead"
            )
        name = PROCESSORS[processor]
        if self.product == VAULT:
            return f"vault_{self.number}_linux_{name}.zip"
        if self._has_old_names:
            return f"bao_{self.number}_Linux_{name.replace('amd64', 'x86_64')}.tar.gz"
        return f"openbao_{self.number}_linux_{name}.tar.gz"

    @property
    def _has_old_names(self) -> bool:
        return version_numbers(self.number) < (2, 6)
