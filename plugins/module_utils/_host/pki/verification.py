# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Verification of a server's certificate on its host, which may lack the library cryptography."""

from __future__ import annotations

import contextlib
import ssl
import typing as t

from ..._base.address import covers
from ..._http.tls import load_cas, unnamed_file, verifying_context

NO_CHECK_TIME = 0x200000  # OpenSSL's X509_V_FLAG_NO_CHECK_TIME


def shake_hands(server: ssl.SSLContext, ca_file: str, at_any_time: bool = False) -> dict[str, t.Any]:
    """Let a client that trusts `ca_file` verify the server's certificate in memory, and return its fields."""
    client = verifying_context()
    client.check_hostname = False
    if at_any_time:
        client.verify_flags |= NO_CHECK_TIME
    load_cas(client, ca_file)
    requests = ssl.MemoryBIO()
    responses = ssl.MemoryBIO()
    client_end = client.wrap_bio(responses, requests)
    server_end = server.wrap_bio(requests, responses, server_side=True)
    for end in (client_end, server_end) * 3:
        with contextlib.suppress(ssl.SSLWantReadError):
            end.do_handshake()
    return client_end.getpeercert() or {}


def last_expiry(ca: str) -> float:
    """Return the Unix time at which the last CA in this PEM expires, or 0 if it has none."""
    context = verifying_context()
    try:
        context.load_verify_locations(cadata=ca)
    except ssl.SSLError:
        return 0
    return max((ssl.cert_time_to_seconds(str(fields["notAfter"])) for fields in context.get_ca_certs()), default=0)


class Certificate(t.NamedTuple):
    """A server's certificate chain and its key, in PEM."""

    chain: str
    key: str

    def valid_names(self, ca: str) -> list[str]:
        """Return the names for which a client that trusts `ca` accepts it now. Without `ca`, any issuer will do."""
        names = self._verified_fields(ca).get("subjectAltName", ())
        return [name.strip() for kind, name in names if kind in ("DNS", "IP Address")]

    def is_from(self, ca: str) -> bool:
        """Return whether its chain leads to `ca`, even if one of them has expired."""
        return bool(self._verified_fields(ca, at_any_time=True))

    def start(self) -> float:
        """Return the Unix time from which it is valid, or 0 if it cannot be used with its key."""
        fields = self._verified_fields("", at_any_time=True)
        return ssl.cert_time_to_seconds(fields["notBefore"]) if fields else 0

    def _verified_fields(self, ca: str, at_any_time: bool = False) -> dict[str, t.Any]:
        server = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        try:
            with unnamed_file(self.chain) as chain_file, unnamed_file(self.key) as key_file:
                server.load_cert_chain(chain_file, key_file, password="")
            with unnamed_file(ca or self.chain) as ca_file:
                return shake_hands(server, ca_file, at_any_time)
        except ssl.SSLError:
            return {}

    def lost_names(self, replacement: Certificate, ca: str) -> list[str]:
        """Return the names that are valid now, and would not be with `replacement`."""
        if not self.chain or replacement.chain in ("", self.chain):
            return []
        new_names = replacement.valid_names(ca)
        return [name for name in self.valid_names(ca) if not covers(new_names, name)]
