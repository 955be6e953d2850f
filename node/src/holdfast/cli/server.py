# SPDX-License-Identifier: Apache-2.0
"""The `holdfast server` command, which runs a server until it is stopped."""

from __future__ import annotations

import asyncio
import atexit
import contextlib
import gc
import logging
import os
import socket
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import click

from holdfast import __version__
from holdfast.cli.flags import Command
from holdfast.cli.stdio import discard_output
from holdfast.config import Config, ConfigError, Listener, load_config
from holdfast.config.certificates import with_certificates
from holdfast.hcl.values import host_port, join_host_port
from holdfast.storage.registry.inmem import InmemConfig

_LEVELS = click.Choice(["trace", "debug", "info", "warn", "error"])


def _no_recovery(_context: click.Context, _option: click.Parameter, wanted: bool) -> None:
    if wanted:
        raise click.ClickException(
            "there is no recovery mode. After quorum loss, run `holdfast operator raft recover` on a surviving server, "
            "or restore the last snapshot into a new cluster: holdfast operator raft snapshot restore -force FILE"
        )


@click.command(cls=Command, short_help="Run a server.")
@click.option(
    "--config", "paths", multiple=True, type=click.Path(path_type=Path), help="A file or directory; repeatable."
)
@click.option("--dev", is_flag=True, help="In memory, unsealed, root token printed; for trying things out only.")
@click.option(
    "--dev-listen-address", default="127.0.0.1:8200", show_default=True, help="The address of a development server."
)
@click.option(
    "--dev-tls", is_flag=True, help="As --dev, with a certificate of its own, which is removed with the server."
)
@click.option("--dev-root-token-id", default="", help="The root token of a development server.")
@click.option("--log-level", type=_LEVELS, help="Overrides the configuration file.")
@click.option("--log-format", type=click.Choice(["standard", "json"]), help="Overrides the configuration file.")
@click.option(
    "--exit-on-core-shutdown", is_flag=True, expose_value=False, help="No effect: the server always does this."
)
@click.option("--dev-no-store-token", is_flag=True, expose_value=False, help="No effect: the token is never stored.")
@click.option("--recovery", is_flag=True, expose_value=False, callback=_no_recovery, help="Not supported.")
@click.option(
    "--log-file", "--log-rotate-bytes", "--log-rotate-duration", "--log-rotate-max-files", "log_file",
    multiple=True, metavar="…", help="No effect: the log goes to standard error.",
)  # fmt: skip
@click.option(
    "--check", is_flag=True, help="Validate the configuration and its certificates, without starting the server."
)
def server(
    paths: tuple[Path, ...],
    dev: bool,
    dev_listen_address: str,
    dev_tls: bool,
    dev_root_token_id: str,
    log_level: str | None,
    log_format: str | None,
    log_file: tuple[str, ...],
    check: bool,
) -> None:
    """Run a server in the foreground until SIGTERM or SIGINT. SIGHUP reloads the settings that need no restart."""
    dev = dev or dev_tls
    if dev == bool(paths):
        raise click.UsageError("give either --config or --dev")
    folder = click.get_current_context().with_resource(TemporaryDirectory(prefix="holdfast-tls-")) if dev_tls else ""

    def read() -> Config:
        config = _dev_config(dev_listen_address, folder) if dev else load_config(paths)
        given: dict[str, Any] = {"log_level": log_level, "log_format": log_format}
        if log_file:
            given["warnings"] = (*config.warnings, "-log-file has no effect: the log goes to standard error")
        return replace(config, **{name: value for name, value in given.items() if value})

    try:
        config = with_certificates(read())
    except ConfigError as error:
        raise click.ClickException(str(error)) from None
    if check:
        _check(config)
    else:
        _run(config, dev_root_token_id if dev else None, read)


def _check(config: Config) -> None:
    from holdfast.http.tls import TlsError, server_context

    try:
        for listener in config.listeners:
            if not listener.tls_disable:
                server_context(listener)
    except TlsError as error:
        raise click.ClickException(str(error)) from None
    for warning in config.warnings:
        click.echo(f"warning: {warning}", err=True)
    click.echo("The configuration can be used.")
    atexit.register(gc.freeze)  # Otherwise, Python searches all modules for garbage before it exits.


def _dev_config(address: str, folder: str) -> Config:
    """Return the configuration of a development server. `folder` holds its certificate, or is "" without TLS."""
    try:
        host, port = host_port(address, 8200)
    except ValueError as error:
        raise ConfigError(f"--dev-listen-address: {error}") from None
    listener = Listener(address=(host, port), cluster_address=(host, port + 1), tls_disable=not folder)
    if folder:
        from holdfast.cli.dev import certificate

        cert_file, key_file = certificate(Path(folder), host)
        listener = replace(listener, tls_cert_file=cert_file, tls_key_file=key_file)
    api_addr = f"{listener.scheme}://{join_host_port(host, port)}"
    return Config(InmemConfig(), (listener,), api_addr=api_addr, cluster_name="dev", ui=True)


def _run(config: Config, dev: str | None, reread: Callable[[], Config]) -> None:
    """Run the server until it is stopped.

    `dev` is None for a production server. For a development server it is the root token, or "" to generate one.
    """
    from holdfast.cli.hardening import protect
    from holdfast.eventloop.watchdog import new_event_loop
    from holdfast.http.accept import raise_descriptor_limit
    from holdfast.http.server import ListenError
    from holdfast.http.tls import TlsError
    from holdfast.node import NodeError
    from holdfast.storage.types import StorageError
    from holdfast.telemetry import setup_logging

    os.umask(0o077)
    raise_descriptor_limit()
    logger = setup_logging(config.log_level, config.log_format)
    for warning in config.warnings:
        logger.warning("configuration", extra={"fields": {"warning": warning}})
    try:
        protection = protect(config.disable_mlock, logger)
        with asyncio.Runner(loop_factory=new_event_loop) as runner:
            runner.run(_serve(config, dev, reread, logger, protection))
    except (NodeError, TlsError, ListenError, StorageError) as error:
        raise click.ClickException(str(error)) from None


async def _serve(
    config: Config, dev: str | None, reread: Callable[[], Config], logger: logging.Logger, protection: str
) -> None:
    from holdfast.eventloop.watchdog import watch
    from holdfast.node import Node, pid_file

    node = Node(config, logger)
    node.handle_signals(reread)  # Install these first, so that a signal during startup does not kill the process.
    await node.start()
    try:
        with pid_file(config.pid_file):
            if protection:
                logger.info(protection)
            _notify("READY=1")
            # Everything loaded so far is permanent, so the collector can skip it. Requests create almost no reference
            # cycles, so it can also run less often. With Python's default thresholds, it takes a tenth of the time of a
            # write.
            gc.freeze()
            gc.set_threshold(20_000, 20, 20)
            gc.enable()
            watch()
            try:
                click.echo(banner(config, [server.port for server in node.servers]))
            except OSError:  # Standard output may be on a full disk, which is no reason to exit.
                discard_output()
            if dev is not None:
                from holdfast.cli.dev import open_dev_server

                click.echo(await open_dev_server(node.core, config.api_addr, dev, config.listeners[0].tls_cert_file))
            await node.run()
            logger.info("stopping")
    finally:
        await node.stop()
        logger.info("stopped")


def _notify(state: str) -> None:
    """Send a status such as READY=1 to the service manager (systemd or supervise.py), if it has set NOTIFY_SOCKET."""
    address = os.environ.get("NOTIFY_SOCKET", "")
    if address:
        with contextlib.suppress(OSError), socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
            manager.sendto(state.encode(), "\0" + address[1:] if address.startswith("@") else address)


def banner(config: Config, ports: list[int]) -> str:
    """Return the startup banner in bao's layout. It contains no secret."""
    rows = [("Api Address", config.api_addr), ("Cluster Address", config.cluster_addr or "none")]
    for number, (listener, port) in enumerate(zip(config.listeners, ports, strict=True), 1):
        tls = "disabled" if listener.tls_disable else "enabled"
        rows.append((f"Listener {number}", f'tcp (addr: "{join_host_port(listener.address[0], port)}", tls: "{tls}")'))
    rows += [
        ("Log Level", config.log_level),
        ("Storage", config.storage.describe()),
        ("Version", f"holdfast {__version__}"),
    ]
    lines = [f"{title:>24}: {value}" for title, value in rows]
    head = "==> holdfast server configuration:\n\n"
    return head + "\n".join(lines) + "\n\n==> holdfast server started! Log data will stream in below:\n"
