# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Checks of the CA and the certificates that a run would install."""

from __future__ import annotations

import os
import typing as t

from ansible.module_utils.parsing.convert_bool import boolean

from ..._base.errors import MissingLibrary, RaftError, Refused
from ..._base.symptoms import ADVISED, UNREACHED, unreached
from ..._cluster.models import Node
from ..._host.pki import ca_checks, store
from ..._http.client import Settings
from ..._http.failures import TLS_OPTIONS, describe_origins
from .request import HostFacts, Request
from .work import UNCHANGED


def check_ca(request: Request, settings: Settings) -> None:
    """Raise Refused if the controller's CA is not the cluster's, unless the run replaces it."""
    if not settings.ca_cert or request.new_ca:
        return
    if request.installs_ca:
        ca = ca_checks.ControllerCa(settings.ca_cert, request.ca_key, request.ca_common_name)
        certificates = [_host_certificates(entry, request) for entry in request.hosts]
        ca_checks.check(ca, certificates, settings.proxy)
    elif hosts := [entry["host"] for entry in request.hosts if entry["ca"]]:
        raise Refused(
            f"{', '.join(hosts)}: the server has a CA file, which this run would remove{_ca_origin(settings)}; "
            f"{UNCHANGED}. Set holdfast_ca_cert to a file with the CA's certificate"
        )


def _ca_origin(settings: Settings) -> str:
    origin = settings.origins.get("ca_cert")
    return f", because no host gets the CA from {origin}" if origin else ""


def check_rejections(nodes: t.Iterable[Node], settings: Settings, address_advice: str) -> None:
    """Raise Refused if a certificate has expired, lacks a new address, or fails with the environment's TLS options."""
    rejected = [node for node in nodes if node.untrusted]
    for node in rejected:
        if node.rejection in ("expired", "client_expired"):
            error = f"this run needs the API to join or restart servers, but there is {node.error}; {UNCHANGED}"
            raise Refused(error, unreached(node.url))
    errors = [node.error for node in rejected]
    if errors and address_advice:
        raise Refused(f"{errors[0].rstrip('.')}; {UNCHANGED}. {address_advice}", ADVISED, UNREACHED)
    if errors and describe_origins(settings.origins, *TLS_OPTIONS):
        advice = "If that value is for another cluster, unset it. Otherwise correct it"
        raise Refused(f"{errors[0]}; {UNCHANGED}. {advice}", UNREACHED)


def check_certificates(request: Request, ca_cert: str) -> bool:
    """Return whether the run will issue or renew certificates.

    Raises Refused if a required certificate is missing, or if a new one would bring back a retired key.
    """
    options = request.pki or {}
    try:
        due = store.due(options) if options else {}
    except MissingLibrary:
        raise
    except RaftError as exc:
        raise Refused(f"{exc}; {UNCHANGED}") from exc
    if not request.certificate_dir:
        return bool(due)

    present = [entry for entry in request.hosts if entry["present"]]
    if not request.installs:
        # Such a run gives no certificate to a host that does not already have one from us.
        present = [entry for entry in present if entry["certificate"]]
    supplied = [_host_certificates(entry, request) for entry in present if entry["tls_cert"] or not options]
    ca_checks.check_there(supplied)

    if not request.new_ca:
        reissued = [entry for entry in present if f"{entry['host']}.pem" in due and not entry["tls_cert"]]
        new_keys = boolean(options.get("new_keys") or False)
        ca_checks.check_reissued(ca_cert, [_host_certificates(entry, request) for entry in reissued], new_keys)
    return bool(due)


def _host_certificates(entry: HostFacts, request: Request) -> ca_checks.HostCertificates:
    directory = request.certificate_dir
    certificate_file = entry["tls_cert"]
    key_file = entry["tls_key"]
    if directory and entry["host"] not in request.own_certificates:
        certificate_file = certificate_file or os.path.join(directory, f"{entry['host']}.pem")
        key_file = key_file or os.path.join(directory, f"{entry['host']}.key")
    return ca_checks.HostCertificates(
        host=entry["host"],
        url=entry["url"],
        ca=entry["ca"],
        certificate=entry["certificate"],
        state=entry["state"],
        own=certificate_file,
        key=key_file,
    )
