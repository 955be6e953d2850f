# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The body of a join request."""

from __future__ import annotations

import typing as t

from ..._base import pem
from ..._base.errors import RaftError
from ..._base.reading import decode
from ..._http.client import check_address
from ..seal.key_sources import from_file
from .auto_join import settings_of

PEM = tuple(pem.JOIN_FIELDS)
FIELDS = (
    "leader_api_addr",
    "auto_join",
    "auto_join_scheme",
    "auto_join_port",
    "leader_tls_servername",
    "retry",
    "non_voter",
)


def request_of(params: t.Mapping[str, t.Any]) -> dict[str, t.Any]:
    """Build the body of the join request from the options, reading certificates from their files.

    Raises RaftError for invalid options. Its message never contains a secret.
    """
    body = {name: params[name] for name in (*FIELDS, *PEM) if params[name]}
    for name in PEM:
        if params[f"{name}_file"]:
            body[name] = decode(from_file(params[f"{name}_file"]))
    if ("leader_client_cert" in body) != ("leader_client_key" in body):
        raise RaftError("leader_client_cert and leader_client_key must be given together; one is missing")
    for name, kind in pem.JOIN_FIELDS.items():
        if name in body:
            body[name] = _blocks_of(name, body[name], kind)
    if not params["node_id"].strip():
        raise RaftError("node_id must not be empty")
    if "leader_tls_servername" in body and len(body["leader_tls_servername"].split()) != 1:
        raise RaftError("leader_tls_servername must be one word")
    if "leader_api_addr" in body:
        check_address(body["leader_api_addr"], "leader_api_addr")
    for url in params["cluster_url"] or []:
        check_address(url, "cluster_url")
    if "auto_join" in body:
        settings_of(body["auto_join"])
    port = params["auto_join_port"]
    if port is not None and not 0 < port < 65536:
        raise RaftError(f"auto_join_port must be between 1 and 65535, not {port}")
    return body


def _blocks_of(name: str, text: str, kind: tuple[str, ...]) -> str:
    """Return only the PEM blocks of an option, because a server may overlook one that follows other text."""
    blocks = pem.only(text, kind)
    if not blocks:
        raise RaftError(f"{name} is not PEM: it contains no {'private key' if kind == pem.KEY else 'certificate'}")
    if pem.is_damaged(text):
        raise RaftError(f"{name} has a PEM block that is damaged or cut off; give the whole file")
    return blocks
