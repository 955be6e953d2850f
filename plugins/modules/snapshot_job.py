#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: snapshot_job
short_description: Install the systemd timer that stores snapshots of holdfast, OpenBao or Vault
version_added: 0.3.0
description:
  - Installs a timer on the host of a server. While that server is the leader, the timer's job stores snapshots in a
    directory or at any rclone remote, reads them back, and deletes the older ones.
  - Installs rclone from the host's distribution if it is missing.
  - Runs the job once, and fails if the job fails.
  - The job has a token of its own. If it has none that works, the module creates one from the controller, with the
    connection and token in the variable C(holdfast_api). That token must be allowed to create the mount C(holdfast/),
    the policy C(holdfast-snapshot) and an orphan token. Once that mount exists, it is enough that it may use the token
    role C(holdfast-snapshot), which the playbook C(policies) writes.
  - Needs root and systemd on the host.
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes
options:
  cluster_name:
    description: The name of the cluster. It is part of the names of the snapshots and of the systemd units.
    type: str
    required: true
  instance:
    description: The name of the server's instance, if the host runs several.
    type: str
    default: default
  url:
    description: The API address of the server on this host. Required with O(state=present).
    type: str
  schedule:
    description: The schedule. Required with O(state=present).
    type: dict
    suboptions:
      to:
        description: An absolute path, or an rclone remote such as V(:s3:backups/production).
        type: str
        required: true
      every:
        description: The interval between two snapshots, such as V(30m) or V(1d).
        type: str
        default: 1h
      keep:
        description: The number of snapshots to keep. With V(0), none is deleted.
        type: int
        default: 0
      environment:
        description: Environment variables for rclone, including its credentials. Their values are never shown.
        type: dict
      metrics_dir:
        description: The textfile directory of Prometheus's node exporter. The default is Debian's, if it exists.
        type: str
  snapshot_now:
    description: Store a snapshot even if none is due. That always happens when the target or its credentials have
      changed.
    type: bool
    default: false
  replaces:
    description:
      - With O(snapshot_now), the ID that the cluster had while it was empty, before a migration.
      - The snapshots with that ID are marked at the target, and no longer count for C(latest).
    type: str
    default: ""
    version_added: 0.4.0
  history:
    description: Private. The ID of the history that a quorum recovery or a rebuild has started.
    type: str
    default: ""
    version_added: 0.6.0
  state:
    description:
      - V(present) installs the job.
      - V(absent) removes it from this host and revokes its token. Stored snapshots stay.
      - V(ended) also deletes the cluster's record of its snapshots, so that the playbook C(status) no longer expects
        any.
      - V(forked) is private. It gives an installed job the current program and O(history), and needs no server.
    type: str
    choices: [present, absent, ended, forked]
    default: present
  cluster_urls:
    description: With O(state=absent) and O(state=ended), the API addresses at which to revoke the job's token.
    type: list
    elements: str
    default: []
  _given:
    description: Internal. The action plugin passes the job's program and its secrets here.
    type: str
seealso:
  - module: holdfast.raft.raft_snapshot
"""

EXAMPLES = r"""
- name: Store a snapshot in S3 every hour
  holdfast.raft.snapshot_job:
    cluster_name: production
    url: "https://{{ ansible_host }}:8200"
    schedule:
      to: ":s3:backups/production"
      every: 1h
      keep: 48
      environment: {RCLONE_S3_PROVIDER: AWS, RCLONE_S3_ENV_AUTH: "true"}
  become: true
  vars:
    holdfast_api:
      url: ["https://10.0.0.1:8200"]
      ca_cert: /srv/production/ca.pem
      token_file: /srv/production/init.json
"""

RETURN = r"""
unit:
  description: The name of the systemd timer and service, without its ending.
  returned: success
  type: str
  sample: holdfast-snapshot-production
leader:
  description: Whether this host's server is the leader, whose job stores the snapshots.
  returned: with O(state=present), except in check mode
  type: bool
  sample: true
done:
  description: The changes that were made.
  returned: success
  type: list
  elements: str
  sample: [timer holdfast-snapshot-production.timer]
"""

import base64
import json
import os
import typing as t

from ansible.module_utils.basic import AnsibleModule

from ..module_utils._base import progress
from ..module_utils._base.errors import RaftError, Sealed, TimedOut, Unreachable, explain_host_error
from ..module_utils._base.quiet_module import HostModule
from ..module_utils._base.waiter import Waiter
from ..module_utils._cluster.backup.schedule import Schedule
from ..module_utils._features.snapshot import job, timer

LEADER_TIMEOUT_S = 120
SPEC: dict[str, dict[str, t.Any]] = {
    "cluster_name": {"type": "str", "required": True},
    "instance": {"type": "str", "default": "default"},
    "url": {"type": "str"},
    "schedule": {
        "type": "dict",
        "options": {
            "to": {"type": "str", "required": True},
            "every": {"type": "str", "default": "1h"},
            "keep": {"type": "int", "default": 0},
            "environment": {"type": "dict"},
            "metrics_dir": {"type": "str"},
        },
    },
    "replaces": {"type": "str", "default": ""},
    "history": {"type": "str", "default": ""},
    "snapshot_now": {"type": "bool", "default": False},
    "state": {"type": "str", "choices": ["present", "absent", "ended", "forked"], "default": "present"},
    "cluster_urls": {"type": "list", "elements": "str", "default": []},
}


def present(module: AnsibleModule, installation: timer.Timer) -> dict[str, t.Any]:
    """Install and run the job. If the action plugin must first provide something, return its name as `needs`."""
    params = module.params
    action_data = json.loads(params["_given"])
    if not os.path.isdir("/run/systemd/system"):
        raise RaftError("scheduled snapshots need systemd, which does not run on this host")
    if not module.get_bin_path("rclone") and not module.check_mode:
        return {"needs": "rclone"}
    schedule = Schedule.parse({**params["schedule"], "environment": action_data["environment"]})
    url = params["url"].rstrip("/")
    settings = job.Settings(
        params["cluster_name"], url, action_data["ca"], action_data["tls_server_name"], installation.state, schedule
    )
    token = action_data["token"] or installation.token
    serves = True
    leader_wait = Waiter(0 if module.check_mode else LEADER_TIMEOUT_S)
    try:
        needs_token = not action_data["token"] and not timer.token_works_with_leader(settings.api(token), leader_wait)
    except (Sealed, Unreachable, TimedOut) as exc:
        if not (module.check_mode or isinstance(exc, Sealed)):
            raise
        needs_token = not token
        serves = False
    if needs_token and not module.check_mode:
        return {"needs": "token", "sealed": not serves}
    program = base64.b64decode(action_data["program"])
    installed_token = "new" if needs_token else token
    moved = installation.install(settings, program, installed_token, params["history"])
    if (moved or params["snapshot_now"]) and serves:
        installation.changes.done.append("snapshot")
    if module.check_mode:
        return {}
    if schedule.directory and os.stat(schedule.directory).st_dev == os.stat("/").st_dev:
        module.warn(
            f"{schedule.directory} is on the host's root file system, so its snapshots are lost with the host. Mount a "
            "shared one there"
        )
    installation.run(snapshot=moved or params["snapshot_now"], replaces=params["replaces"])
    return {"leader": serves and _is_leader(settings)}


def _is_leader(settings: job.Settings) -> bool:
    """Return whether this host's server leads. One that has just joined may still wait for the key holders."""
    try:
        return bool(settings.api("").request("GET", "sys/leader").get("is_self"))
    except Sealed:
        return False


def forked(module: AnsibleModule, installation: timer.Timer) -> None:
    """Keep an installed job from storing snapshots in the history that its server is about to leave."""
    program = base64.b64decode(json.loads(module.params["_given"])["program"])
    history_id = module.params["history"]
    try:
        if installation.update_program(program) and history_id:
            installation.changes.do(f"history {history_id}", lambda: installation.start_history(history_id))
    except OSError as exc:  # A recovery must not depend on the job's disk.
        installation.changes.do(f"stop {installation.unit}", installation.stop)
        module.warn(
            f"the snapshot job was stopped, because it cannot be given the new history ({exc}). Remove the cause, and "
            "run the playbook snapshot_schedule before this host reboots"
        )


def main() -> None:
    # The action plugin passes secrets as one JSON text. As separate values, Ansible would mask each of them everywhere,
    # even `true`.
    module = HostModule(argument_spec={**SPEC, "_given": {"type": "str", "no_log": True}}, supports_check_mode=True)
    params = module.params
    result = {}
    if not params["_given"]:
        module.fail_json(msg="snapshot_job needs its action plugin: call it as holdfast.raft.snapshot_job")
    installation = timer.Timer(module, params["cluster_name"], params["instance"])
    progress.reset()
    try:
        if params["state"] == "present":
            result = present(module, installation)
        elif params["state"] == "forked":
            forked(module, installation)
        else:
            for warning in installation.remove(params["cluster_urls"], ends_schedule=params["state"] == "ended"):
                module.warn(warning)
    except RaftError as exc:
        module.fail_json(**progress.failure(str(exc), changed=bool(installation.changes.done)))
    except OSError as exc:
        module.fail_json(**progress.failure(explain_host_error(exc), changed=bool(installation.changes.done)))
    changes = installation.changes
    module.exit_json(changed=bool(changes.done), done=changes.done, diff=changes.diff, unit=installation.unit, **result)


if __name__ == "__main__":
    main()
