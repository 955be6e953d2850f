# SPDX-License-Identifier: Apache-2.0
"""The conversion of cert auth methods to and from holdfast. All products store their roles and CRLs alike."""

from __future__ import annotations

from holdfast.auth.cert import crls, roles
from holdfast.auth.cert.paths import CONFIG, CONFIG_KEY
from holdfast.convert import differences, logins, role_methods
from holdfast.convert.behaviour import rows
from holdfast.convert.foreign_tokens import LEASES
from holdfast.convert.move import Move
from holdfast.convert.report import NAMED_BY_OPERATOR
from holdfast.core.mounts.entry import MountEntry
from holdfast.framework.records import Record
from holdfast.remote.service import is_url

# Settings of Vault that restrict no login. Those of a role apply only with OCSP.
_HARMLESS_IN_CONFIG = ("role_cache_size", "enable_metadata_on_failures")
_HARMLESS_IN_ROLE = ("OcspMaxRetries", "OcspThisUpdateMaxAge")


def obstacle(move: Move, mount: MountEntry) -> str:
    """Return why a mount does not move, or "". One that the operator has named stays behind even if it could move."""
    if problem := role_methods.mount_problem(move, mount, (roles.PREFIX, crls.PREFIX)):
        return problem
    if problem := move.unknown_settings(_config(move, mount), {*CONFIG.new(), *_HARMLESS_IN_CONFIG}):
        return problem
    return NAMED_BY_OPERATOR if move.report.accepts(mount.prefix) else ""


def convert(move: Move, mount: MountEntry) -> None:
    """Move the settings and CRLs of a mount, and those of its roles that the target enforces."""
    stores = move.stores
    has_roles = False
    for key in stores.unclaimed(mount.data + roles.PREFIX):
        name = key.removeprefix(mount.data + roles.PREFIX)
        role = roles.new(name) | stores.record(key)
        known = {*roles.new(name), *_HARMLESS_IN_ROLE}
        problem = roles.problem(role) or logins.settings_problem(move, mount, role, known)
        applies = logins.token_differences(move, mount, role)
        if logins.admit(move, "role", f"{mount.prefix}certs/{name}", role, problem, applies):
            stores.put_record(key, role)
            has_roles = True
        stores.drop(key)
    for key in stores.unclaimed(mount.data + crls.PREFIX):
        if url := crls.url_of(stores.record(key)):
            row = rows.CRL_DOWNLOAD if is_url(url) else rows.CRL_URL
            differences.check(move, mount.prefix + key.removeprefix(mount.data), {row: True})
    is_bound = not _config(move, mount).get("disable_binding")
    has_tokens = stores.old.keys(LEASES + mount.prefix)
    applies = {
        rows.CERT_LISTENER: has_roles,
        rows.CERT_RENEWAL: is_bound and has_tokens,
        rows.LATER_CERT_RENEWAL: is_bound and not has_tokens,
    }
    differences.check(move, mount.prefix, applies)
    stores.carry_below(mount.data)


def _config(move: Move, mount: MountEntry) -> Record:
    key = mount.data + CONFIG_KEY
    return move.stores.record(key) if key in move.stores.old else {}
