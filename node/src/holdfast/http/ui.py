# SPDX-License-Identifier: Apache-2.0
"""The files of the web UI, which `ui = true` serves at /ui.

They hold no data, so they need no token and no unsealing.
"""

from __future__ import annotations

from pathlib import Path

from holdfast.http.envelope import errors
from holdfast.http.message import Reply

_FILES = Path(__file__).parents[1] / "ui"
_HOME = "/ui/"
_VAULT_PAGES = "/ui/vault/"  # Vault's addresses, among them the OIDC callback that providers have registered.
_TYPES = {
    ".html": b"text/html; charset=utf-8",
    ".js": b"text/javascript; charset=utf-8",
    ".css": b"text/css; charset=utf-8",
    ".svg": b"image/svg+xml",
}
_POLICY = (
    b"default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; frame-ancestors "
    b"'none'; form-action 'none'; base-uri 'none'; require-trusted-types-for 'script'; trusted-types 'none'"
)
_HEADERS = (
    (b"content-security-policy", _POLICY),
    (b"cross-origin-opener-policy", b"same-origin"),
    (b"referrer-policy", b"no-referrer"),
    (b"x-content-type-options", b"nosniff"),
)


class WebUi:
    """The UI's files in memory. They are read once, so a request never names a path on the disk."""

    def __init__(self) -> None:
        self._files = {
            _HOME + file.relative_to(_FILES).as_posix(): (file.read_bytes(), _TYPES[file.suffix])
            for file in _FILES.rglob("*")
            if file.suffix in _TYPES
        }

    def reply(self, method: str, path: str) -> Reply | None:
        """Return the response for a path outside the API, or None if the UI has nothing there."""
        if path in ("/", "/ui"):
            return Reply(307, headers=((b"location", _HOME.encode()),))
        file = self._files.get(f"{_HOME}index.html" if path == _HOME or path.startswith(_VAULT_PAGES) else path)
        if file is None:
            return None
        if method not in ("GET", "HEAD"):
            return errors(405, "the web UI only serves GET and HEAD; the API is at /v1/")
        return Reply(200, *file, _HEADERS)
