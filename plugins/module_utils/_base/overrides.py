# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The checks that holdfast_override can name. Their table in docs/variables.md is generated from this file."""

from __future__ import annotations

import contextlib
import typing as t

from ansible.module_utils.common.warnings import warn

from .errors import RaftError
from .symptoms import Symptom


class Check(t.NamedTuple):
    """A check that guards against one risk. `allows` completes the sentence "The run may …"."""

    name: str
    allows: str

    @property
    def setting(self) -> str:
        """Return the setting that overrides only this check, for an error's advice."""
        return f"holdfast_override={self.name}"

    @property
    def symptom(self) -> Symptom:
        """Return the symptom of an error that this check's override would lift."""
        return Symptom("override", self.name)

    @property
    def notice(self) -> str:
        """Return the warning of a run that has overridden this check."""
        return f"The check {self.name} was overridden, so this run may {self.allows}"


# Restarts
SEAL_TEST = Check("seal_test", "restart a server whose auto-unseal does not work")
SEAL_CHANGE = Check("seal_change", "change to a seal that seems unable to decrypt the root key")
KEY_VERIFICATION = Check("key_verification", "restart a server with unseal keys that could not be verified")
AUDIT_CONFLICT = Check("audit_conflict", "add an audit device to OpenBao without comparing it with the enabled ones")
MOUNT_TYPES = Check("mount_types", "start a version that lacks the type of a mount or of the seal")
DIFFERENCES = Check("version_differences", "start a version in which a policy or role stops working or grants more")
POSSIBLE_DIFFERENCES = Check(
    "possible_differences", "start a version with differences that matter only if clients send certain requests"
)
OLDER_VERSION = Check("older_version", "start an older OpenBao or Vault than a server has run")
ROLLBACK_SNAPSHOT = Check("rollback_snapshot", "change the version without saving a snapshot first")
DAMAGED_FILES = Check("damaged_files", "restart the only server with the data, although its files may be damaged")
TAKEOVER = Check("takeover", "move the leadership although a possible successor would fail its clients")
# Members
CLOSED_PORTS = Check("closed_ports", "add a server although a port between two hosts is closed")
UNHEALTHY_VOTERS = Check("unhealthy_voters", "remove a server although the healthy voters are then no quorum")
FENCING = Check("fencing", "recover a quorum although the lost servers could reach the recovered ones")
CLUSTER_ADDRESS = Check(
    "cluster_address", "give a member of OpenBao or Vault another cluster address than its data has"
)
STATUS_PROBLEMS = Check("status_problems", "adopt servers for which the playbook status reports a problem")
# Certificates and keys
YOUNG_CERTIFICATES = Check("young_certificates", "replace certificates that are less than a day old")
OLDER_CERTIFICATES = Check("older_certificates", "replace a certificate of your own CA with an older one")
OTHER_CA = Check("other_ca", "give a server a certificate from a CA that its clients do not have")
CONTROLLER_CLOCK = Check("controller_clock", "install certificates that are not valid by the servers' clocks")
RUNNING_REKEY = Check("running_rekey", "cancel a rekey that someone else has begun")
# Snapshots
OVERWRITE_FILE = Check("overwrite_file", "overwrite a file that is no backup of this cluster")
NEWER_TOKEN = Check("newer_token", "restore a snapshot in which its own token is not valid")
MISSING_KEYS = Check("missing_keys", "restore a snapshot without its keys, if the servers are to be left sealed")
MISSING_PLUGINS = Check("missing_plugins", "restore a snapshot with mounts for which the servers have no plugin")
SNAPSHOT_SEAL = Check("snapshot_seal", "rebuild from a snapshot whose seal is not in holdfast_seal")

# All of the above, by name.
CHECKS = {check.name: check for check in list(globals().values()) if isinstance(check, Check)}


@contextlib.contextmanager
def checking(check: Check, is_overridden: bool) -> t.Iterator[None]:
    """Run a check in a module. If it is overridden, replace its error with a warning."""
    try:
        yield
    except RaftError as exc:
        if not is_overridden:
            exc.own_symptoms.append(check.symptom)
            raise
        warn(check.notice)
