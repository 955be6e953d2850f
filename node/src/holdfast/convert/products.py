# SPDX-License-Identifier: Apache-2.0
"""The differences between holdfast, OpenBao and Vault that do not belong to one type of mount."""

from __future__ import annotations

from dataclasses import dataclass

from holdfast.barrier.key_upgrades import ROOT_KEY_KEY
from holdfast.core.login import lockout

AGENT_REGISTRY = "agent-registry/"  # A mount that Vault 2 creates by itself.


@dataclass(frozen=True, slots=True)
class Product:
    """A product whose snapshots can be read and written.

    - `whole_tables`: whether each mount table is one stored value, instead of one value for each mount.
    - `has_mfa`: whether it has login MFA.
    - `lacks`: the seal types, and the capabilities and attributes of policy rules, that only other products support.
    - `reserved`: the API paths that it uses for built-in mounts and policies which other products do not have.
    """

    name: str
    title: str
    root_key: str = ROOT_KEY_KEY
    lockouts: str = lockout.PREFIX
    whole_tables: bool = False
    has_mfa: bool = True
    lacks: tuple[str, ...] = ()
    reserved: tuple[str, ...] = ()


HOLDFAST = Product("holdfast", "holdfast", has_mfa=False)
OPENBAO = Product("openbao", "OpenBao")
VAULT = Product(
    "vault",
    "Vault",
    root_key="core/master",
    lockouts=lockout.PREFIX + "root/",
    whole_tables=True,
    lacks=(
        "static",
        "scan",
        "expiration",
        "pagination_limit",
        "list_scan_response_keys_filter_path",
        "mfa_methods",  # The community edition accepts these two, but does not enforce them.
        "control_group",
    ),
    reserved=(AGENT_REGISTRY, "sys/policies/acl/control-group"),
)
PRODUCTS = {product.name: product for product in (HOLDFAST, OPENBAO, VAULT)}
