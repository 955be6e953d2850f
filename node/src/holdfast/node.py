# SPDX-License-Identifier: Apache-2.0
"""Startup and shutdown of a server, which is assembled from its configuration, storage, core and listeners."""

from __future__ import annotations

import asyncio
import contextlib
import faulthandler
import logging
import os
import signal
import socket
import sys
from collections.abc import Awaitable, Callable
from functools import partial
from pathlib import Path
from typing import Any

from holdfast import __version__
from holdfast.api.table import router
from holdfast.cluster.params import parse
from holdfast.config import Config
from holdfast.config.tree import needs_restart
from holdfast.core import storage_keys
from holdfast.core.audit_reload import AuditReloader, check_start
from holdfast.core.core import HoldfastCore
from holdfast.core.pipeline.pipeline import Pipeline
from holdfast.core.router import Router
from holdfast.core.seal.configured import ConfiguredSeals
from holdfast.core.snapshot_sealer import CurrentSeal
from holdfast.http.accept import ConnectionSlots
from holdfast.http.app import Application
from holdfast.http.budget import ANONYMOUS_TOTAL_LIMIT, BODIES_LIMIT, Budget
from holdfast.http.complexity import JsonLimits
from holdfast.http.context import Context
from holdfast.http.downloads import Downloads
from holdfast.http.message import Headers
from holdfast.http.server import HttpServer, listener_metrics
from holdfast.http.tls import TlsError, server_context
from holdfast.http.ui import WebUi
from holdfast.logical.ttl import TtlLimits
from holdfast.snapshot.restore import Restorer
from holdfast.storage.member import BackendContext
from holdfast.storage.types import Backend
from holdfast.telemetry import set_level

_STEP_DOWN_TIMEOUT_S = 3.0  # The time to transfer leadership before the process exits.
_STEP_DOWN_POLL_S = 0.02
_SHUTDOWN_GRACE_S = 10.0  # The time for running requests to finish.


class NodeError(Exception):
    """The server cannot start. The message is one sentence."""


class Node:
    """One server process. Call `handle_signals`, `start`, `run` and `stop` in this order."""

    def __init__(self, config: Config, logger: logging.Logger) -> None:
        self.config = config
        self.router = router()
        self.core: HoldfastCore
        self.seals = ConfiguredSeals(config.seal, config.old_seal)
        self.storage: Backend
        self.servers: list[HttpServer] = []
        self._logger = logger
        self._stopping = asyncio.Event()
        self._audit = AuditReloader()

    async def start(self) -> None:
        """Start all components.

        On an error, stop them again and raise it, typically NodeError, TlsError or ListenError.
        """
        for listener in self.config.listeners:
            if not listener.tls_disable:
                server_context(listener)  # Refuse bad certificates before the data directory is touched.
        if fault := await check_start(self.config.audit):
            raise NodeError(fault)
        try:
            self.storage = storage = self.config.storage.open(self._backend_context())
            await storage.start()
            self.core = make_core(storage, self.config, self.router, self.seals)
            await self.core.seal_config_cache.load()
            if self.config.seal is not None and self.config.seal.weakness and not self.core.initialized():
                raise NodeError(self.config.seal.weakness)
            await self.core.start()
            self.core.restorer = self._restorer(storage)
            pipeline = Pipeline(self.core, self.router)
            self.core.metrics.settings = self.config.telemetry
            self.core.metrics.sources += [partial(listener_metrics, self.servers), pipeline.traffic.figures]
            bodies = Budget(max(BODIES_LIMIT, *(2 * listener.max_request_size for listener in self.config.listeners)))
            anonymous_bodies, places = Budget(ANONYMOUS_TOTAL_LIMIT), ConnectionSlots()
            downloads = Downloads()
            ui = WebUi() if self.config.ui else None
            for listener in self.config.listeners:
                app = Application(
                    Context(
                        pipeline=pipeline,
                        cluster=storage.high_availability,
                        max_request_size=listener.max_request_size,
                        bodies=bodies,
                        anonymous_bodies=anonymous_bodies,
                        downloads=downloads,
                        json_limits=JsonLimits(listener.max_request_json_memory, listener.max_request_json_strings),
                        max_request_duration=listener.max_request_duration,
                        read_timeout=listener.http_read_timeout,
                        without=listener.without,
                        extra_headers=self._extra_headers(),
                        proxies=listener.proxies,
                        ui=ui,
                        logger=logging.getLogger("holdfast.http"),
                    )
                )
                if storage.high_availability is not None and not self.servers:
                    storage.high_availability.on_forward(app.forwarded)
                server = HttpServer(app, listener, places=places)
                await server.start()
                self.servers.append(server)
        except BaseException:
            await self.stop()
            raise
        storage_config = self.config.storage
        how = storage_config.retry_join_as_non_voter, self.config.listeners[0].scheme
        self.core.keep_joining([parse(stanza.params(*how), configured=True) for stanza in storage_config.retry_join])

    def handle_signals(self, reread: Callable[[], Config] | None = None) -> None:
        """Install the signal handlers.

        SIGTERM and SIGINT end `run`, SIGHUP reloads, and SIGUSR2 logs the stack of every thread.
        """
        loop = asyncio.get_running_loop()
        for number in (signal.SIGTERM, signal.SIGINT):
            loop.add_signal_handler(number, self._stopping.set)
        loop.add_signal_handler(signal.SIGHUP, self.reload, reread)
        for number in (signal.SIGUSR1, signal.SIGUSR2):
            signal.signal(number, signal.SIG_IGN)  # By default they would end the process.
        if sys.stderr is not None:
            faulthandler.register(signal.SIGUSR2, sys.stderr)  # This works even if the event loop is blocked.

    async def run(self) -> None:
        """Serve until a signal stops the server."""
        await self._stopping.wait()

    def reload(self, reread: Callable[[], Config] | None = None) -> None:
        """Reload the certificates, reopen the audit logs, and apply the reloadable settings from `reread()`.

        These are the log level, lease TTLs, audit blocks and the listeners' reloadable settings. An error is logged,
        and the old value stays in use.
        """
        listeners = {server.listener.address: server.listener for server in self.servers}
        if hasattr(self, "core"):
            self.core.audit.reopen()
        if reread is not None:
            try:
                config = reread()
            except Exception as error:
                self._logger.error("configuration not reloaded", extra={"fields": {"error": str(error)}})
            else:
                self._apply(config)
                listeners |= {listener.address: listener for listener in config.listeners}
        for server in self.servers:
            try:
                server.reload(listeners[server.listener.address])
            except TlsError as error:
                self._logger.error("certificate not reloaded", extra={"fields": {"error": str(error)}})
        self._logger.info("reloaded")

    def _apply(self, config: Config) -> None:
        set_level(config.log_level)
        if hasattr(self, "core"):
            self.core.change_limits(config.default_lease_ttl, config.max_lease_ttl)
            self._audit.reload(self.core, config.audit)
        waiting = needs_restart(self.config, config)
        if waiting:
            self._logger.warning("changes that need a restart", extra={"fields": {"settings": ", ".join(waiting)}})

    async def stop(self) -> None:
        """Transfer leadership, finish running requests, seal, and stop the storage.

        This is safe at any stage of startup.
        """
        if self.servers:
            await self._attempt("leadership was not handed over", self._step_down(self.storage))
        if hasattr(self, "core"):
            self.core.stop_joining()  # A join may be waiting for another server, so cancel it.
        await asyncio.gather(*(server.stop(_SHUTDOWN_GRACE_S) for server in self.servers), return_exceptions=True)
        self.servers.clear()
        if hasattr(self, "core"):
            await self.core.audit.drain()
            await self._attempt("the core did not shut down cleanly", self.core.shutdown())
        if hasattr(self, "storage"):
            await self._attempt("the storage did not stop cleanly", self.storage.stop())

    async def _step_down(self, storage: Backend) -> None:
        ha, raft = storage.high_availability, storage.membership
        alone = raft is not None and sum(server.voter for server in raft.servers()) <= 1
        if ha is None or not ha.is_leader() or alone:
            return
        handover = asyncio.create_task(ha.step_down())
        try:
            async with asyncio.timeout(_STEP_DOWN_TIMEOUT_S):
                # If the whole cluster is stopping, no server is left to take over.
                while not (await asyncio.wait([handover], timeout=_STEP_DOWN_POLL_S))[0] and ha.can_elect():
                    pass
        finally:
            handover.cancel()
        if handover.done():
            handover.result()

    async def _attempt(self, trouble: str, work: Awaitable[None]) -> None:
        """Run one shutdown step. An error is logged, and the shutdown continues."""
        try:
            await work
        except Exception as error:
            self._logger.warning(trouble, extra={"fields": {"error": str(error) or type(error).__name__}})

    def _backend_context(self) -> BackendContext:
        return BackendContext(
            cluster_listen=tuple(listener.cluster_address for listener in self.config.listeners),
            cluster_addr=self.config.cluster_addr.partition("://")[2],
            api_addr=self.config.api_addr,
            version=__version__,
            kept=storage_keys.ALWAYS_READABLE_PREFIXES,
            first_key=storage_keys.FIRST_STORED_KEY,
            seals=self.seals.keys,
        )

    def _restorer(self, storage: Backend) -> Restorer | None:
        snapshots = storage.snapshots
        if snapshots is None:
            return None
        restorer = Restorer(snapshots, CurrentSeal(self.core), snapshots.spool, storage_keys.REQUIRED)
        restorer.clean()
        return restorer

    def _extra_headers(self) -> Headers:
        headers: list[tuple[bytes, bytes]] = []
        if self.config.enable_response_header_hostname:
            headers.append((b"x-vault-hostname", socket.gethostname().encode("ascii", "replace")))
        raft = self.storage.membership
        if self.config.enable_response_header_raft_node_id and raft is not None:
            headers.append((b"x-vault-raft-node-id", raft.node_id.encode("ascii", "replace")))
        return tuple(headers)


def make_core(storage: Backend, config: Config, router: Router, seals: ConfiguredSeals) -> HoldfastCore:
    """Create the core on top of a storage backend."""
    return HoldfastCore(
        storage,
        version=__version__,
        cluster_name=config.cluster_name,
        api_addr=config.api_addr,
        logger=logging.getLogger("holdfast.core"),
        paths=router.paths,
        routes=router.routes,
        seals=seals,
        limits=TtlLimits(config.default_lease_ttl, config.max_lease_ttl),
        lockouts=config.user_lockout,
        audit=config.audit,
    )


@contextlib.contextmanager
def pid_file(path: str) -> Any:
    """Keep this process's ID in the file `path` while the block runs.

    An empty path does nothing. Raise NodeError on failure.

    Use this only after the server has started, because the file may belong to another server that is running.
    """
    if not path:
        yield
        return
    own = f"{os.getpid()}\n"
    try:
        Path(path).write_text(own, encoding="ascii")
    except OSError as error:
        raise NodeError(f"cannot write pid_file {path}: {error.strerror}") from None
    try:
        yield
    finally:
        with contextlib.suppress(OSError, ValueError):
            if Path(path).read_text(encoding="ascii") == own:
                Path(path).unlink()
