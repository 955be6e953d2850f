# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Where the controller has the keys, certificates and snapshots of a cluster."""

from __future__ import annotations

import dataclasses
import filecmp
import glob
import os
import time
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils import _ephemeral
from ansible_collections.holdfast.raft.plugins.module_utils._seal.blocks import PREVIOUS_KEY_FILE
from ansible_collections.holdfast.raft.plugins.plugin_utils._inventory.values import RunVariables

Environment = t.Mapping[str, str]


@dataclasses.dataclass(frozen=True)
class Keys:
    """The files, or programs in their place, that give unseal shares and token. No secret is in it.

    C(apart): the token comes from its own variables or the environment. Else it is the one that is kept with the shares."""

    shares_file: str
    shares_command: list[str]
    token_file: str
    token_command: list[str]
    apart: bool

    @classmethod
    def of(cls, given: RunVariables, directory: str, environment: Environment) -> Keys:
        command = given.argv("holdfast_shares_command")
        file = "" if command else given.path("holdfast_shares_file", f"{directory}/init.json")
        token_file, token_command = given.path("holdfast_token_file"), given.argv("holdfast_token_command")
        if token_file or token_command or given.text("holdfast_token") or _of(environment, "TOKEN"):
            return cls(file, command, token_file, token_command, apart=True)
        return cls(file, command, file, command, apart=False)

    def together(self) -> Keys:
        """With the token that is kept with the shares, the only one that a cluster knows which this run has made."""
        return Keys(self.shares_file, self.shares_command, self.shares_file, self.shares_command, apart=False)

    @property
    def place(self) -> str:
        """Of the shares, for people."""
        return self.shares_file or self.shares_command[0]


@dataclasses.dataclass(frozen=True)
class Certificates:
    """Those of the API. C(ca): what the hosts get as their CA, C(trusted): the one with which the controller asks; empty means those of the
    system. C(kept): this collection makes the certificates, C(own_ca): and their CA."""

    directory: str
    ca: str
    trusted: str
    kept: bool
    own_ca: bool

    @classmethod
    def of(cls, given: RunVariables, home: str, ours: bool, environment: Environment) -> Certificates:
        """C(ours): the servers are holdfast's. Whoever has installed others makes their certificates.

        Where others make them, an empty holdfast_ca_cert means the CAs of the system, and so does none where no CA is at hand. On a
        controller that has none of the cluster, that of the environment counts."""
        directory = given.path("holdfast_pki_dir", f"{home}/pki")
        kept, injected, own = given.flag("holdfast_pki", ours), _of(environment, "CACERT"), f"{directory}/ca.pem"
        default = own if kept or injected or os.path.isfile(own) else ""
        ca = given.path("holdfast_ca_cert", default) if kept or not given.has("holdfast_ca_cert") else given.path("holdfast_ca_cert")
        trusted = injected if injected and ca and not os.path.isfile(ca) else ca
        return cls(directory, ca, trusted, kept, own_ca=kept and ca == own)

    @property
    def known(self) -> bool:
        """Whether the servers' certificates can be checked. Otherwise no token may go out."""
        return not self.trusted or os.path.isfile(self.trusted)


@dataclasses.dataclass(frozen=True)
class ControllerPaths:
    """All of them. C(state): where an inventory of local nodes has everything."""

    home: str
    secrets: str
    keys: Keys
    certificates: Certificates
    snapshots: str
    state: str
    old_keys: str

    @classmethod
    def of(cls, given: RunVariables, name: str, ours: bool, environment: Environment) -> ControllerPaths:
        """C(name): that of the cluster."""
        home = given.path("holdfast_home", f"~/.holdfast/{name}")
        secrets = given.path("holdfast_secrets_dir", f"{home}/secrets")
        keys, state = Keys.of(given, secrets, environment), given.path("holdfast_state_dir")
        snapshots = given.path("holdfast_snapshot_dir", f"{home}/snapshots")
        return cls(
            home=home,
            secrets=secrets,
            keys=keys,
            certificates=Certificates.of(given, home, ours, environment),
            snapshots=snapshots,
            state=state,
            old_keys=given.path("holdfast_old_keys_dir") or _old_keys([home, os.path.dirname(keys.shares_file), snapshots], state),
        )

    @property
    def shares(self) -> str:
        """The directory of encrypted shares, one file for each keeper."""
        return f"{self.home}/shares"

    @property
    def seal_key(self) -> str:
        """The key that unseals the servers, where this collection has made one."""
        return f"{self.secrets}/seal.key"

    @property
    def previous_seal_key(self) -> str:
        """Return the file of the key that the servers still accept beside that one."""
        return f"{self.secrets}/{PREVIOUS_KEY_FILE}"

    def unsaved(self, occasion: str, paths: t.Collection[str]) -> list[dict[str, str]]:
        """Return source and destination for each of these key files that is not yet in the directory of old keys."""
        stem = f"{self.old_keys}/before-{occasion}-{time.strftime('%Y%m%dT%H%M%SZ', time.gmtime())}"
        saved = glob.glob(f"{glob.escape(self.old_keys)}/*")
        endings = {self.keys.shares_file: "keys.json", self.seal_key: "seal.key", self.previous_seal_key: PREVIOUS_KEY_FILE}
        return [
            {"src": path, "dest": f"{stem}.{endings[path]}"}
            for path in paths
            if os.path.isfile(path) and not any(same_content(path, other) for other in saved)
        ]

    @property
    def environment(self) -> str:
        """A file for the shell of whoever uses the cluster."""
        return f"{self.home}/env"


def _old_keys(parents: t.Sequence[str], state: str) -> str:
    """Return the default directory for the keys of old snapshots. It has to outlive both the cluster and the container of a job."""
    parent = next((parent for parent in parents if parent and not _ephemeral.fault(parent)), parents[0])
    return f"{state}-old-keys" if state and f"{parent}/".startswith(f"{state}/") else f"{parent}/old-keys"


def _of(environment: Environment, name: str) -> str:
    """What clients of OpenBao and Vault read."""
    return environment.get(f"BAO_{name}") or environment.get(f"VAULT_{name}") or ""


def same_content(one: str, other: str) -> bool:
    """Return True if both files exist and have the same bytes."""
    return os.path.isfile(one) and os.path.isfile(other) and filecmp.cmp(one, other, shallow=False)
