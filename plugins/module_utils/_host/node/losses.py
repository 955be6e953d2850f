# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The refusal of a change by which a server would lose something. Every caller of holdfast_node passes here first.

A loss is refused unless the caller accepts it by name: a playbook whose plan knows more, or a user with
holdfast_override.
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

CHECKS = (
    overrides.OTHER_CA,
    overrides.OLDER_CERTIFICATES,
    overrides.OLDER_VERSION,
    overrides.MOUNT_TYPES,
    overrides.CLUSTER_ADDRESS,
)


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


def check_plugins(instance: Instance) -> None:
    """Raise NothingChanged if another version would replace a plugin. Only the playbooks move its mounts."""
    if _has_plan(instance) or not instance.has_served:
        return
    wanted = instance.plugins.declarations
    for plugin in instance.plugins.installed.managed:
        versions = [other.version for other in wanted if (other.kind, other.name) == (plugin.kind, plugin.name)]
        if plugin.kind != "kms" and versions and plugin.version not in versions:
            _refuse(
                instance,
                overrides.MOUNT_TYPES,
                f"has the {plugin.kind} plugin {plugin.name} {plugin.version}, and a mount that asks for this version "
                f"would serve nothing with {versions[0]}. Run the playbook holdfast.raft.upgrade, which moves the "
                "mounts. If none asks for it",
            )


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
        _report_or_refuse(
            instance,
            overrides.OLDER_CERTIFICATES,
            "has a newer certificate than this controller, whose key may have been retired after a leak. Copy the "
            "newer certificates to this controller",
            "To install the older one",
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
    is_related = installed.is_from(wanted_ca) or (wanted.is_from(wanted_ca) and wanted.is_from(installed_ca))
    if is_related or last_expiry(installed_ca) <= time.time():  # No client trusts a CA that has expired.
        return
    loss = (
        "has another CA than this controller, so its clients would reject the new certificate. Replace this "
        "controller's PKI directory with that of the cluster. To change to another CA of your own, put both CAs into "
        "the CA file, and for intermediate CAs name the root too (docs/operate/tls-certificates.md). To give all "
        "clients the new CA instead"
    )
    if _has_plan(instance):
        raise NothingChanged(f"{instance.options['node_id']} {loss}, run build with holdfast_pki_new_ca=true")
    _refuse(instance, overrides.OTHER_CA, loss)


def check_address(instance: Instance, stored_addresses: t.Mapping[str, str], is_fenced: bool) -> None:
    """Raise NothingChanged if a member of OpenBao or Vault would leave the cluster address that its data has.

    An only server works at any address, unless its port `is_fenced`: it keeps the lost members of a recovery out.
    """
    node_id = instance.options["node_id"]
    stored = stored_addresses.get(node_id, "")
    wanted = config.Addresses.of(instance.options).cluster
    if not stored or is_same_address(wanted, stored) or _is_accepted(instance, overrides.CLUSTER_ADDRESS.name):
        return
    _stored_host, stored_port = endpoint(stored)
    _wanted_host, wanted_port = endpoint(wanted, stored_port)
    remedy = f"Set holdfast_node_cluster_addr=https://{stored} for it"
    condition = "If you are about to recover it at the new address"
    if is_fenced and wanted_port != stored_port:
        loss = (
            f"has had the cluster port {stored_port} since a quorum recovery. At the port {wanted_port}, the lost "
            f"servers may take it back. {remedy}"
        )
        if _has_plan(instance):
            raise NothingChanged(f"{node_id} {loss}")
        _refuse(instance, overrides.CLUSTER_ADDRESS, f"{loss}. {condition}")
    elif len(stored_addresses) > 1 and leaves_address(instance):
        loss = (
            f"has the cluster address {stored} in its data. {instance.kind.name} cannot change a member's address, so "
            f"the others would no longer reach it. {remedy}"
        )
        _report_or_refuse(instance, overrides.CLUSTER_ADDRESS, loss, condition)


def leaves_address(instance: Instance) -> bool:
    """Return whether the request changes the cluster address in the server's configuration."""
    configured = instance.installed_configuration().address("cluster_addr")
    return not configured or endpoint(configured) != endpoint(config.Addresses.of(instance.options).cluster)


def _is_accepted(instance: Instance, name: str) -> bool:
    return instance.only_inspects or name in (instance.options["_given"] or {}).get("accepts", ())


def _has_plan(instance: Instance) -> bool:
    """Return whether one of the collection's playbooks calls the module."""
    return bool((instance.options["_given"] or {}).get("has_plan"))


def _report_or_refuse(instance: Instance, check: overrides.Check, loss: str, condition: str) -> None:
    """Refuse a loss that a plan may accept for one host. A playbook's inspection reports it to that plan instead."""
    message = f"{instance.options['node_id']} {loss}"
    if not _has_plan(instance):
        _refuse(instance, check, f"{loss}. {condition}")
    elif instance.options["state"] == "planned":
        instance.reported_losses[check.name] = message
    else:
        raise NothingChanged(message)


def _refuse(instance: Instance, check: overrides.Check, loss: str) -> None:
    """Raise NothingChanged unless the loss is accepted. `loss` ends with the condition for the check's override."""
    if _is_accepted(instance, check.name):
        return
    with overrides.checking(check, check.name in (instance.options["_given"] or {}).get("overrides", ())):
        raise NothingChanged(_describe(instance, check, loss))


def _describe(instance: Instance, check: overrides.Check, loss: str) -> str:
    return f"{instance.options['node_id']} {loss}, set {check.setting}"
