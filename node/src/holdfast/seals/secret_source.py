# SPDX-License-Identifier: Apache-2.0
"""A secret of a seal block: written there, in a variable (`env://NAME`), or in a file (`file://PATH`)."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path

from holdfast.barrier.memory import Key

CREDENTIALS = "CREDENTIALS_DIRECTORY"  # where systemd puts the credentials of a service
_MOST = 16 * 1024  # bytes of a file


class NoCredentials(ValueError):
    """This process is not the service that has the credential, as when a configuration is only checked."""


@dataclass(frozen=True, slots=True)
class SecretSource:
    """`text` is what the setting says, which may be the secret itself."""

    text: str = field(repr=False)
    environ: Mapping[str, str] = field(repr=False, compare=False)

    @property
    def file(self) -> Path | None:
        """The file that has it, if one has. Raises NoCredentials."""
        if not self.text.startswith("file://"):
            return None
        path = self.text.removeprefix("file://")
        for form in ("$" + CREDENTIALS, "${" + CREDENTIALS + "}"):
            if path.startswith(form):
                if not (folder := self.environ.get(CREDENTIALS)):
                    raise NoCredentials(
                        f"{path} is a credential, which only the service has: its unit needs LoadCredential= for it"
                    )
                path = folder + path.removeprefix(form)
        return Path(path)

    @property
    def name(self) -> str:
        """What messages call the place of it."""
        if (path := self.file) is not None:
            return str(path)
        return self.text.removeprefix("env://") if self.text.startswith("env://") else ""

    def read(self) -> Key:
        """The secret as it is now. Raises ValueError, whose text has no part of it."""
        if (path := self.file) is not None:
            return _content(path)
        if not self.text.startswith("env://"):
            return Key(self.text.encode())
        if not (text := self.environ.get(self.name)):
            raise ValueError(f"the environment variable {self.name} is not set")
        return Key(text.encode())


def _content(path: Path) -> Key:
    found = Key(_MOST)
    try:
        with path.open("rb", buffering=0) as file:
            size = file.readinto(found) or 0
    except OSError as error:
        raise ValueError(f"{path} cannot be read: {error.strerror}") from None
    return Key(memoryview(found)[:size])
