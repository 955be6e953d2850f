# SPDX-License-Identifier: Apache-2.0
"""A test that one script about identity and logins gets the same responses from holdfast as from OpenBao 2.6.2.

`make tables BAO_BIN=FILE` records OpenBao's responses again.
"""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

from holdfast.cli.dev import start_dev
from tests.compatibility import identities

# The parts of a response in which holdfast differs. docs/compatibility.md gives the reasons.
OURS: dict[str, dict[str, Any]] = {
    "add an unknown member": {"status": 400},
    "write an unknown template": {"status": 400},
    "read JWT settings": {"data.status": "absent"},
    "log in with a JWT of another issuer than the discovered one": {"status": 400},
    "write one field of a JWT role": {"status": 204},
    "renew the token of a deleted role": {"status": 400},
    "read OIDC settings": {"data.status": "absent"},
    "begin with another redirect": {"warnings.0": "redirect_uri is not among the role's allowed_redirect_uris"},
    "write a Kubernetes role without an audience": {"status": 200},
}


def flat(value: Any, place: str = "") -> dict[str, Any]:
    """Return the values in a response by their places, such as "data.aliases.0.name"."""
    if not (value and isinstance(value, dict | list)):
        return {place[1:]: value}
    parts = value.items() if isinstance(value, dict) else enumerate(value)
    return {name: found for key, part in parts for name, found in flat(part, f"{place}.{key}").items()}


async def test_identity_and_logins_respond_as_openbao_does(api: Any, tmp_path: Path) -> None:
    async def call(method: str, path: str, body: Any, token: str) -> tuple[int, Any]:
        answer = await api.call(method, path, body, token)
        return answer.status, answer.body

    ours = await identities.transcript(call, (await start_dev(api.core))["root_token"], tmp_path)
    theirs = json.loads(identities.OPENBAO.read_text(encoding="utf-8"))
    assert list(ours) == list(theirs)
    found = {}
    for step in ours:
        own, other = flat(ours[step]), flat(theirs[step])
        places = ["status"] if own["status"] != other["status"] else own | other
        if differing := {at: own.get(at, "absent") for at in places if own.get(at, ...) != other.get(at, ...)}:
            found[step] = differing
    assert found == OURS
