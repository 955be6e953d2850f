# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The locations of a cluster's keys, certificates and snapshots on the controller."""

from __future__ import annotations

import dataclasses
import glob
import itertools
import os
import pathlib
import time
import typing as t

from ....module_utils._base import durable, ephemeral, installed
from ....module_utils._base.secret_files import same_content
from ....module_utils._cluster import client_variables
from ....module_utils._cluster.seal.blocks import PREVIOUS_KEY_FILE
from .values import RunVariables, absolute

DEFAULT_HOMES = "~/.holdfast"
PLAYBOOKS = pathlib.Path(__file__).resolve().parents[4] / "playbooks"
PLAYBOOK_DIRS = (PLAYBOOKS / "steps", PLAYBOOKS)  # The values of playbook_dir in our plays.

Environment = t.Mapping[str, str]


@dataclasses.dataclass(frozen=True)
class Keys:
    """The files or commands that supply the unseal keys and the token. This holds no secret.

    `has_separate_token` is true if the token is given separately, in a holdfast_token* variable or the environment.
    Otherwise the root token that is stored with the unseal keys is used.
    """

    shares_file: str
    shares_command: list[str]
    token_file: str
    token_command: list[str]
    has_separate_token: bool

    @classmethod
    def of(cls, variables: RunVariables, directory: str, environment_token: str) -> Keys:
        command = variables.argv("holdfast_shares_command")
        file = ""
        if not command:
            file = _existing(variables.path("holdfast_shares_file", f"{directory}/init.json"))
        token_file = _existing(variables.path("holdfast_token_file"))
        token_command = variables.argv("holdfast_token_command")
        token = variables.text("holdfast_token") or environment_token
        if token_file or token_command or token:
            return cls(file, command, token_file, token_command, has_separate_token=True)
        return cls(file, command, file, command, has_separate_token=False)

    def with_root_token(self) -> Keys:
        """Return a copy that uses the root token stored with the unseal keys, instead of a separate token.

        A cluster that this run initialized has no other token.
        """
        return Keys(
            self.shares_file, self.shares_command, self.shares_file, self.shares_command, has_separate_token=False
        )

    @property
    def owners(self) -> list[str]:
        """Return the server addresses that raft_bootstrap recorded beside the key file."""
        if not self.shares_file or not os.path.isfile(f"{self.shares_file}.lock"):
            return []
        with open(f"{self.shares_file}.lock", encoding="utf-8") as stream:
            return stream.read().split()

    @property
    def place(self) -> str:
        """Return the file or command of the unseal keys, for use in messages."""
        return self.shares_file or self.shares_command[0]


@dataclasses.dataclass(frozen=True)
class Certificates:
    """The locations of the API's certificates.

    `ca` is the CA certificate that the hosts get. `trusted` is the one with which the controller verifies servers; if
    it is empty, the system's CAs are used. `issued_by_us` is true if this collection issues the certificates, and
    `own_ca` if it also manages their CA.
    """

    directory: str
    ca: str
    trusted: str
    issued_by_us: bool
    own_ca: bool

    @classmethod
    def of(cls, variables: RunVariables, home: str, is_managed: bool, environment: Environment) -> Certificates:
        """Derive the paths of the CA and certificates on the controller from the run's variables.

        `is_managed` is false for unmanaged servers, whose owner issues their certificates. With external certificates,
        the system's CAs are used if holdfast_ca_cert is empty, or if it is unset and no CA file exists. If the
        controller lacks the cluster's CA file, it trusts the one in BAO_CACERT or VAULT_CACERT. No host gets that.
        """
        directory = _existing(variables.path("holdfast_pki_dir", f"{home}/pki"))
        issued_by_us = variables.flag("holdfast_pki", is_managed)
        environment_ca = client_variables.value(environment, "CACERT")
        default_ca = f"{directory}/ca.pem"

        if not issued_by_us and variables.has("holdfast_ca_cert"):
            ca = variables.path("holdfast_ca_cert")
        elif issued_by_us or os.path.isfile(default_ca):
            ca = variables.path("holdfast_ca_cert", default_ca)
        else:
            return cls(directory, "", environment_ca, issued_by_us, own_ca=False)

        trusted = ca
        if environment_ca and ca and not os.path.isfile(ca):
            trusted = environment_ca
        own_ca = issued_by_us and ca == default_ca
        return cls(directory, ca, trusted, issued_by_us, own_ca)

    def for_issuing(self) -> Certificates:
        """Return the locations for a run that creates the CA if it is missing. That run trusts no other one."""
        return dataclasses.replace(self, trusted=self.ca) if self.own_ca else self

    @property
    def known(self) -> bool:
        """Return whether the controller has a CA with which to verify the servers' certificates.

        If not, no token may be sent.
        """
        return not self.trusted or os.path.isfile(self.trusted)


@dataclasses.dataclass(frozen=True)
class ControllerPaths:
    """All of a cluster's paths on the controller.

    `state` is the directory that holds everything of a local test cluster.
    """

    home: str
    secrets: str
    keys: Keys
    certificates: Certificates
    snapshots: str
    state: str
    old_keys: str

    @classmethod
    def of(cls, variables: RunVariables, name: str, is_managed: bool, environment: Environment) -> ControllerPaths:
        """Derive the paths of the cluster `name` from the run's variables."""
        home = home_of(variables, name)
        secrets = _existing(variables.path("holdfast_secrets_dir", f"{home}/secrets"))
        keys = Keys.of(variables, secrets, client_variables.token_for(environment, home))
        state = variables.path("holdfast_state_dir")
        snapshots = variables.path("holdfast_snapshot_dir", f"{home}/snapshots")
        certificates = Certificates.of(variables, home, is_managed, environment)
        old_keys = variables.path("holdfast_old_keys_dir")
        if not old_keys:
            old_keys = _old_keys([home, os.path.dirname(keys.shares_file), snapshots], state)
        return cls(
            home=home,
            secrets=secrets,
            keys=keys,
            certificates=certificates,
            snapshots=snapshots,
            state=state,
            old_keys=old_keys,
        )

    @property
    def shares(self) -> str:
        """Return the directory of PGP-encrypted key shares, which has one file for each key holder."""
        return f"{self.home}/shares"

    @property
    def migration(self) -> str:
        """Return the directory with the record of a migration into this cluster."""
        return f"{self.home}/migration"

    @property
    def out_of_service(self) -> str:
        """Return the path of the file that exists while a migration has taken this cluster out of service."""
        return f"{self.home}/out-of-service"

    @property
    def mark(self) -> str:
        """Return the path of the record of the cluster that this home belongs to, and of its servers."""
        return f"{self.home}/cluster.json"

    @property
    def reminders(self) -> str:
        """Return the path of the record of the files that the operator has been told to back up."""
        return f"{self.home}/backup-reminders"

    @property
    def seal_key(self) -> str:
        """Return the path of the static seal key that this collection generates."""
        return f"{self.secrets}/seal.key"

    @property
    def previous_seal_key(self) -> str:
        """Return the path of the previous static seal key, which the servers still accept."""
        return f"{self.secrets}/{PREVIOUS_KEY_FILE}"

    def backup_of(self, path: str) -> str:
        """Return the copy of a key file in `old_keys`, or an empty string if there is none."""
        backups = sorted(glob.glob(f"{glob.escape(self.old_keys)}/*")) if os.path.isfile(path) else []
        return next((backup for backup in backups if same_content(path, backup)), "")

    def unsaved(self, occasion: str, paths: t.Collection[str]) -> list[dict[str, str]]:
        """Return the copies to make (`src` and `dest`) so that each key file in `paths` has a backup in `old_keys`.

        `occasion` becomes part of the copy's name, as in `before-<occasion>-<time>.keys.json`.
        """
        timestamp = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
        stem = f"{self.old_keys}/before-{occasion}-{timestamp}"
        endings = {
            self.keys.shares_file: "keys.json",
            f"{self.keys.shares_file}.pending": "keys.json",
            self.seal_key: "seal.key",
            self.previous_seal_key: PREVIOUS_KEY_FILE,
        }
        copies = []
        for path in paths:
            if not os.path.isfile(path):
                continue
            if backup := self.backup_of(path):
                durable.sync_existing(backup)
            else:
                copies.append({"src": path, "dest": f"{stem}.{endings[path]}"})
        return copies

    @property
    def environment(self) -> str:
        """Return the path of the file with shell variables for the cluster's clients."""
        return f"{self.home}/env"


def home_of(variables: RunVariables, name: str) -> str:
    """Return the directory of the cluster `name` on the controller."""
    return _existing(variables.path("holdfast_home", f"{DEFAULT_HOMES}/{name}"))


def _is_test_cluster(variables: RunVariables) -> bool:
    """Return whether the cluster's servers are processes on the controller."""
    return bool(variables.value("holdfast_local_dir") or variables.value("holdfast_state_dir"))


def export_persistent_paths(variables: RunVariables) -> None:
    """Tell this process, which ends with the task, and its modules where a job may store keys."""
    if ephemeral.in_ci() and _is_test_cluster(variables):
        os.environ[ephemeral.TEST_CLUSTER] = "1"
    if paths := variables.names("holdfast_persistent_paths"):
        os.environ[ephemeral.PERSISTENT] = os.pathsep.join(map(absolute, paths))


def playbook_dir_variants(path: str) -> list[str]:
    """Return `path`, and the paths in this collection that it stands for in our other plays if it uses playbook_dir."""
    if not _may_use_playbook_dir(path):
        return [path]
    variants = []
    for playbook_dir, other_dir in itertools.permutations(PLAYBOOK_DIRS):
        relative = os.path.relpath(os.path.realpath(path), playbook_dir)
        variants.append(os.path.normpath(other_dir / relative))
    return [path, *filter(_may_use_playbook_dir, variants)]


def _may_use_playbook_dir(path: str) -> bool:
    """Return whether a path is in this collection. A clone has files of its own, so only its playbooks count."""
    if not path:
        return False
    is_below_playbooks = pathlib.Path(os.path.realpath(path)).is_relative_to(PLAYBOOKS)
    return is_below_playbooks or installed.collection_of(path) == str(PLAYBOOKS.parent)


def _existing(path: str) -> str:
    """Return the variant of `path` that exists, or else `path`.

    This lets all playbooks find the keys that one of them stored below playbook_dir.
    """
    for variant in playbook_dir_variants(path):
        if os.path.exists(variant):
            return variant
    return path


def _old_keys(parents: t.Sequence[str], state: str) -> str:
    """Return the default directory for the replaced keys that old snapshots still need.

    It must outlast both the removal of the cluster and the container of an AWX job.
    """
    parent = parents[0]
    for candidate in parents:
        if candidate and not ephemeral.loss_error(candidate):
            parent = candidate
            break
    if state and f"{parent}/".startswith(f"{state}/"):
        return f"{state}-old-keys"
    return f"{parent}/old-keys"
