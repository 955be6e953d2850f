# SPDX-License-Identifier: GPL-3.0-or-later
"""The search for leaks allows what the security page lists, and fails for any other place or a missing recording."""

from __future__ import annotations

import base64
import gzip
import json
import pathlib
import re
import types

import pytest
from framework import ROOT
from framework.secret_search import (
    CA_KEY,
    CREDENTIAL,
    JOB_TOKEN,
    KEY_SHARE,
    ROOT_TOKEN,
    SEAL_KEY,
    STORED_VALUE,
    TLS_KEY,
    Secret,
)
from hosts import leaks
from hosts.actions import Actions, Unexpected
from hosts.lab import OURS, Play
from hosts.recorder import CONTROLLER, EVENTS, JOURNAL, OUTPUT, PROCESSES, Place, Records

SHARE = Secret(KEY_SHARE, "first", (bytes(range(100, 133)),))
ENCODED = base64.b64encode(SHARE.parts[0])
KEY_FILE = Place(CONTROLLER, "~/.holdfast/production/secrets/init.json")
# The page's words for each kind, and its references to other rows.
WORDS = {
    KEY_SHARE: "Unseal or recovery keys",
    ROOT_TOKEN: "root token",
    JOB_TOKEN: "job's token",
    SEAL_KEY: "seal",
    CA_KEY: "CA's key",
    TLS_KEY: "TLS key",
    CREDENTIAL: "credentials|environment",
}
REFERENCES = {
    "Earlier versions of those": "`HOME/secrets/`",
    "secrets of `CONFIG/`": "`CONFIG/`, with its rollback copies",
    "of the snapshot job": "`/etc/holdfast-snapshot/NAME/`",
    "the server's configuration": "`CONFIG/`, with its rollback copies",
}


def documented_places() -> dict[tuple[str, str], str]:
    """Return what each row of the page's table may contain."""
    page = (ROOT / "docs/reference/security.md").read_text(encoding="utf-8")
    section = page.partition("\n## Where the playbooks put secrets\n")[2].partition("\n## ")[0]
    _heading, *rows = re.findall(r"(?m)^\| (.+?) \| (.+?) \| (.+?) \|$", section)
    return {(machine.lower(), place): content for machine, place, content in rows}


def test_the_allowed_places_are_those_of_the_security_page() -> None:
    documented = documented_places()
    assert list(leaks.ALLOWED) == list(documented)
    by_place = {place: content for (_machine, place), content in documented.items()}
    for (machine, place), patterns in leaks.ALLOWED.items():
        content = documented[machine, place]
        content += "".join(by_place[row] for words, row in REFERENCES.items() if words in content)
        for pattern, kinds in patterns.items():
            assert pattern.startswith(f"{machine}:")
            assert [kind for kind in kinds if not re.search(WORDS[kind], content)] == [], place


def test_no_host_may_have_a_key_share_the_root_token_or_a_stored_value() -> None:
    rows = [row for (machine, _place), row in leaks.ALLOWED.items() if machine != CONTROLLER]
    kinds = {kind for row in rows for allowed in row.values() for kind in allowed}
    assert kinds.isdisjoint({KEY_SHARE, ROOT_TOKEN, STORED_VALUE, CA_KEY})


@pytest.fixture
def records() -> Records:
    """Return a complete recording without a leak."""
    contents = {KEY_FILE: ENCODED}
    for pattern, text in leaks.CONTROLS.items():
        side, _colon, path = pattern.partition(":")
        contents[Place(CONTROLLER if side == CONTROLLER else "vault1", path)] = text.encode()
    return dict.fromkeys(contents.items(), "build")


def test_a_key_in_its_own_file_is_no_leak(records: Records) -> None:
    records[Place("vault1", "/etc/vault.d/init.json"), ENCODED] = "the setup"
    own_files = {"host:/etc/vault.d/init.json": [KEY_SHARE]}
    assert leaks.search(records, [SHARE], own_files, {KEY_SHARE: 1}) == ([], [])


def test_every_leak_is_reported_without_its_value(records: Records) -> None:
    places = [
        *(Place(CONTROLLER, path) for path in (OUTPUT, EVENTS, PROCESSES, "~/production.yml", "~/a.secrets.yml")),
        *(Place("vault1", path) for path in (JOURNAL, PROCESSES, "/var/log/sudo-io/00/00/01/stdin", KEY_FILE.path)),
    ]
    for place in places:
        records[place, gzip.compress(ENCODED)] = "drill"
        records[place, gzip.compress(ENCODED + b" again")] = "rekey"
    result = leaks.search(records, [SHARE], {}, {})
    assert [str(leak) for leak in result.leaks] == [
        f"{place} has, from drill: unseal or recovery key (first)" for place in places
    ]


def test_each_missing_recording_is_a_gap(records: Records) -> None:
    for missing in records:
        others = {record: run for record, run in records.items() if record != missing}
        (gap,) = leaks.search(others, [SHARE], {}, {}).gaps
        assert ("its own file" if missing[0] == KEY_FILE else missing[0].path) in gap


def test_too_few_secrets_are_a_gap(records: Records) -> None:
    assert len(leaks.search(records, [SHARE], {}, {KEY_SHARE: 2, SEAL_KEY: 1}).gaps) == 2


@pytest.mark.parametrize("source", [OUTPUT, EVENTS])
def test_any_scenario_fails_if_a_play_shows_a_key(
    tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch, source: str
) -> None:
    monkeypatch.setattr("hosts.actions.Waits", object)  # It would leave a thread running.
    keys = tmp_path / "init.json"
    keys.write_text(json.dumps({"keys_base64": [ENCODED.decode()]}))
    play = Play(0, 0, 0, "")._replace(**{source: SHARE.parts[0].hex()})
    lab = types.SimpleNamespace(service=OURS, cluster="production", keys=keys, play=lambda *_args, **_options: play)
    with pytest.raises(Unexpected, match="of build have: unseal or recovery key"):
        Actions(lab, bound=1).check("build")
