# SPDX-License-Identifier: Apache-2.0
"""The files that commands read, and their errors."""

from __future__ import annotations

import contextlib
import re
import warnings
from pathlib import Path

import click

from holdfast import decoding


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
    try:
        return decoding.decode(content, source)
    except decoding.NotText as error:
        raise click.ClickException(str(error)) from None


def decode_value(content: bytes, source: str) -> str:
    """Return the text of a value. Leave UTF-8 exactly as it is, because a stored file must come back unchanged."""
    if decoding.is_marked_utf16(content):
        text = decode(content, source)
        click.echo(f"WARNING! {source} is UTF-16, and is sent as UTF-8.", err=True)
        return text
    try:
        text = content.decode()
    except UnicodeDecodeError:
        raise click.ClickException(f"{source} is not text: {_advice_for_binary(content)}") from None
    if text != decoding.without_mark(text):
        click.echo(
            f"WARNING! {source} begins with a byte order mark, which is sent as part of the value. "
            "To avoid that, save it as UTF-8 without a BOM.",
            err=True,
        )
    return text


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
