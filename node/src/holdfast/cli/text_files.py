# SPDX-License-Identifier: Apache-2.0
"""Decoding of text that was saved as UTF-8, or as UTF-16 with a byte order mark, as PowerShell does."""

from __future__ import annotations

import codecs
import contextlib
import re
import warnings
from pathlib import Path

import click

_UTF16_MARKS = (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)
_WITHOUT_CONTROL_CHARACTERS = re.compile(r"[^\x00-\x08\x0e-\x1f]+")


def read_bytes(file: str | Path) -> bytes:
    """Return a file's content, or raise ClickException."""
    try:
        return Path(file).read_bytes()
    except OSError as error:
        raise click.ClickException(f"cannot read {file}: {error.strerror}") from None


def read(file: str | Path) -> str:
    """Return a file's text with Unix line ends, or raise ClickException."""
    return re.sub(r"\r\n?", "\n", decode(read_bytes(file), str(file)))


def decode(content: bytes, source: str) -> str:
    """Return the text without its byte order mark, or raise ClickException."""
    text = _text(content)
    if text is None:
        raise click.ClickException(f"{source} is not text in UTF-8 or UTF-16: save it as UTF-8")
    return text


def decode_value(content: bytes, source: str) -> str:
    """Return the text of a value. Leave UTF-8 exactly as it is, because a stored file must come back unchanged."""
    text = _text(content)
    if text is None:
        raise click.ClickException(f"{source} is not text: {_advice_for_binary(content)}")
    if content.startswith(_UTF16_MARKS):
        click.echo(f"WARNING! {source} is UTF-16, and is sent as UTF-8.", err=True)
        return text
    if content.startswith(codecs.BOM_UTF8):
        click.echo(
            f"WARNING! {source} begins with a byte order mark, which is sent as part of the value. "
            "To avoid that, save it as UTF-8 without a BOM.",
            err=True,
        )
    return content.decode()


def _advice_for_binary(content: bytes) -> str:
    """Return how to make text of a file. The server reads certificates and their like in PEM."""
    from cryptography import x509  # Importing these would delay every command.
    from cryptography.hazmat.primitives.serialization import pkcs7

    for kind, load, command in (
        ("a CRL", x509.load_der_x509_crl, "crl"),
        ("a certificate", x509.load_der_x509_certificate, "x509"),
        ("a certificate signing request", x509.load_der_x509_csr, "req"),
        ("a PKCS #7 chain", pkcs7.load_der_pkcs7_certificates, "pkcs7 -print_certs"),
    ):
        with contextlib.suppress(Exception), warnings.catch_warnings(action="ignore"):
            load(content)
            return f"it is {kind} in DER, so convert it to PEM with openssl {command} -inform der -in FILE"
    return "save it as UTF-8, or encode binary data with base64"


def without_mark(content: bytes, source: str) -> bytes:
    """Convert text with a byte order mark to plain UTF-8, and return anything else as it is."""
    if content.startswith((codecs.BOM_UTF8, *_UTF16_MARKS)):
        return decode(content, source).encode()
    return content


def _text(content: bytes) -> str | None:
    try:
        if not content.startswith(_UTF16_MARKS):
            return content.decode("utf-8-sig")
        text = content.decode("utf-16")
    except UnicodeDecodeError:
        return None
    # UTF-32 and binary data can begin with the same two bytes.
    return text if _WITHOUT_CONTROL_CHARACTERS.fullmatch(text) else None
