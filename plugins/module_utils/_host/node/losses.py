# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The refusal of a change by which a server would lose something. Every caller of holdfast_node passes here first.

A loss is refused unless the caller accepts it by name: a playbook whose plan judges it with the facts of all hosts, or
a user with holdfast_override.
"""

from __future__ import annotations

import time
import typing as t

from ..._base import overrides, pem
from ..._base.address import endpoint, is_same_address
from ..._base.errors import NothingChanged
from ..._base.products import HOLDFAST, version_numbers
from ..._base.results import Inspection
from .. import facts
from ..configuration import config, lasting
from ..pki.verification import Certificate, last_expiry
from .instance import Instance

CHECKS = (overrides.OTHER_CA, overrides.OLDER_CERTIFICATES, overrides.OLDER_VERSION, overrides.CLUSTER_ADDRESS)


def check_variables(instance: Instance, were_set: t.Collection[str]) -> None:
    """Raise NothingChanged if one of the lasting variables that `were_set` for the server is undefined now."""
    controller_inputs = instance.options["_given"] or {}
    undefined = set(were_set) - set(controller_inputs.get("variables", ()))
    missing = sorted(name for name in undefined if not _is_accepted(instance, name))
    if missing and instance.has_served:
        removal = lasting.removal(missing, as_options=bool(controller_inputs.get("has_own_options")))
        raise NothingChanged(
            f"{instance.options['node_id']} was set up with {', '.join(missing)}, which this run does not define, so "
            "the server would lose those settings. Use the inventory and the options that it was built with. To "
            f"remove the settings, set {removal}"
        )


def check_version(instance: Instance, inspection: Inspection) -> None:
    """Raise NothingChanged if a server of OpenBao or Vault would get an older version than it has run.

    The inspection gets the refusal as `version_loss`, for the plan that decides whether to accept it.
    """
    product, _dash, installed = inspection["previous_version"].partition("-")
    wanted = instance.options["_given"]["version"]
    is_comparable = instance.kind != HOLDFAST and product == instance.kind.word and instance.has_served
    if is_comparable and version_numbers(installed) > version_numbers(wanted):
        loss = (
            f"has run {instance.kind.name} {installed}, and {wanted} may be unable to read its data. Set "
            f"holdfast_release to {installed} or later. If no server has led with {installed} yet"
        )
        inspection["version_loss"] = _describe(instance, overrides.OLDER_VERSION, loss)
        _refuse(instance, overrides.OLDER_VERSION, loss)


def check_certificates(instance: Instance, inspection: Inspection) -> None:
    """Raise NothingChanged if the server would get another CA than its clients have, or an older certificate."""
    if not instance.has_served:
        return
    options = instance.options
    installed = Certificate(inspection["certificate"], facts.text_of(instance.paths.key))
    wanted = Certificate(options["tls_cert_content"] or "", options["tls_key_content"] or installed.key)
    if not _is_accepted(instance, overrides.OTHER_CA.name):
        _check_ca(instance, installed, inspection["ca"], wanted)
    if _is_accepted(instance, overrides.OLDER_CERTIFICATES.name) or not wanted.chain:
        return
    if pem.blocks(wanted.chain) != pem.blocks(installed.chain) and 0 < wanted.start() < installed.start():
        _refuse(
            instance,
            overrides.OLDER_CERTIFICATES,
            "has a newer certificate than this controller, whose key may have been retired after a leak. Copy the "
            "newer certificates to this controller. To install the older one",
        )


def _check_ca(instance: Instance, installed: Certificate, installed_ca: str, wanted: Certificate) -> None:
    wanted_ca = instance.options["tls_ca_content"] or ""
    if not installed_ca or set(pem.blocks(installed_ca)) & set(pem.blocks(wanted_ca)):
        return
    if not wanted_ca:
        if (instance.options["_given"] or {}).get("ca"):  # Only a dry run goes on without the file.
            instance.module.warn(
                f"{instance.options['node_id']} has a CA, and this controller lacks the CA file. "
                "The real run is refused if it creates a new CA. Copy the cluster's PKI directory to this controller"
            )
        return
    is_related = wanted.valid_names(installed_ca) or installed.valid_names(wanted_ca)
    if not is_related and last_expiry(installed_ca) > time.time():  # No client trusts a CA that has expired.
        _refuse(
            instance,
            overrides.OTHER_CA,
            "has another CA than this controller, so its clients would reject the new certificate. Replace this "
            "controller's PKI directory with that of the cluster. To give all clients the new CA instead",
        )


def check_address(instance: Instance, stored_addresses: t.Mapping[str, str], is_fenced: bool) -> None:
    """Raise NothingChanged if a member of OpenBao or Vault would leave the cluster address that its data has.

    An only server works at any address, unless its port `is_fenced`: it keeps the lost members of a recovery out.
    """
    stored = stored_addresses.get(instance.options["node_id"], "")
    wanted = config.Addresses.of(instance.options).cluster
    if not stored or is_same_address(wanted, stored):
        return
    _stored_host, stored_port = endpoint(stored)
    _wanted_host, wanted_port = endpoint(wanted, stored_port)
    if is_fenced and wanted_port != stored_port:
        effect = "At another port, the lost servers of its quorum recovery may take it back"
    elif len(stored_addresses) > 1:
        effect = f"{instance.kind.name} cannot change a member's address, so the others would no longer reach it"
    else:
        return
    _refuse(
        instance,
        overrides.CLUSTER_ADDRESS,
        f"has the cluster address {stored} in its data. {effect}. Set holdfast_node_cluster_addr=https://{stored} for "
        "it. If you are about to recover it at the new address",
    )


def leaves_address(instance: Instance) -> bool:
    """Return whether the request changes the cluster address of an installed server of OpenBao or Vault."""
    if instance.kind == HOLDFAST or _is_accepted(instance, overrides.CLUSTER_ADDRESS.name):
        return False
    configured = instance.installed_configuration().address("cluster_addr")
    return not configured or endpoint(configured) != endpoint(config.Addresses.of(instance.options).cluster)


def _is_accepted(instance: Instance, name: str) -> bool:
    return instance.only_inspects or name in (instance.options["_given"] or {}).get("accepts", ())


def _refuse(instance: Instance, check: overrides.Check, loss: str) -> None:
    """Raise NothingChanged unless the loss is accepted. `loss` ends with the condition for the check's override."""
    if _is_accepted(instance, check.name):
        return
    with overrides.checking(check, check.name in (instance.options["_given"] or {}).get("overrides", ())):
        raise NothingChanged(_describe(instance, check, loss))


def _describe(instance: Instance, check: overrides.Check, loss: str) -> str:
    return f"{instance.options['node_id']} {loss}, set {check.setting}"
