# SPDX-License-Identifier: GPL-3.0-or-later
"""The secrets of a scenario, the places that may have them, and the search for them in all other places."""

from __future__ import annotations

import collections
import fnmatch
import typing as t

from framework import secret_search
from framework.secret_search import (
    CA_KEY,
    CREDENTIAL,
    JOB_TOKEN,
    KEY_SHARE,
    ROOT_TOKEN,
    SEAL_KEY,
    STORED_VALUE,
    TLS_KEY,
    Search,
    Secret,
)

from .lab import Lab
from .recorder import CONTROLLER, EVENTS, HOST, JOURNAL, OUTPUT, PROCESSES, Place, Records

Places = t.Mapping[str, t.Collection[str]]  # The kinds of secrets for each pattern `SIDE:PATH`.

HOME = f"{CONTROLLER}:~/.holdfast/*"
SUDO_LOG = f"{HOST}:/var/log/sudo-io/*"
HOST_TEMPORARY = f"{HOST}:*/.ansible/tmp/*"
INSTALLED = (TLS_KEY, SEAL_KEY, CREDENTIAL, JOB_TOKEN)
# The rows of the table in docs/reference/security.md, by machine and place. An empty one has nothing readable.
ALLOWED: dict[tuple[str, str], Places] = {
    (CONTROLLER, "`HOME/secrets/`"): {f"{HOME}/secrets/*": (KEY_SHARE, ROOT_TOKEN, SEAL_KEY)},
    (CONTROLLER, "`HOME/old-keys/`"): {f"{HOME}/old-keys/*": (KEY_SHARE, ROOT_TOKEN, SEAL_KEY)},
    (CONTROLLER, "`HOME/unfinished-rebuild/`, until a `rebuild` has finished"): {
        f"{HOME}/unfinished-rebuild/*": (KEY_SHARE, ROOT_TOKEN)
    },
    (CONTROLLER, "`HOME/shares/`"): {},
    (CONTROLLER, "`HOME/pki/`"): {f"{HOME}/pki/*": (CA_KEY, TLS_KEY)},
    (CONTROLLER, "`HOME/snapshots/`, `HOME/migration/`"): {},
    (CONTROLLER, "`NAME.secrets.yml` from `adopt`"): {f"{CONTROLLER}:~/*.secrets.yml": (SEAL_KEY, CREDENTIAL)},
    (CONTROLLER, "Ansible's temporary directory, during a run"): {},
    (HOST, "`CONFIG/`, with its rollback copies"): {
        f"{HOST}:/etc/{name}/default/*": (TLS_KEY, SEAL_KEY, CREDENTIAL) for name in ("holdfast", "openbao", "vault")
    },
    (HOST, "The server's data directory, and the copies that a recovery makes"): {},
    (HOST, "`/etc/holdfast-snapshot/NAME/`"): {f"{HOST}:/etc/holdfast-snapshot/*/*": (JOB_TOKEN, CREDENTIAL)},
    (HOST, "`/var/lib/holdfast-snapshot/NAME/`, the schedule's target"): {},
    (HOST, "Ansible's temporary directory, during a task"): {HOST_TEMPORARY: INSTALLED},
    (HOST, "Memory, during `drill`, `recover_secrets` and `migrate`"): {},
    (HOST, "sudo's I/O log, with `log_input` and pipelining"): {f"{SUDO_LOG}/stdin": INSTALLED},
    (HOST, "sudo's I/O log, with `log_output`"): {f"{SUDO_LOG}/stdout": (SEAL_KEY, CREDENTIAL)},
}
# Each of these places must have this text. Otherwise it was not recorded, or the search cannot read it.
CONTROLS = {
    f"{CONTROLLER}:{OUTPUT}": "ESTABLISH SSH CONNECTION",  # Ansible prints it from -vvv.
    f"{CONTROLLER}:{EVENTS}": "ESTABLISH SSH CONNECTION",
    f"{CONTROLLER}:{PROCESSES}": "ansible-playbook",
    f"{HOST}:{PROCESSES}": "BECOME-SUCCESS-",
    f"{HOST}:{JOURNAL}": "BECOME-SUCCESS-",
    HOST_TEMPORARY: "class AnsibleModule",  # It is there only during a task without pipelining.
    f"{SUDO_LOG}/stdin": "class AnsibleModule",  # It is in a zip file, in base64, in gzip.
    f"{SUDO_LOG}/stdout": "BECOME-SUCCESS-",
}


class Leak(t.NamedTuple):
    """The secrets that a place must not have, and the run in which it got them."""

    place: Place
    run: str
    secrets: frozenset[Secret]

    def __str__(self) -> str:
        return f"{self.place} has, from {self.run}: {', '.join(sorted(map(str, self.secrets)))}"


class Result(t.NamedTuple):
    """The leaks, and the reasons why the search may have missed others."""

    leaks: list[Leak]
    gaps: list[str]


def stored_keys(lab: Lab, run: str) -> list[Secret]:
    """Return the key shares and the root token that the controller has after a run."""
    if not lab.keys.exists():
        return []
    return secret_search.from_key_file(f"{lab.cluster} after {run}", lab.keys.read_text())


def other_keys(lab: Lab, run: str) -> list[Secret]:
    """Return the seal keys, private keys and job tokens that the controller and the hosts have after a run."""
    secrets = []
    for file in lab.holdfast_home.glob("secrets/*seal.key"):
        secrets.append(secret_search.from_seal_key(f"{file.name} after {run}", file.read_text()))
    for file in lab.holdfast_home.glob("pki/*.key"):
        kind = CA_KEY if file.name == "ca.key" else TLS_KEY
        secrets.append(secret_search.from_private_key(kind, f"{file.name} after {run}", file.read_bytes()))
    for name in lab.members:
        for file in lab.machines[name].root.glob("etc/holdfast-snapshot/*/token"):
            secrets.append(secret_search.from_text(JOB_TOKEN, f"{name} after {run}", file.read_text()))
    return secrets


def matches(place: Place, pattern: str) -> bool:
    return fnmatch.fnmatchcase(f"{place.side}:{place.path}", pattern)


def search(records: Records, secrets: t.Collection[Secret], own_files: Places, counts: t.Mapping[str, int]) -> Result:
    """Search all records. `own_files` are the user's, and `counts` is the least number of secrets of each kind."""
    finder = Search(secrets)
    places = [entry for row in (*ALLOWED.values(), own_files) for entry in row.items()]
    leaked: dict[Place, set[Secret]] = collections.defaultdict(set)
    leaks, in_their_place = [], set[Secret]()
    for (place, content), run in records.items():
        present = finder.find(content)
        if not present:
            continue
        kinds = {kind for pattern, allowed in places if matches(place, pattern) for kind in allowed}
        in_their_place.update(secret for secret in present if secret.kind in kinds)
        if new := frozenset(secret for secret in present - leaked[place] if secret.kind not in kinds):
            leaks.append(Leak(place, run, new))
            leaked[place] |= new

    gaps = _missing_controls(records)
    for secret in secrets:
        if secret not in in_their_place and secret.kind != STORED_VALUE:  # No file may have a stored value.
            gaps.append(f"the {secret} was not found in its own file")
    collected = collections.Counter(secret.kind for secret in secrets)
    for kind, count in counts.items():
        if collected[kind] < count:
            gaps.append(f"{collected[kind]} secrets of the kind {kind!r} were collected instead of {count}")
    return Result(leaks, gaps)


def _missing_controls(records: Records) -> list[str]:
    gaps = []
    for pattern, text in CONTROLS.items():
        finder = Search([secret_search.from_text("control", pattern, text)])
        if not any(finder.find(content) for place, content in records if matches(place, pattern)):
            gaps.append(f"{text!r} was not found in {pattern}")
    return gaps
