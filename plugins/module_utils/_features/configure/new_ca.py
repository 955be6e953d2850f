# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The checks before a CA is made, and the steps that make it."""

from __future__ import annotations

import contextlib
import functools
import re
import time
import typing as t

from ..._base import kv
from ..._base.duration import seconds
from ..._base.errors import ApiError, Forbidden, NotFound, RaftError, Refused
from ..._base.waiter import Waiter
from ..._cluster import capabilities
from ..._host.pki import x509
from . import ca, key_facts, mounts, objects, path_help, values, writing
from .change import Change
from .client import ConfigClient
from .entries import Entry, Fields, suggestion

KEY_FIELDS = ("key_type", "key_bits", "key_name")
OWN_FIELDS = (ca.SIGNED_BY, "issuer_name")
RESTRICTION = re.compile(r"(permitted|excluded)_.+")


class NewCa:
    """A CA that is about to be made. `table` may include mounts that the run has yet to enable or tune."""

    def __init__(self, client: ConfigClient, waiter: Waiter, entry: Entry, table: mounts.Table) -> None:
        self._client = client
        self._read = functools.partial(objects.read, client, waiter)
        self._waiter = waiter
        self._entry = entry
        self._table = table
        self._mount = ca.mount_of(entry, table)
        self._signing_mount = self._mount
        self._signing_path = entry.path
        if ca.is_intermediate(entry):
            self._signing_mount = ca.signer_of(entry)[0]
            self._signing_path = ca.signing_path(entry)

    def check(self, earlier: t.Sequence[Entry] = ()) -> None:
        """Raise RaftError if the CA would not be as declared. `earlier` has the entries that will be written first."""
        try:
            end = key_facts.declared_end(self._entry.body, time.time())
            if ca.is_intermediate(self._entry):
                self._check_signer(end, earlier)
            self._check_name()
            self._check_fields()
            self._check_ttl()
        except RaftError as exc:
            exc.args = (f"{self._entry.path}: {exc}",)
            raise

    def _is_enabled(self, mount: str) -> bool:
        return "accessor" in self._table[mount]

    def _check_signer(self, end: float | None, earlier: t.Sequence[Entry]) -> None:
        mount, reference = ca.signer_of(self._entry)
        if self._table.get(mount, {}).get("type") != "pki":
            raise RaftError(f"{ca.SIGNED_BY} names {mount}, which is no PKI mount that this token can see")
        # These may generate, import, name or choose the signer. The check is repeated after they have been written.
        pending = [
            entry for entry in earlier if re.match(r"config/(ca|issuers)|issuer/", entry.path.removeprefix(mount))
        ]
        for entry in earlier:
            if ca.mount_of(entry, self._table) == mount and reference in ("default", entry.body.get("issuer_name")):
                pending.insert(0, entry)
        if pending:
            signer_end = key_facts.declared_end(pending[0].body, time.time())
        elif self._is_enabled(mount) and (signer := ca.certificate_of(self._read, mount, reference)):
            signer_end = x509.not_after(signer).timestamp()
        else:
            raise RaftError(f"its signer {mount}issuer/{reference} must exist or be declared in an earlier entry")
        if end and signer_end and end > signer_end + key_facts.TOLERANCE_S:
            day = time.strftime("%Y-%m-%d", time.gmtime(signer_end))
            raise Refused(f"it would outlast its signer, which expires on {day}; shorten its ttl or not_after")

    def _check_name(self) -> None:
        name = self._entry.body.get("issuer_name")
        if not (name and self._is_enabled(self._mount)):
            return
        if any(issuer.get("issuer_name") == name for issuer in ca.issuers(self._read, self._mount).values()):
            raise Refused("an issuer already has its issuer_name; give the new CA another one")

    def needs(self) -> capabilities.Needs:
        """Return the permissions without which the CA cannot be completed."""
        paths = [self._entry.path]
        if ca.is_intermediate(self._entry):
            paths += [self._signing_path, f"{self._mount}intermediate/set-signed"]
        return dict.fromkeys(paths, capabilities.UPDATE)

    def _check_fields(self) -> None:
        """Raise RaftError for a field that the server would ignore. A root may have harmless ones."""
        if not self._is_enabled(self._signing_mount):
            return
        listed = path_help.read(self._client, self._signing_path).types
        known = (*listed, *KEY_FIELDS, *OWN_FIELDS)
        for name, value in self._entry.body.items():
            if not listed or name in known:
                continue
            hint = suggestion(name, known, objects.TYPO_SIMILARITY)
            if hint or ca.is_intermediate(self._entry) or (value and RESTRICTION.fullmatch(name)):
                raise RaftError(f"it has no field {name}{hint or '; this server would ignore it, so remove it'}")

    def _check_ttl(self) -> None:
        ttl = self._entry.body.get("ttl", 0)
        if values.is_empty(ttl):
            return
        limit = self._max_lease_ttl()
        mount = f"sys/mounts/{self._signing_mount.rstrip('/')}"
        if limit is None:
            self._client.warnings.append(
                f"{self._entry.path}: its ttl can be checked against max_lease_ttl only after the CA is made, because "
                f"this token may not read {mount}/tune"
            )
        elif seconds(ttl) > limit:
            raise Refused(
                f"the server would shorten its ttl to {limit / 3600:g}h; raise config.max_lease_ttl of {mount}, or "
                "declare a shorter ttl"
            )

    def _max_lease_ttl(self) -> float | None:
        """Return the limit of the signing mount, or None if the token may not read the server's default."""

        def own_limit(mount: Fields) -> float:
            return seconds((mount.get("config") or {}).get("max_lease_ttl") or 0)

        if limit := own_limit(self._table[self._signing_mount]):
            return limit
        current = mounts.read_table(self._client)
        for prefix in (self._signing_mount, "cubbyhole/"):  # A mount without a limit shows the server's.
            if prefix in current and not own_limit(current[prefix]):
                with contextlib.suppress(Forbidden, NotFound):
                    return seconds(self._client.get(kv.quoted(f"sys/mounts/{prefix}tune")).data["max_lease_ttl"])
        return None

    def make(self) -> str:
        """Make the CA, and return its issuer's ID."""
        if not ca.is_intermediate(self._entry):
            return str(self._put(self._entry.path, self._entry.body).get("issuer_id"))
        self.check()  # Its signer may have been made since the last check.
        return self._make_intermediate()

    def name_issuer(self, issuer_id: str) -> None:
        """Give an intermediate CA its name, which the import of a certificate cannot do."""
        name = self._entry.body.get("issuer_name")
        if name and ca.is_intermediate(self._entry):
            entry = Entry(f"{self._mount}issuer/{issuer_id}", {"issuer_name": name})
            write = writing.Write(self._client, self._waiter, Change(entry, None), entry, self._table)
            write.send()
            write.check_reset(write.finish())

    def _make_intermediate(self) -> str:
        """Generate the key, have it signed, and import the certificate with its chain. Return the issuer's ID."""
        body = self._entry.body
        request, is_new_key = self._signing_request()
        fields = {name: value for name, value in body.items() if name not in (*KEY_FIELDS, *OWN_FIELDS)}
        self._client.hide(self._signing_path, self._entry.secrets)
        try:
            signed = self._put(self._signing_path, {**fields, "csr": request["csr"], "format": "pem"})
        except ApiError:
            if is_new_key:
                with contextlib.suppress(RaftError):
                    self._client.delete(kv.quoted(f"{self._mount}key/{request['key_id']}"))
            raise
        chain = dict.fromkeys([signed["certificate"], signed["issuing_ca"], *(signed.get("ca_chain") or ())])
        imported = self._put(f"{self._mount}intermediate/set-signed", {"certificate": "\n".join(chain)})
        issuers_by_key = {key: issuer for issuer, key in imported["mapping"].items()}
        return str(issuers_by_key[request["key_id"]])

    def _signing_request(self) -> tuple[Fields, bool]:
        """Return a CSR, and whether its key is new. An interrupted run may have left an unused key of that name."""
        body = self._entry.body
        subject = {"common_name": body["common_name"]}
        key = None
        if body.get("key_name"):
            with contextlib.suppress(Forbidden):
                key = self._read(f"{self._mount}key/{body['key_name']}", "")
        if key and key["key_type"] == body.get("key_type", "rsa"):
            used_keys = [issuer.get("key_id") for issuer in ca.issuers(self._read, self._mount).values()]
            if key["key_id"] not in used_keys:
                path = f"{self._mount}intermediate/generate/existing"
                return self._put(path, {**subject, "key_ref": key["key_id"]}), False
        key_fields = {name: body[name] for name in KEY_FIELDS if name in body}
        return self._put(self._entry.path, {**subject, **key_fields}), True

    def _put(self, path: str, body: Fields) -> Fields:
        return self._client.put(kv.quoted(path), body).data
