# SPDX-License-Identifier: GPL-3.0-or-later
"""A stateless key service for the seals transit and awskms. A ciphertext is only the encoded request.

It therefore decrypts what an earlier run has encrypted, but only with the same key and associated data.
"""

from __future__ import annotations

import base64
import json
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

_KEY = "arn:aws:kms:eu-central-1:000000000000:key/00000000-0000-4000-8000-000000000001"


def key_service(port: int) -> str:
    """Serve until this process ends, and return the URL."""
    server = ThreadingHTTPServer(("127.0.0.1", port), _Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"http://127.0.0.1:{port}"


def _encrypt(plaintext: str, bound: Any) -> str:
    return base64.b64encode(json.dumps([plaintext, bound]).encode()).decode()


def _decrypt(ciphertext: str, bound: Any) -> str:
    """Return the plaintext. Raise ValueError for another key or other associated data."""
    plaintext, original = json.loads(base64.b64decode(ciphertext, validate=True))
    if original != bound:
        raise ValueError("another key, or other associated data")
    return str(plaintext)


def _transit(path: str, body: dict[str, Any]) -> dict[str, Any]:
    mount, action, key = path.rsplit("/", 2)
    bound = [mount, key, body.get("associated_data") or ""]
    if action == "encrypt":
        return {"data": {"ciphertext": "vault:v3:" + _encrypt(body["plaintext"], bound), "key_version": 3}}
    return {"data": {"plaintext": _decrypt(body["ciphertext"].removeprefix("vault:v3:"), bound)}}


def _kms(action: str, body: dict[str, Any]) -> dict[str, Any]:
    bound = body.get("EncryptionContext") or {}
    if action == "Encrypt":
        return {"KeyId": _KEY, "CiphertextBlob": _encrypt(body["Plaintext"], bound)}
    if action == "DescribeKey":
        return {"KeyMetadata": {"KeyId": _KEY.rpartition("/")[2], "Arn": _KEY, "Enabled": True}}
    return {"KeyId": _KEY, "Plaintext": _decrypt(body["CiphertextBlob"], bound)}


class _Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        body = json.loads(self.rfile.read(int(self.headers.get("Content-Length") or 0)) or "{}")
        action = self.headers.get("X-Amz-Target", "").rpartition(".")[2]
        try:
            status, response = 200, _kms(action, body) if action else _transit(self.path, body)
        except (ValueError, LookupError, TypeError):
            status, response = (
                400,
                {"__type": "InvalidCiphertextException", "errors": ["this service has not sealed that"]},
            )
        text = json.dumps(response).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/x-amz-json-1.1" if action else "application/json")
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    do_PUT = do_POST

    def log_message(self, *_: Any) -> None:
        """Log nothing."""
