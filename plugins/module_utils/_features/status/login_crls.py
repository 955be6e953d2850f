# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Reading of the times from which the CRLs of cert auth methods are out of date.

holdfast has them in a metric. The API of all products shows only those of CRLs that have a URL.
"""

from __future__ import annotations

import calendar
import contextlib
import time
import typing as t

from ..._base import kv
from ..._base.errors import Forbidden, NotFound, Unreachable
from ..._host.probing import Check, Probes
from ..._http.client import Client
from . import metrics
from .evidence import LoginCrl
from .mounts import MountProbe, in_namespace, with_short_retries

GAUGE = "login_crl.next_update_timestamp_seconds"
UNKNOWN_TIME = "the server has not stored its next update"


def examine(leader: Client, is_holdfast: bool, mount_probe: MountProbe, probes: Probes) -> list[LoginCrl]:
    """Return the CRLs whose next update is known, and record the others as not checked."""
    mounts = [
        (namespace, path)
        for namespace, types in mount_probe.serving.items()
        for path, mount_type in sorted(types.items())
        if mount_type == "cert"
    ]
    crls: list[LoginCrl] = []
    for namespace, mount in mounts:
        with probes.attempt(f"{mount}crls", of=namespace):
            client = in_namespace(leader, namespace) if namespace else leader
            try:
                in_metrics = _from_metrics(leader, mount) if is_holdfast else []
                crls.extend(in_metrics or _from_api(client, mount, mount_probe))
            except Unreachable as exc:  # Each further mount would wait as long.
                subject = f"{mount}crls of {namespace}" if namespace else f"{mount}crls"
                probes.failed.append(Check(f"{subject} and later mounts", str(exc)))
                break
    crls.sort(key=lambda crl: crl.path)
    for crl in crls:
        if not crl.next_update:
            probes.not_checked.append(Check(f"the CRL {crl.path}", UNKNOWN_TIME))
    return [crl for crl in crls if crl.next_update]


def _from_metrics(leader: Client, mount: str) -> list[LoginCrl]:
    """Return a mount's CRLs, or [] if the token may not read the metrics or the server is too old to report them."""
    crls = []
    with contextlib.suppress(Forbidden):
        for gauge in metrics.gauges(leader, GAUGE):
            if gauge["Labels"]["mount"] == mount:
                crls.append(LoginCrl(f"{mount}crls/{gauge['Labels']['crl']}", float(gauge["Value"])))
    return crls


def _from_api(client: Client, mount: str, mount_probe: MountProbe) -> t.Iterator[LoginCrl]:
    namespace = client.settings.namespace or ""
    try:
        names = with_short_retries(client).get(f"{kv.quoted(mount)}crls/?list=true").data.get("keys") or ()
    except NotFound:
        names = ()
    mount_probe.is_complete(client, f"{mount}crls/", names)
    for name in names:
        time.sleep(mount_probe.pause)
        path = f"{mount}crls/{name}"
        source = with_short_retries(client).get(kv.quoted(path)).data.get("cdp") or {}
        next_update = 0
        if source:
            next_update = calendar.timegm(time.strptime(source["valid_until"][:19], "%Y-%m-%dT%H:%M:%S"))
        yield LoginCrl(namespace + path, max(next_update, 0))  # A CRL without a next update has the year 1.
