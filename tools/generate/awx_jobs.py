#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-3.0-or-later
"""Generate the wrapper playbooks, surveys and job templates in awx/ from the table JOBS.

    python3 -m tools.generate.awx_jobs [--check]

With --check, write nothing and exit with 1 if a file is out of date.
"""

from __future__ import annotations

import importlib
import json
import pathlib
import re
import sys
import typing as t

import yaml

from tools.checkout import collections_path

AWX = pathlib.Path(__file__).resolve().parents[2] / "awx"
# REUSE-IgnoreStart
HEAD = "# SPDX-License-Identifier: GPL-3.0-or-later\n# Written by tools/generate/awx_jobs.py.\n---\n"
# REUSE-IgnoreEnd


class Question(t.NamedTuple):
    """A survey question. An integer question has `bounds`. A multiple-choice question has `choices`."""

    variable: str
    name: str
    about: str = ""
    required: bool = False
    bounds: tuple[int, int] | None = None
    choices: tuple[str, ...] = ()
    secret: bool = False

    def spec(self) -> dict[str, t.Any]:
        """Return the question in the format of AWX's API.

        It has no default, because even an empty one would override the inventory.
        """
        kind = "integer" if self.bounds else "multiplechoice" if self.choices else "password" if self.secret else "text"
        # Errors name the variable, so the survey shows it too.
        description = self.about if self.name == self.variable else f"{self.variable}. {self.about}".strip()
        least, most = self.bounds or (int(self.required and not self.choices), 1024)
        return {
            "question_name": self.name,
            "question_description": description,
            "required": self.required,
            "type": kind,
            "variable": self.variable,
            "min": least,
            "max": most,
            "choices": "\n".join(self.choices),
            "new_question": True,
        }


class Job(t.NamedTuple):
    """A job template. `playbook` is set if its name differs from the job's. `check` runs it in check mode.

    `file` names the job's playbook in awx/, if the name of the collection's playbook is taken there.

    The survey asks for each of LAUNCH_VARIABLES that the playbook declares, and for those in `inherited`, which it gets
    from a playbook that it includes. `questions` come first. They give a variable its own wording, or add another one.
    """

    about: str
    questions: tuple[Question, ...] = ()
    timeout: int = 1800
    playbook: str = ""
    check: bool = False
    file: str = ""
    inherited: tuple[str, ...] = ()


WAIT = Question(
    "holdfast_wait_timeout", "Wait timeout", "Seconds; empty: as in the inventory, or 120.", bounds=(10, 1200)
)
OVERRIDE = Question("holdfast_override", "Checks to override", "The names from an error, separated by commas.")
MAX_NUMBER = 86400
FORCE = Question(
    "holdfast_force", "Override all checks", "Prefer the question above, which is safer.", choices=("false", "true")
)
FILE = "On a path that is mounted into the execution environment"
NEW = (
    Question(
        "holdfast_secret_shares",
        "Unseal keys",
        "Number to generate for a new cluster; empty: as in the inventory, or 5.",
        bounds=(1, 255),
    ),
    Question(
        "holdfast_secret_threshold",
        "Threshold",
        "Number of keys required to unseal; empty: as in the inventory, or 3.",
        bounds=(1, 255),
    ),
    Question("holdfast_confirm", "Name of the cluster", "Only needed to switch to another zone, or to remove a mount."),
    Question(
        "holdfast_pki_new_ca", "Replace a lost CA", "All clients must get the new one.", choices=("false", "true")
    ),
    WAIT,
)
NEW_KEYS = tuple(
    question._replace(about="Empty: as in the inventory, or as the cluster has it now.") for question in NEW[:2]
)
SAVED = Question("holdfast_snapshot_file", "File", f"{FILE}; empty: a new file in holdfast_snapshot_dir.")
KEPT = Question(
    "holdfast_snapshot_keep",
    "Snapshots to keep",
    "The newest ones in holdfast_snapshot_dir; 0: all of them.",
    bounds=(0, 10000),
)
RECOVERY = (
    Question("holdfast_remove", "Lost hosts", "The hosts that cannot be reached, separated by commas."),
    Question(
        "holdfast_recover_despite_quorum",
        "Recover although a quorum has data",
        "Use this only if the servers elect no leader because all their addresses have changed.",
        choices=("false", "true"),
    ),
    Question("holdfast_confirm", "Name of the cluster", "Enter it to confirm the recovery. The plan does not need it."),
    WAIT,
)
LEFT_BEHIND = Question(
    "holdfast_leave_behind", "What may be left behind", "The names from the report, separated by commas."
)
MIGRATION = (
    Question("holdfast_migrate_from", "Old cluster", "Its inventory group.", required=True),
    LEFT_BEHIND,
    Question(
        "holdfast_back", "Go back to the old cluster", "The writes since the move are lost.", choices=("false", "true")
    ),
    Question("holdfast_confirm", "Name of the old cluster", "Enter it to confirm the move. The plan does not need it."),
    WAIT,
)
ADOPTION = (
    Question("holdfast_export_file", "New inventory", f"{FILE}; only with the old inventory."),
    Question("holdfast_accept_differences", "Settings that may change", "The names from the check, with commas."),
    Question("holdfast_undo_adoption", "Give the servers back", choices=("false", "true")),
    Question("holdfast_confirm", "Name of the cluster", "Enter it to confirm that the servers restart."),
    WAIT,
)
CONFIGURATION = (
    Question(
        "holdfast_config_resend",
        "Send write-only values again",
        "Also unchanged ones. This resets passwords that users have changed.",
        choices=("false", "true"),
    ),
    Question("holdfast_config_resend_only", "Entries to send again", "Their paths, with commas."),
    Question("holdfast_confirm", "Name of the cluster", "Only needed to remove a mount and its data."),
)
ITEMS = (
    Question(
        "holdfast_items",
        "Items",
        "With commas, such as secret/app, secret/team/, sys/policies/acl/deploy.",
        required=True,
    ),
    Question(
        "holdfast_items_before",
        "Before",
        "A time such as 2026-03-01T14:30Z; empty: the newest snapshot that has the item.",
    ),
    Question("holdfast_items_overwrite", "Replace items that differ", choices=("false", "true")),
    Question("holdfast_items_to", "Copy to", "Another path; empty: the items' own paths."),
    Question("holdfast_snapshot_file", "File", f"{FILE}; empty: the stored snapshots."),
    Question("holdfast_restore_shares_file", "Earlier keys", "The key file for snapshots from before a rekey."),
)
SANDBOX = ("holdfast_drill_host", "holdfast_restore_timeout")
JOBS = {
    "build": Job("Build the cluster of the inventory, or bring it to the state that the inventory describes.", NEW),
    "plan": Job("Show what a build would change, without changing it.", NEW, playbook="build", check=True),
    "configure": Job(
        "Apply the mounts, policies, roles and users of holdfast_config.",
        CONFIGURATION,
        timeout=600,
        file="apply_config",
    ),
    "unseal": Job("Unseal the servers that a reboot has left sealed.", (WAIT,), timeout=1500),
    "grow": Job("Let the new hosts of the inventory join.", (WAIT,)),
    "shrink": Job(
        "Remove servers, including the leader if necessary, one safe step at a time.",
        (
            Question(
                "holdfast_remove",
                "Servers to remove",
                "Host names, separated by commas; empty: holdfast_remove in the inventory, or its retired hosts and "
                "the dead members that it lacks.",
            ),
            Question(
                "holdfast_wipe", "Stop and wipe them", "Empty: as in the inventory, or true.", choices=("true", "false")
            ),
            OVERRIDE,
            FORCE,
            WAIT,
            Question(
                "holdfast_confirm",
                "Name of the cluster, to leave a single server",
                "Only needed when one of three or more members would be left.",
            ),
        ),
    ),
    "rolling restart": Job(
        "Restart all servers, or reboot their hosts, one by one and the leader last.",
        (Question("holdfast_reboot", "Reboot the hosts", choices=("false", "true")), WAIT),
        timeout=7200,
    ),
    "upgrade": Job(
        "Save a snapshot, and bring all servers to the version of the collection, one by one.",
        (
            SAVED,
            Question(
                "holdfast_finish_upgrade",
                "Finish the upgrade",
                "A rollback is impossible afterwards.",
                choices=("false", "true"),
            ),
            Question(
                "holdfast_accept_policies", "Policies to accept", "Those that an earlier run has named, with commas."
            ),
            WAIT,
        ),
        timeout=3600,
    ),
    "snapshot": Job("Save a snapshot.", (SAVED, KEPT)),
    "snapshot schedule": Job(
        "Install the timers of holdfast_snapshot_schedule, and replace their tokens if necessary."
    ),
    "drill": Job(
        "Restore the newest snapshot in a sandbox, read every secret, and rehearse a pending upgrade.", timeout=3600
    ),
    "recover secrets": Job(
        "Copy deleted secrets, KV mounts or policies from a snapshot into the running cluster.",
        ITEMS,
        timeout=7200,
        inherited=SANDBOX,
    ),
    "compare secrets": Job(
        "Show what recover secrets would copy, without changing anything.",
        ITEMS,
        timeout=7200,
        playbook="recover_secrets",
        inherited=SANDBOX,
        check=True,
    ),
    "restore": Job(
        "Replace the cluster's data with that of a snapshot.",
        (
            Question(
                "holdfast_snapshot_file",
                "File",
                f"{FILE}; empty in a workflow: the snapshot that an earlier job saved.",
            ),
            Question(
                "holdfast_restore_from",
                "Stored snapshot",
                "Instead of a file: the name of a scheduled snapshot, a cluster ID for that cluster's newest one, "
                "latest, or a time such as 2026-03-01T02:40Z.",
            ),
            Question(
                "holdfast_restore_shares_file",
                "Keys of the snapshot's cluster",
                "The key file that was valid for the snapshot, if it differs from this cluster's.",
            ),
            Question(
                "holdfast_take_over",
                "Take the place of the snapshot's cluster",
                "Only for a snapshot of another cluster of OpenBao or Vault, which must be gone: its leases are "
                "revoked.",
                choices=("false", "true"),
            ),
            Question("holdfast_convert", "Convert another product's snapshot", choices=("false", "true")),
            LEFT_BEHIND,
            Question(
                "holdfast_confirm",
                "Name of the cluster",
                "Enter it to confirm that its data will be replaced.",
                required=True,
            ),
        ),
        timeout=3600,
    ),
    "rebuild": Job(
        "Rebuild a lost cluster on empty hosts, from its saved keys and a snapshot.",
        (
            Question("holdfast_snapshot_file", "File", f"{FILE}; empty: the newest stored snapshot."),
            Question(
                "holdfast_restore_from", "Stored snapshot", "Instead of a file: its name, a time or a cluster ID."
            ),
            Question("holdfast_take_over", "The old OpenBao or Vault is gone", choices=("false", "true")),
            Question("holdfast_confirm", "Name of the cluster", "Enter it to confirm the rebuild.", required=True),
            WAIT,
        ),
        timeout=7200,
        inherited=("holdfast_convert", "holdfast_leave_behind", "holdfast_restore_timeout"),
    ),
    "recover quorum": Job("Recover from quorum loss with the data of one surviving server.", RECOVERY, timeout=3600),
    "recovery plan": Job(
        "Show the survivors of a quorum loss, without changing anything.",
        RECOVERY,
        playbook="recover_quorum",
        check=True,
    ),
    "migrate": Job(
        "Move another cluster's data into this empty one, and stop the other cluster.", MIGRATION, timeout=7200
    ),
    "migration plan": Job(
        "Show what a migration would move, without changing anything.", MIGRATION, playbook="migrate", check=True
    ),
    "adopt": Job(
        "Write the inventory of servers that another tool has installed, take them over, or give them back.",
        ADOPTION,
        timeout=3600,
    ),
    "adoption plan": Job(
        "Show the settings that an adoption would change, without changing anything.",
        ADOPTION,
        playbook="adopt",
        check=True,
    ),
    "seal": Job(
        "Seal all servers at once, after a break-in. Nobody can read their data until they are unsealed.", timeout=600
    ),
    "rekey": Job("Replace the unseal keys and the data key, for example after a key holder has left.", NEW_KEYS),
    "renew certificates": Job("Renew the certificates that expire soon, and change nothing else."),
    "rotate certificates": Job(
        "Replace all TLS keys and certificates, or take one step of replacing their CA. Also applies pending changes "
        "to the servers.",
        (
            Question(
                "holdfast_rotate",
                "What to rotate",
                "Replacing the CA takes three runs. Give ca.pem to all clients after ca_begin.",
                choices=("certificates", "ca_begin", "ca_switch", "ca_finish"),
            ),
            OVERRIDE._replace(about=f"{OVERRIDE.about} After a leak: young_certificates."),
            FORCE,
            WAIT,
        ),
        inherited=("holdfast_restart", "holdfast_leave_sealed"),
    ),
    "policies": Job("Write an ACL policy for each kind of job, so that jobs need no root token.", timeout=600),
    "export config": Job(
        "Write the cluster's mounts, policies, roles and groups to a file, as holdfast_config.",
        (Question("holdfast_export_file", "File", f"{FILE}; empty: as in the inventory."),),
        timeout=600,
    ),
    "decommission": Job(
        "Save a last snapshot with its keys, and remove the cluster permanently.",
        (SAVED, Question("holdfast_confirm", "Name of the cluster", "Enter it to confirm its removal.", required=True)),
    ),
    "status": Job("Show the cluster.", timeout=600),
}
# The start of a playbook's title, if its name is not a verb.
VERBS = {
    "status": "show",
    "recover_quorum": "recover",
    "renew_certificates": "renew the certificates of",
    "rotate_certificates": "rotate the certificates of",
    "policies": "write the policies of",
    "export_config": "export the configuration of",
}


def from_collection(module: str) -> t.Any:
    """Import a module of the collection's plugin_utils."""
    if str(collections_path()) not in sys.path:
        sys.path.insert(0, str(collections_path()))
    return importlib.import_module(f"ansible_collections.holdfast.raft.plugins.plugin_utils.{module}")


def playbook_of(job_name: str) -> t.Any:
    """Return the declaration of the playbook that a job runs."""
    name = (JOBS[job_name].playbook or job_name).replace(" ", "_")
    return from_collection("_playbooks.declarations").find_playbook(name)


def questions_of(job_name: str) -> list[Question]:
    """Return the questions of a job's survey."""
    job = JOBS[job_name]
    playbook = playbook_of(job_name)
    variables = from_collection("_plan.inventory.variables")
    declared = {*playbook.own_variables, *job.inherited}
    if playbook.home.name != "ANY":  # The others are for emergencies, and start without a survey.
        declared.update(variables.COMMON_VARIABLES)
    questions = {question.variable: question for question in job.questions}
    for name in variables.LAUNCH_VARIABLES:
        if name in declared and name not in questions:
            questions[name] = question_for(name, variables.SETTINGS[name])
    return list(questions.values())


def question_for(name: str, setting: t.Any) -> Question:
    """Return an optional question for a variable, with its description from the reference."""
    for question in (OVERRIDE, WAIT):
        if question.variable == name:
            return question
    about = re.sub(r"\[(.+?)\]\(.+?\)", r"\1", setting.about).replace("`", "")
    if setting.kind == "int":
        return Question(name, name, about, bounds=(setting.least, MAX_NUMBER))
    if setting.kind == "list":
        return Question(name, name, f"{about} Separate them with commas.")
    return Question(name, name, about, choices=("false", "true") if setting.kind == "bool" else setting.choices)


def workflow_questions(workflow: t.Mapping[str, t.Any]) -> list[Question]:
    """Return the questions of a workflow's jobs, because AWX does not show their own surveys.

    The confirmation is required, so that nobody approves a run that would then be refused. The jobs would share a
    snapshot's file, so that is not asked.
    """
    questions: dict[str, Question] = {}
    for step in workflow["workflow_nodes"]:
        if step["unified_job_template"]["type"] == "job_template":
            for question in questions_of(step["unified_job_template"]["name"].removeprefix("holdfast - ")):
                questions.setdefault(question.variable, question)
    for question in (SAVED, KEPT):
        questions.pop(question.variable, None)
    if confirmation := questions.get("holdfast_confirm"):
        questions["holdfast_confirm"] = confirmation._replace(about="Enter it to confirm the run.", required=True)
    return list(questions.values())


def survey_file(name: str, questions: t.Sequence[Question]) -> dict[str, str]:
    """Return the name and the content of a survey's file."""
    spec = [question.spec() for question in questions]
    survey = {"name": f"holdfast {name.replace('_', ' ')}", "description": "", "spec": spec}
    return {f"surveys/{name}.json": json.dumps(survey, indent=2) + "\n"}


def node(name: str, follows: str = "", job: str = "", approval: str = "") -> dict[str, t.Any]:
    """Return a workflow node for a job or an approval. `follows` is the node that runs after it succeeds."""
    step = (
        {"name": approval, "type": "workflow_approval", "timeout": 86400}
        if approval
        else {"name": f"holdfast - {job}", "type": "job_template"}
    )
    related = {"related": {"success_nodes": [{"identifier": follows}]}} if follows else {}
    return {"identifier": name, "unified_job_template": step, **related}


def survey_lookup(playbook: str) -> str:
    """Return the template that reads a playbook's survey from its file."""
    return f"{{{{ lookup('ansible.builtin.file', 'surveys/{playbook}.json') | from_json }}}}"


WORKFLOWS = [
    {
        "name": "holdfast - upgrade with approval",
        "description": (
            "Save a snapshot, rehearse the upgrade in a drill, wait for approval, upgrade all servers, and show the "
            "status."
        ),
        "survey_enabled": True,
        "survey_spec": survey_lookup("upgrade_workflow"),
        "workflow_nodes": [
            node("snapshot", "drill", job="snapshot"),
            node("drill", "approval", job="drill"),
            node("approval", "upgrade", approval="Upgrade the cluster?"),
            node("upgrade", "status", job="upgrade"),
            node("status", job="status"),
        ],
    },
    {
        "name": "holdfast - recover quorum with approval",
        "description": "Show the survivors of a quorum loss, wait for approval, and recover the cluster.",
        "survey_enabled": True,
        "survey_spec": survey_lookup("recover_quorum_workflow"),
        "workflow_nodes": [
            node("survivors", "decision", job="recovery plan"),
            node("decision", "recovery", approval="Recover the cluster from this survivor?"),
            node("recovery", job="recover quorum"),
        ],
    },
    {
        "name": "holdfast - migrate with approval",
        "description": "Show what moves and what stays behind, wait for approval, and migrate.",
        "survey_enabled": True,
        "survey_spec": survey_lookup("migrate_workflow"),
        "workflow_nodes": [
            node("report", "consent", job="migration plan"),
            node("consent", "migration", approval="Stop the old cluster and move its data?"),
            node("migration", job="migrate"),
        ],
    },
]
SCHEDULES = [
    {
        "name": "holdfast - a snapshot every night",
        "unified_job_template": "holdfast - snapshot",
        "extra_data": {"holdfast_snapshot_keep": 30},
        "rrule": "DTSTART;TZID=UTC:20260101T020000 RRULE:FREQ=DAILY;INTERVAL=1",
    },
    {
        "name": "holdfast - a drill every night",
        "unified_job_template": "holdfast - drill",
        "rrule": "DTSTART;TZID=UTC:20260101T030000 RRULE:FREQ=DAILY;INTERVAL=1",
    },
    {
        "name": "holdfast - renew certificates every week",
        "unified_job_template": "holdfast - renew certificates",
        "rrule": "DTSTART;TZID=UTC:20260105T050000 RRULE:FREQ=WEEKLY;INTERVAL=1;BYDAY=MO",
    },
    {
        "name": "holdfast - status every hour",
        "unified_job_template": "holdfast - status",
        "rrule": "DTSTART;TZID=UTC:20260101T003000 RRULE:FREQ=HOURLY;INTERVAL=1",
    },
    {
        "name": "holdfast - status every week",
        "unified_job_template": "holdfast - status",
        "rrule": "DTSTART;TZID=UTC:20260105T060000 RRULE:FREQ=WEEKLY;INTERVAL=1;BYDAY=MO",
    },
]


def files() -> dict[str, str]:
    """Return the content of each file by its name in awx/."""
    made, templates = {}, []
    for name, job in JOBS.items():
        declaration = playbook_of(name)
        playbook = declaration.name
        questions = questions_of(name)
        verb = VERBS.get(playbook, playbook)
        title = f"{verb.replace('_', ' ').capitalize()} the cluster"
        made[f"{job.file or playbook}.yml"] = (
            f"{HEAD}- name: {title}\n  ansible.builtin.import_playbook: holdfast.raft.{playbook}\n"
        )
        if questions:
            made.update(survey_file(playbook, questions))
        templates.append(
            {
                "name": f"holdfast - {name}",
                "description": job.about,
                "playbook": f"{job.file or playbook}.yml",
                "project": "holdfast",
                "inventory": "holdfast",
                "job_type": "check" if job.check else "run",
                "credentials": ["holdfast hosts", "holdfast cluster"],
                "become_enabled": False,
                "diff_mode": True,
                "verbosity": 0,
                "allow_simultaneous": False,
                "job_slice_count": 1,
                "ask_limit_on_launch": not declaration.needs_all_hosts,
                "timeout": job.timeout,
                "survey_enabled": bool(questions),
                "survey_spec": survey_lookup(playbook) if questions else {},
            }
        )
    for workflow in WORKFLOWS:
        (survey_name,) = re.findall(r"surveys/(\w+)", str(workflow["survey_spec"]))
        made.update(survey_file(survey_name, workflow_questions(workflow)))
    about = (
        "# In the form of infra.aap_configuration (controller_templates); the keys are options of "
        "awx.awx.job_template.\n"
        "# A job is never sliced, since it reads the whole cluster.\n"
        "# AWX keeps apart only the jobs of one template "
        "(allow_simultaneous).\n"
    )
    text = yaml.dump({"controller_templates": templates}, Dumper=Dumper, sort_keys=False, width=90)
    made["job_templates.yml"] = HEAD + about + text
    further = {"controller_workflows": WORKFLOWS, "controller_schedules": SCHEDULES}
    made["workflows.yml"] = HEAD + yaml.dump(further, Dumper=Dumper, sort_keys=False, width=90)
    return made


class Dumper(yaml.SafeDumper):
    """With lists indented, as yamllint wants them."""

    def increase_indent(self, flow: bool = False, indentless: bool = False) -> None:
        super().increase_indent(flow, False)


def main() -> int:
    stale = [name for name, text in files().items() if not (AWX / name).exists() or (AWX / name).read_text() != text]
    if "--check" in sys.argv:
        if stale:
            print("stale, run python -m tools.generate.awx_jobs:", ", ".join(stale))
        return int(bool(stale))
    for name in stale:
        (AWX / name).write_text(files()[name])
    return 0


if __name__ == "__main__":
    sys.exit(main())
