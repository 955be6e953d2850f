# SPDX-License-Identifier: Apache-2.0
"""The options that all client commands share."""

from __future__ import annotations

import functools
from collections.abc import Callable
from typing import Any

import click

from holdfast.cli.client import Client, Settings, variable

_FORMATS = {"table": "", "json": "json", "yaml": "yaml", "yml": "yaml"}
_CLIENT_OPTIONS = {  # by the name of the setting
    "address": click.option("--address", metavar="URL", help="Address of the server (BAO_ADDR)."),
    "ca_cert": click.option("--ca-cert", metavar="FILE", help="CA certificate to verify the server with (BAO_CACERT)."),
    "ca_path": click.option("--ca-path", metavar="DIR", help="Directory with CA certificates (BAO_CAPATH)."),
    "client_cert": click.option("--client-cert", metavar="FILE", help="Client certificate (BAO_CLIENT_CERT)."),
    "client_key": click.option("--client-key", metavar="FILE", help="Key of the client certificate (BAO_CLIENT_KEY)."),
    "tls_server_name": click.option(
        "--tls-server-name", metavar="NAME", help="Name to expect in the certificate (BAO_TLS_SERVER_NAME)."
    ),
    "skip_verify": click.option(
        "--tls-skip-verify",
        "skip_verify",
        is_flag=True,
        help="Do not verify the certificate; for tests (BAO_SKIP_VERIFY).",
    ),
    "namespace": click.option(
        "--namespace", "--ns", metavar="PATH", help="The namespace, on servers that have namespaces (BAO_NAMESPACE)."
    ),
    "wrap_ttl": click.option(
        "--wrap-ttl",
        metavar="TIME",
        help="Wrap the response in a single-use token that expires after TIME (BAO_WRAP_TTL).",
    ),
    "headers": click.option(
        "--header", "headers", multiple=True, metavar="NAME=VALUE", help="An additional request header; repeatable."
    ),
    "disable_redirects": click.option(
        "--disable-redirects", "disable_redirects", is_flag=True, help="Follow no redirect (BAO_DISABLE_REDIRECTS)."
    ),
    "as_curl": click.option(
        "--output-curl-string", "as_curl", is_flag=True, help="Print the request as a command for curl; send nothing."
    ),
}


def client_command(command: Callable[..., Any]) -> Callable[..., Any]:
    """Add the connection options to a command, and pass it a `client` built from them."""

    @functools.wraps(command)
    def run(**arguments: Any) -> Any:
        settings = Settings.from_environment(**{name: arguments.pop(name) for name in _CLIENT_OPTIONS})
        return command(client=Client(settings), **arguments)

    wrapped: Callable[..., Any] = run
    for option in reversed(_CLIENT_OPTIONS.values()):
        wrapped = option(wrapped)
    return wrapped


def format_option(command: Callable[..., Any], *, raw: bool = False) -> Callable[..., Any]:
    """Add `-format=table|json|yaml` (BAO_FORMAT) to a command. It receives `form`, which is "" for a table."""
    formats = _FORMATS | ({"raw": "raw"} if raw else {})

    @functools.wraps(command)
    def run(output_format: str | None, **arguments: Any) -> Any:
        chosen = (output_format or variable("FORMAT") or "table").lower()
        if chosen not in formats:
            raise click.UsageError(f"BAO_FORMAT={chosen} is not known here: use table, json or yaml")
        return command(form=formats[chosen], **arguments)

    return click.option(
        "--format", "output_format", type=click.Choice(tuple(formats), case_sensitive=False), help="Output format."
    )(run)
