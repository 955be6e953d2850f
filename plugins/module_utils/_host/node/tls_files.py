# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The certificate, key and CA of a server on its host."""

from __future__ import annotations

import time
import typing as t

from ..._base import pem
from ..._base.address import covers, host_of
from ..._base.errors import RaftError, Refused
from ..._base.results import Inspection
from ..._base.waiter import Waiter
from .. import facts
from ..changes import forget
from ..configuration import config, lasting
from ..pki.served import certificate_digest, served
from ..pki.verification import Certificate
from . import losses
from .instance import Instance

RELOAD_TIMEOUT_S = 30


def renew(instance: Instance) -> Inspection:
    """Replace the certificates of an installed node, and let a running one load them.

    Raise RaftError if it does not.
    """
    inspection = instance.inspect()
    if not inspection["certificate"]:
        raise Refused(f"there is no {instance.paths.certificate} to renew. Install the server first")
    losses.check_certificates(instance, inspection)
    were_set = lasting.recorded(instance.installed_configuration()) or set()
    losses.check_variables(instance, were_set.intersection(lasting.OF_CERTIFICATE))
    host = host_of(inspection["api_addr"])
    if covers(lost_names(instance), host) and not covers(_new_certificate(instance).valid_names(_ca(instance)), host):
        raise Refused(
            f"the new certificate lacks {host}, which is the address that the server is configured with. It was "
            "not installed. To change the address or the certificate's names, run the playbook build"
        )
    previous = installed_texts(instance)
    write_ca(instance)
    write_certificate(instance)
    if inspection["running"] and needs_reload(instance, inspection):
        instance.changes.do("reload", instance.service.reload)
        confirm_reload(instance, previous)
    return inspection


def installed_texts(instance: Instance) -> dict[str, str]:
    """Return the content of the TLS files by path, for `confirm_reload`."""
    paths = instance.paths
    return {path: facts.text_of(path) for path in (paths.ca, paths.certificate, paths.key)}


def confirm_reload(instance: Instance, previous: t.Mapping[str, str]) -> None:
    """Wait until the server presents its new certificate. If it does not, restore the files and raise RaftError.

    A server that cannot load its files would not start with them either.
    """
    listeners = instance.installed_configuration().listeners
    reads_our_file = bool(listeners) and listeners[0].values.get("tls_cert_file") == instance.paths.certificate
    if instance.changes.dry or not reads_our_file:
        return
    for _round in Waiter(RELOAD_TIMEOUT_S).rounds(0.2):
        if not serves_old_certificate(instance):
            return
    outcome = ""
    old_digest = certificate_digest(previous[instance.paths.certificate])
    if old_digest and old_digest == served(config.Addresses.of(instance.options).listen):
        for path, text in previous.items():
            if text:
                instance.changes.file(path, text, instance.owner(0o640))
        outcome = ", so its previous certificate, key and CA were restored"
    raise RaftError(
        f"the server has not loaded its new certificate{outcome}. See its log: {instance.service.log_command}"
    )


def _ca(instance: Instance) -> str:
    """Return the CAs that are trusted after this run, in PEM."""
    return str(instance.options["tls_ca_content"] or facts.text_of(instance.paths.ca))


def _new_certificate(instance: Instance) -> Certificate:
    key = instance.options["tls_key_content"] or facts.text_of(instance.paths.key)
    return Certificate(instance.options["tls_cert_content"] or "", key)


def lost_names(instance: Instance) -> list[str]:
    """Return the names for which clients accept the installed certificate, but not the new one."""
    installed = Certificate(facts.text_of(instance.paths.certificate), facts.text_of(instance.paths.key))
    return installed.lost_names(_new_certificate(instance), _ca(instance))


def certificate_texts(instance: Instance) -> dict[str, str]:
    certificate = _new_certificate(instance)
    return {instance.paths.certificate: certificate.chain, instance.paths.key: certificate.key}


def write_ca(instance: Instance) -> None:
    if instance.options["tls_ca_content"]:
        instance.changes.file(instance.paths.ca, _ca(instance), instance.owner(0o640))


def write_certificate(instance: Instance) -> None:
    """Install the certificate for good. No rollback may bring back an earlier key, which may have leaked."""
    if not _new_certificate(instance).chain:
        return
    texts = certificate_texts(instance)
    for path, text in texts.items():
        if text and instance.changes.file(path, text, instance.owner(0o640)) and not instance.changes.dry:
            forget(instance.paths.kept, texts)


def is_new_chain(instance: Instance, installed: str) -> bool:
    """Return whether the wanted certificate or its intermediates differ from those in the PEM `installed`."""
    wanted = pem.blocks(instance.options["tls_cert_content"] or "")
    return bool(wanted) and wanted != pem.blocks(installed)


def needs_reload(instance: Instance, inspection: Inspection) -> bool:
    """Return whether a running server has to load its TLS files again. A new intermediate or CA can be enough."""
    verifies_clients = (instance.options["listener_settings"] or {}).get("tls_client_ca_file")
    if verifies_clients and pem.blocks(_ca(instance)) != pem.blocks(inspection["ca"]):
        return True
    return is_new_chain(instance, inspection["certificate"]) or serves_old_certificate(instance)


def would_install_invalid(instance: Instance, period: t.Sequence[float]) -> bool:
    """Return whether the host would get a new certificate, whose `period` does not include its own time."""
    start, end = period
    return not start <= time.time() < end and is_new_chain(instance, facts.certificates(instance.paths.certificate))


def serves_old_certificate(instance: Instance) -> bool:
    """Return whether the server presents another certificate than the desired one, as after an interrupted run."""
    wanted = certificate_digest(instance.options["tls_cert_content"] or "")
    return bool(wanted) and served(config.Addresses.of(instance.options).listen) not in ("", wanted)
