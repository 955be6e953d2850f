# SPDX-License-Identifier: Apache-2.0
"""The conversion of SSH mounts to and from holdfast.

It stores its CA as Vault does, and OpenBao makes an issuer of that.
"""

from __future__ import annotations

from holdfast.convert.key_mounts import Draft, refuse
from holdfast.engines.ssh import roles
from holdfast.engines.ssh.certificates import SshKey
from holdfast.engines.ssh.paths import PRIVATE_KEY, PUBLIC_KEY, signer_of
from holdfast.framework.records import Record

_CA = "config/ca"
_ROLE_VERSION = 3  # The last layout that all products read.


def rule(draft: Draft) -> None:
    """Fill in the draft of an SSH mount."""
    issuer: Record = {}
    with draft.checking(_CA):
        if issuer := _issuer(draft):
            private = draft.records[PRIVATE_KEY] = {"key": issuer["private_key"]}
            draft.records[PUBLIC_KEY] = {"key": issuer["public_key"]}
            if signer_of(private).public != SshKey.parse(issuer["public_key"]):
                refuse("its private key does not match its public key")
    for name in draft.take(roles.ROLE_PREFIX):
        with draft.checking(name):
            draft.records[name] = _role(draft, name, issuer)
    draft.take("salt", "otp/", "config/zeroaddress")  # These serve only roles for one-time passwords.


def _issuer(draft: Draft) -> Record:
    """Return the CA in the form of OpenBao's issuers, or {} if there is none."""
    public = draft.read(PUBLIC_KEY)
    private = draft.read(PRIVATE_KEY)
    issuers = draft.take("config/issuer/")
    default = draft.read("config/issuers").get("default")
    # OpenBao keeps the earlier records after it has made an issuer of them, even if that is deleted.
    if not (draft.take("config/migrationLog") or issuers):
        if not public and not private:
            return {}
        return {"public_key": public["key"], "private_key": private["key"]}
    if not issuers:
        return {}
    if len(issuers) > 1:
        refuse(f"it has {len(issuers)} issuers, and only one is supported")
    issuer = draft.known(draft.read(issuers[0]), ("id", "name", "public_key", "private_key", "version"))
    if issuer["id"] != default:
        refuse("its issuer is not the default one")
    draft.changed += [(_CA, "issuer_id"), (_CA, "issuer_name")]
    return issuer


def _role(draft: Draft, name: str, issuer: Record) -> Record:
    stored = draft.read(name)
    if stored.get("issuer_ref") and stored["issuer_ref"] in (issuer.get("id"), issuer.get("name")):
        stored["issuer_ref"] = "default"
        draft.changed.append((name, "issuer_ref"))
    roles.checked(stored)
    return draft.enforced(stored, roles.ROLE, ("role_version",)) | {"role_version": _ROLE_VERSION}
