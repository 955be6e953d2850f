# SPDX-License-Identifier: GPL-3.0-or-later
"""People who keep unseal keys, each with a GnuPG of their own, for the tests."""

from __future__ import annotations

import os
import pathlib
import shutil
import subprocess


class Keeper:
    """Somebody with a key pair. C(close) ends the agent that GnuPG has started."""

    def __init__(self, name: str, home: pathlib.Path) -> None:
        """C(home): a directory with a short path, since the agent's socket is in it. Raises CalledProcessError."""
        self.name, self.home = name, home
        self.environment = {**os.environ, "GNUPGHOME": str(home)}
        self.public_key = home / f"{name}.asc"
        home.mkdir(mode=0o700, parents=True)
        self._gpg(
            "--batch", "--passphrase", "", "--quick-generate-key", f"{name} <{name}@example.com>", "future-default", "default", "never"
        )
        self.public_key.write_bytes(self._gpg("--armor", "--export", name))

    def _gpg(self, *arguments: str) -> bytes:
        return subprocess.run(["gpg", "--quiet", *arguments], env=self.environment, capture_output=True, check=True).stdout

    def close(self) -> None:
        subprocess.run(["gpgconf", "--kill", "gpg-agent"], env=self.environment, check=False)


def there() -> bool:
    """Whether this machine has GnuPG."""
    return shutil.which("gpg") is not None
