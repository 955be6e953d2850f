# SPDX-License-Identifier: Apache-2.0
"""A secret in a seal block, given literally, in an environment variable (`env://NAME`) or in a file (`file://PATH`)."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path

from holdfast.barrier.memory import Key

CREDENTIALS = "CREDENTIALS_DIRECTORY"  # The variable in which systemd passes a service's credentials directory.
_MAX_FILE_BYTES = 16 * 1024  # Maximum bytes that are read from a file.


class NoCredentials(ValueError):
    """An error for a systemd credential that is unavailable outside the service.

    That happens, for example, during a configuration check.
    """


@dataclass(frozen=True, slots=True)
class SecretSource:
    """The source of a secret. `text` is the value of the setting, which may be the secret itself."""

    text: str = field(repr=False)
    environ: Mapping[str, str] = field(repr=False, compare=False)

    @property
    def file(self) -> Path | None:
        """Return the path of the file that holds this secret of a seal block, or None if it is not in a file.

        Raises NoCredentials if the path names a systemd credential and this process has none.
        """
        if not self.text.startswith("file://"):
            return None
        path = self.text.removeprefix("file://")
        for form in ("$" + CREDENTIALS, "${" + CREDENTIALS + "}"):
            if path.startswith(form):
                if not (folder := self.environ.get(CREDENTIALS)):
                    raise NoCredentials(
                        f"{path} is a systemd credential: run the server as a service whose unit has LoadCredential= "
                        "for it"
                    )
                path = folder + path.removeprefix(form)
        return Path(path)

    @property
    def name(self) -> str:
        """Return the file path or variable that holds this secret, for messages, or "" if it is given literally."""
        if (path := self.file) is not None:
            return str(path)
        return self.text.removeprefix("env://") if self.text.startswith("env://") else ""

    def read(self) -> Key:
        """Read the current value of the secret. Raises ValueError, with a message that never includes the secret."""
        if (path := self.file) is not None:
            return _content(path)
        if not self.text.startswith("env://"):
            return Key(self.text.encode())
        if not (text := self.environ.get(self.name)):
            raise ValueError(f"the environment variable {self.name} is not set")
        return Key(text.encode())


def _content(path: Path) -> Key:
    found = Key(_MAX_FILE_BYTES)
    try:
        with path.open("rb", buffering=0) as file:
            size = file.readinto(found) or 0
    except OSError as error:
        raise ValueError(f"{path} cannot be read: {error.strerror}") from None
    return Key(memoryview(found)[:size])
