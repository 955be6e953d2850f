# SPDX-License-Identifier: GPL-3.0-or-later
"""Simulated key holders for tests, each with a separate GnuPG home directory."""

from __future__ import annotations

import os
import pathlib
import shutil
import subprocess


class Keeper:
    """A key holder with a PGP key pair. Call `close` to stop the agent that GnuPG starts."""

    def __init__(self, name: str, home: pathlib.Path) -> None:
        """Generate a key pair in `home`, or raise CalledProcessError.

        The path must be short because it holds the agent's socket.
        """
        self.name, self.home = name, home
        self.environment = {**os.environ, "GNUPGHOME": str(home)}
        self.public_key = home / f"{name}.asc"
        home.mkdir(mode=0o700, parents=True)
        self._gpg(
            "--batch",
            "--passphrase",
            "",
            "--quick-generate-key",
            f"{name} <{name}@example.com>",
            "future-default",
            "default",
            "never",
        )
        self.public_key.write_bytes(self._gpg("--armor", "--export", name))

    def _gpg(self, *arguments: str) -> bytes:
        return subprocess.run(
            ["gpg", "--quiet", *arguments], env=self.environment, capture_output=True, check=True
        ).stdout

    def close(self) -> None:
        subprocess.run(["gpgconf", "--kill", "gpg-agent"], env=self.environment, check=False)


def there() -> bool:
    """Return whether GnuPG is installed."""
    return shutil.which("gpg") is not None
