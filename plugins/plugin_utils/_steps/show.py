# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The final step of a playbook, which reads the cluster's state and builds the summary."""

from __future__ import annotations

import dataclasses
import functools
import glob
import os
import shutil

from ansible import constants

from ansible_collections.holdfast.raft.plugins.module_utils._seal.key_sources import is_vault_encrypted
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan import command_line, key_summary, summary
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.plan import Plan, RunModule
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.result import ModuleResult, PlanResult
from ansible_collections.holdfast.raft.plugins.plugin_utils._steps.shrink import leaving

BUILDS = ("build", "grow", "rotate_certificates")
PROVING = ("build", "grow", "rekey", "restore")  # The playbook upgrade runs build.


def show(plan: Plan, run_module: RunModule, earlier: PlanResult) -> ModuleResult:
    """Return the summary (`said`), any errors, and the new content of the shell file (`shell`) if it has to change."""
    info = earlier["info"] if earlier.get("settled") else _read(plan, run_module)
    shell = _shell(plan, earlier) if plan.playbook in BUILDS and not plan.check_mode else ""
    run = _run_facts(plan, info, earlier, bool(shell) or os.path.isfile(plan.paths.environment))
    keys, key_fault = report_keys(plan, run_module, info)
    run = dataclasses.replace(run, keys=keys)
    command = functools.partial(
        command_line.command,
        playbooks=plan.variables.text("playbook_dir"),
        sources=list(map(str, plan.variables.value("ansible_inventory_sources") or ())),
    )
    problems, following = summary.problems(info, run), summary.next_steps(info, run, command)
    said = summary.lines(info, run) + (["next:", *following] if following else [])
    # The YAML result format folds long list items, which would break the commands. A single string is left intact.
    as_yaml = constants.config.get_config_value("result_format", plugin_type="callback", plugin_name="default") == "yaml"
    advice = f". Next: {following[0]}" if following else ""
    return {
        "said": "\n".join(said) if as_yaml else said,
        "fault": f"cluster {plan.name}: {'; '.join(problems)}{advice}" if problems else "",
        "key_fault": key_fault,
        "shell": shell,
        "shell_file": plan.paths.environment,
        **({"ansible_stats": _workflow_stats(info)} if info["initialized"] else {}),
    }


def report_keys(plan: Plan, run_module: RunModule, info: ModuleResult) -> tuple[list[str], str]:
    """Return the lines about keys, and the error for wrong ones. Playbooks that can change the keys prove them."""
    paths = plan.paths
    ca_key = f"{paths.certificates.directory}/ca.key"
    stored = key_summary.StoredKeys(
        shares=paths.keys.place if paths.keys.shares_command or os.path.isfile(paths.keys.shares_file) else "",
        seal_key=plan.seal_key if os.path.isfile(plan.seal_key) else "",
        previous_seal_key=plan.previous_seal_key if os.path.isfile(plan.previous_seal_key) else "",
        unused_seal_key=paths.seal_key if not plan.seal_key and os.path.isfile(paths.seal_key) else "",
        ca_key=ca_key if os.path.isfile(ca_key) else "",
        old_keys=paths.old_keys if glob.glob(f"{glob.escape(paths.old_keys)}/*") else "",
    )
    seal_type = next((node["seal_type"] for node in info["nodes"] if node["initialized"] and node["seal_type"]), "")
    lines = key_summary.backups(stored, seal_type)
    if plan.playbook in BUILDS and not any(node["migrates"] for node in info["nodes"]):
        lines += key_summary.after_migration(plan.disabled_seals, seal_type)
    if plan.playbook not in PROVING or plan.check_mode or not info["initialized"]:
        return lines, ""
    proofs = {"failed": True, "msg": "the cluster has no leader, or its CA is not here"}
    if any(node["is_leader"] for node in info["nodes"]) and paths.certificates.known:
        proofs = run_module(
            "raft_keys_info", tolerate=True, seal_key_file=stored.seal_key or None, previous_seal_key_file=stored.previous_seal_key or None
        )
    verdict, fault = key_summary.verdict(stored, proofs, held_by_others=plan.leave_sealed)
    return [*verdict, *lines], fault


def _read(plan: Plan, run_module: RunModule) -> ModuleResult:
    """Read the cluster's state. Without the CA the servers cannot be verified, so no token is sent."""
    if plan.paths.certificates.known:
        return run_module("raft_info")
    return run_module("raft_info", ca_cert="", validate_certs=False, token="", token_file="", token_command=[])


def _run_facts(plan: Plan, info: ModuleResult, earlier: PlanResult, has_shell: bool) -> summary.Run:
    """Collect the facts about this run for its summary. `has_shell` is true if the shell file exists or will be written."""
    members, api = earlier["members"], earlier["api"]
    named = leaving(info, members.values(), ())
    needed = [path for path in (api["ca_cert"], api["token_file"]) if path]
    outdated = [*earlier.get("waiting", ()), *earlier.get("restarting", ())]
    return summary.Run(
        name=plan.name,
        playbook=command_line.playbook(),
        needed=needed,
        missing=[path for path in needed if not os.path.isfile(path)],
        token_apart=(api["token_file"], api["token_command"]) != (api["shares_file"], api["shares_command"]),
        newborn=not earlier.get("initialized", True),
        check_mode=plan.check_mode,
        unnamed=named.unnamed,
        doubt=named.problem,
        # With holdfast_restart=false, these wait for the rolling_restart playbook.
        waiting=[host for host in outdated if (plan.hostvars[host].get("_holdfast_node_seen") or {}).get("restart")],
        joining=[host for host in members if host not in named.called],
        service=next((plan.service_of(host) for host, member in members.items() if member["url"] in info["not_answering"]), plan.service),
        environment=plan.paths.environment if has_shell else "",
        client="holdfast" if _program(plan) else next(filter(shutil.which, ("holdfast", "bao", "vault")), ""),
        before=earlier["versions"],
        # OpenBao and Vault cannot roll back once the new version has been leader.
        finished=plan.variables.flag("holdfast_finish_upgrade") or bool(plan.release),
    )


def _program(plan: Plan) -> str:
    """Return the path of the holdfast CLI on this machine, or an empty string."""
    path = f"{plan.variables.text('holdfast_node_prefix', '/opt/holdfast')}/current/bin/holdfast"
    return path if os.path.isfile(path) else ""


def _shell(plan: Plan, earlier: PlanResult) -> str:
    """Return the content of the shell file, or an empty string if the file is up to date."""
    api = earlier["api"]
    token_file = "" if is_vault_encrypted(api["token_file"]) else api["token_file"]  # A shell cannot read such a file.
    text = summary.environment(api["url"][0], api["ca_cert"], api["token_command"], token_file, _program(plan))
    try:
        with open(plan.paths.environment, encoding="utf-8") as stream:
            return "" if stream.read() == text else text
    except OSError:
        return text


def _workflow_stats(info: ModuleResult) -> ModuleResult:
    """Return the statistics that AWX passes to the later jobs of a workflow."""
    data = {"holdfast_result_leader": info["leader"], "holdfast_result_members": [member["node_id"] for member in info["members"]]}
    return {"data": data, "per_host": False, "aggregate": True}
