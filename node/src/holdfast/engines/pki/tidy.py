# SPDX-License-Identifier: Apache-2.0
"""The removal of expired certificates, revocations and issuers."""

from __future__ import annotations

import base64
import time
from collections.abc import AsyncIterator
from functools import partial

from holdfast.engines import stored
from holdfast.engines.key_engine import settings_route
from holdfast.engines.pki import parsing
from holdfast.engines.pki.authority import Authority, Issuer
from holdfast.engines.pki.schemas import AUTO_TIDY, CERTS, REVOKED, TIDY, TIDY_KEY
from holdfast.engines.pki.store import Store
from holdfast.eventloop import clock
from holdfast.eventloop.time_slice import TimeSlicer
from holdfast.framework.records import Record
from holdfast.framework.routes import READ, UPDATE, MountRequest, MountRoute
from holdfast.logical import fields
from holdfast.logical.response import ApiError, Response
from holdfast.storage.batches import batches
from holdfast.storage.space_freeing import frees_space

_FIRST_RUN_S = 900  # A new leader does not wait a whole interval, because leaders may change more often than that.
_TASKS = ("tidy_cert_store", "tidy_revoked_certs", "tidy_expired_issuers")


async def run_if_due(store: Store) -> None:
    """Tidy with the settings of config/auto-tidy, if their interval has passed."""
    settings = await store.settings(TIDY_KEY, AUTO_TIDY)
    state = store.tidy_status["state"]
    wait = settings["interval_duration"]
    if state != "Finished":
        wait = min(wait, _FIRST_RUN_S)
    if settings["enabled"] and state != "Running" and clock.now() - store.tidied >= wait:
        store.tidied = clock.now()
        await _run(store, settings)


@frees_space
async def _run(store: Store, settings: Record) -> None:
    now = time.time()
    status = store.tidy_status = {
        **settings,
        "state": "Running",
        "error": None,
        "time_started": fields.format_time(now),
    }
    status.update(cert_store_deleted_count=0, revoked_cert_deleted_count=0, time_finished=None)

    def expired_issuers(authority: Authority) -> list[Issuer]:
        default_id = authority.issuer_config["default"]
        cutoff = now - settings["issuer_safety_buffer"]
        return [issuer for name, issuer in authority.issuers.items() if name != default_id and issuer.end < cutoff]

    def remove_issuers(authority: Authority) -> None:
        for issuer in expired_issuers(authority):
            authority.remove(issuer)

    try:
        if settings["tidy_revoked_certs"]:
            buffer = settings.get("revoked_safety_buffer") or settings["safety_buffer"]
            async for keys in _expired(store, REVOKED, now - buffer):
                certificates = [CERTS + key.removeprefix(REVOKED) for key in keys]
                await store.exclusively(partial(store.publish, {}, {}, keys + certificates))
                status["revoked_cert_deleted_count"] += len(keys)
        if settings["tidy_cert_store"]:
            async for keys in _expired(store, CERTS, now - settings["safety_buffer"]):
                await store.view.transaction({}, {}, keys)
                status["cert_store_deleted_count"] += len(keys)
        if settings["tidy_expired_issuers"] and expired_issuers(await store.authority()):
            await store.change(remove_issuers)
    except BaseException:
        status.update(state="Error", error="the run was interrupted; start it again")
        raise
    status.update(state="Finished", time_finished=fields.format_time(time.time()))


async def _expired(store: Store, prefix: str, before: float) -> AsyncIterator[list[str]]:
    """Yield batches of the keys whose certificates expired before a time. One that cannot be parsed is kept."""
    async for page in store.view.scan(prefix):
        expired_keys = []
        with TimeSlicer() as rest:
            for key in page:
                await rest()
                item = await store.view.get(key)
                if item is None:
                    continue
                try:
                    if prefix == CERTS:
                        der = item.value
                    else:
                        der = base64.b64decode(stored.decode(item.value)["certificate_bytes"])
                    if parsing.load_leaf(der).not_valid_after_utc.timestamp() < before:
                        expired_keys.append(key)
                except (ValueError, ApiError):
                    continue
        for batch in batches(expired_keys):
            yield batch


def _check(settings: Record) -> None:
    for name in ("safety_buffer", "issuer_safety_buffer"):
        if not settings[name]:
            raise ApiError(400, f"{name} must be greater than zero")


async def _tidy(store: Store, request: MountRequest) -> Response:
    record = TIDY.new()
    TIDY.apply(record, request.data)
    settings = TIDY.shown(record)
    _check(settings)
    if store.tidy_status["state"] == "Running":
        return Response(warnings=["Tidy operation already in progress."])
    if not any(settings[task] for task in _TASKS):
        return Response(status=202, warnings=[f"Nothing was tidied. Set one of {', '.join(_TASKS)}."])
    await _run(store, settings)
    return Response(status=202, warnings=["The tidy operation has finished. Read tidy-status for its result."])


async def _status(store: Store, _: MountRequest) -> Response:
    return Response(dict(store.tidy_status))


ROUTES = (
    MountRoute("tidy", {UPDATE: _tidy}, "Remove what has expired.", parameters=TIDY.parameters),
    MountRoute("tidy-status", {READ: _status}, "Read the result of the leader's last tidy."),
    settings_route(TIDY_KEY, TIDY_KEY, AUTO_TIDY, "Read or change the regular tidy, which is on by default.", _check),
)
