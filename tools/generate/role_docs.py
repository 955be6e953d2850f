#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-3.0-or-later
"""Generate docs/variables.md, and each role's defaults, arguments, specification and table of variables.

The page comes from plugin_utils/_plan/inventory/variables.py. A role's variables come from the documentation of the
module that it calls.

    python3 -m tools.generate.role_docs [--check]

With --check, write nothing and exit with status 1 if a file is out of date.
"""

from __future__ import annotations

import functools
import importlib
import pathlib
import re
import sys
import typing as t

import yaml

from tools.checkout import collections_path
from tools.generate import role_wiring

ROOT = pathlib.Path(__file__).resolve().parents[2]
HEAD = """# SPDX-License-Identifier: GPL-3.0-or-later
# Written by tools/generate/role_docs.py, from the documentation of the module {role}.
---
"""
SCOPES = {
    "CLUSTER": "",
    "ALL_OR_NONE": "May differ by host, but set it for all or none.",
    "HOST": "May differ by host.",
}
VARIABLES = """<!-- SPDX-License-Identifier: GPL-3.0-or-later -->
<!-- Written by tools/generate/role_docs.py. -->
# Playbook variables

Set these variables in the inventory or with `-e`.
A first cluster needs none of them.

## The ten most common

{common}

## All variables

The tables below group the variables by task: {tasks}.
Another table has their [types and playbooks](#types-and-playbooks).

Unless its row says otherwise, a variable belongs to the whole cluster.
A run [stops if the hosts disagree](operate/several-clusters.md#variables-of-the-whole-cluster).

The playbooks reject a wrong type before they change anything.
They and the roles also reject a misspelt key in one of our dictionaries, and a misspelt name.
A name is misspelt if no template uses it, and it differs from one of ours only by one typing error, by underscores,
or by `node_` or `pki_`.
`status`, `unseal`, `seal`, `snapshot`, `restore`, `rebuild` and `recover_quorum` only warn of a name in the inventory.
Any other unused name that starts with `holdfast_` causes a warning, or stops the run if it is given with `-e`.
For the order in which token sources apply, see
[Tokens and policies](operate/tokens-and-policies.md#where-the-playbooks-find-the-token).

The `holdfast_node_*` and `holdfast_pki_*` variables configure the servers and their certificates.
They are documented with the roles
[holdfast_node](../roles/holdfast_node/README.md) and [holdfast_pki](../roles/holdfast_pki/README.md). A host with
`holdfast_node_non_voter: true` joins as a non-voter, whichever join method it uses.
"""
COMMON = {
    "holdfast_cluster_name": "Name the cluster. Its keys are in `~/.holdfast/NAME` on the controller.",
    "holdfast_release": (
        "Install OpenBao or Vault instead of holdfast. `openbao 2.7.4` is an example: take "
        "[the newest patch release](start/releases.md#choose-a-version)."
    ),
    "holdfast_config": "Declare [mounts, policies, auth methods, roles and users](use/configure.md).",
    "holdfast_seal": "Unseal the servers automatically, for example with `{static: {}}`.",
    "holdfast_snapshot_schedule": "Store [snapshots on a schedule](operate/scheduled-snapshots.md).",
    "holdfast_audit": "Write an [audit log](use/audit.md).",
    "holdfast_node_api_addr": "Set a server's API address, if it is not `https://ANSIBLE_HOST:8200`.",
    "holdfast_node_settings": "Add settings to the server's configuration, such as `{ui: true}` for the web UI.",
    "holdfast_node_log_level": "Set the servers' log level.",
    "holdfast_service": "Manage servers that you installed yourself, by naming their systemd unit.",
}
# The page's sections, each with its variables. The names omit the prefix holdfast_.
TASKS = {
    "Describe the cluster": "cluster_name group service data_dir zone active_zone local_dir proxy",
    "Choose the software": "release release_mirror release_key release_checksum plugins extras",
    "Configure the servers": "audit environment firewall",
    "Declare mounts and policies": (
        "config config_prune config_resend config_resend_only config_show_drift config_drift_ignore "
        "config_show_policies export_file"
    ),
    "Seal and unseal": "seal secret_shares secret_threshold pgp_keys leave_sealed partial rotate_seal_key",
    "Store the keys": "home secrets_dir shares_file shares_command old_keys_dir",
    "Give a token": "token token_file token_command",
    "Manage TLS certificates": "pki ca_cert tls_server_name tls_cert tls_key pki_new_ca rotate",
    "Add and remove servers": (
        "remove wipe auto_join auto_join_scheme auto_join_port leader_tls_servername retry_join"
    ),
    "Restart and upgrade": "restart reboot reboot_timeout before_host after_host finish_upgrade accept_policies",
    "Diagnose": "status_fail status_preview status_hosts certificate_days",
    "Save and test snapshots": "snapshot_file snapshot_dir snapshot_keep snapshot_schedule drill_host drill_from",
    "Restore a cluster": ("restore_from restore_shares_file take_over restore_timeout backup recover_despite_quorum"),
    "Recover single secrets": "items items_overwrite items_to items_before items_max_snapshots",
    "Adopt or migrate a cluster": "accept_differences undo_adoption migrate_from back convert leave_behind",
    "Store the data in PostgreSQL": "storage postgresql_url postgresql_controller_url postgresql_table",
    "Run in AWX": "allow_ephemeral persistent_paths adopt_home",
    "Control a run": "confirm clean override force wait_timeout report_file",
}
TASK = """
### {title}

| Name | Default | Meaning |
|---|---|---|
"""
# The check of released interfaces reads the first table whose first heading is "Variable".
SUMMARY = """
## Types and playbooks

A playbook also reads the variables of those that it includes: {included}.

| Variable | Type | Playbooks |
|---|---|---|
"""
OVERRIDES = """
## Checks that you can override

If a check refuses a run and can be overridden, its error has the name. Remove the cause if you can. Otherwise accept
that one risk for one run, for example with `-e holdfast_override=young_certificates`. Separate several names with
commas. An unknown name is refused, and the run warns of each check that it has overridden.

A playbook also has the checks of the playbooks that it includes. `rekey` has those of `build` while it rotates a seal
key.

| Name | Playbooks | The run may |
|---|---|---|
"""
TAKEN = """
## Role variables that the playbooks set

The playbooks set these role variables themselves, and reject them in the inventory.

| Role variable | Use instead |
|---|---|
"""
# The type and description of role variables that are not module options.
MORE = {
    "holdfast_node": {
        "rollback": ("bool", "Another name for C(holdfast_node_way_back). It wins if both are set."),
        "become": ("bool", "Whether the task on the host needs to become another user."),
    },
    "holdfast_pki": {
        "api_addr": (
            "str",
            "The API address of a host, whose name or address its certificate is for. By default "
            "C(holdfast_node_api_addr).",
        ),
        "subject_alt_names": ("list", "Further names of a host, as C(DNS:host) and C(IP:address)."),
    },
}
# The variables without the role's prefix that it reads. Ansible refuses a role parameter that is not specified.
# A default is `raw`, because it may be empty in any form. The variable that takes it is validated.
SHARED = {
    "holdfast_node": {
        "holdfast_release": (
            "str",
            "The release of OpenBao or Vault to install, if C(holdfast_node_archive) is V(auto).",
        ),
        "holdfast_release_mirror": ("str", "The URL above the directories of the versions, for a download."),
        "holdfast_release_key": ("str", "A file with the PGP key that signs the releases, or its URL."),
        "holdfast_release_checksum": ("str", "The checksum that the release file must have, as C(sha256:CHECKSUM)."),
        "holdfast_home": ("str", "In an AWX job, the directory on the controller that has the cache of releases."),
        "holdfast_extras": ("raw", "The default of C(holdfast_node_extras)."),
        "holdfast_plugins": ("raw", "The default of C(holdfast_node_plugins)."),
        "holdfast_storage": ("raw", "The default of C(holdfast_node_storage)."),
        "holdfast_postgresql_url": ("raw", "The default of C(holdfast_node_postgresql_url)."),
        "holdfast_postgresql_table": ("raw", "The default of C(holdfast_node_postgresql_table)."),
        "holdfast_retry_join": ("raw", "The default of C(holdfast_node_retry_join)."),
        "holdfast_environment": ("raw", "The default of C(holdfast_node_service_environment)."),
        "holdfast_seal": ("raw", "The default of C(holdfast_node_seal)."),
        "holdfast_audit": ("raw", "The default of C(holdfast_node_audit)."),
    },
    "holdfast_pki": {},
}
# The options with `no_log`. A dictionary must not have it, because ansible-core 2.22 would mask each of its values in
# all later output. The validation of a role's arguments quotes no dictionary.
SECRET_TEXTS = ("postgresql_url", "hcl")
# Both roles' descriptions end with this.
TLS_WIRING = (
    "The role C(holdfast_node) does not find the certificates of the role C(holdfast_pki) by itself. Set "
    "C(holdfast_node_tls_cert_src), C(holdfast_node_tls_key_src) and C(holdfast_node_tls_ca_src) to the files "
    "C(HOST.pem), C(HOST.key) and C(ca.pem) in C(holdfast_pki_dir), where C(HOST) is the host's name in the inventory."
)
NAMES = {"holdfast_node": {"node_id": "id"}, "holdfast_pki": {"path": "dir", "clients": "client_names"}}
TASK_FILES = {"holdfast_pki": "tasks/main.yml"}  # The action of holdfast_node reads the variables itself.
# Module options that the role sets itself.
LEFT_OUT = {
    "holdfast_node": ("seen", "backup_id", "tls_ca_content", "tls_cert_content", "tls_key_content"),
    "holdfast_pki": ("servers", "state", "older_than", "renew_expired_ca"),
}


class Dumper(yaml.SafeDumper):
    """A YAML dumper that indents lists, as yamllint requires."""

    def increase_indent(self, flow: bool = False, indentless: bool = False) -> None:
        super().increase_indent(flow, False)


@functools.cache
def documentation(module: str) -> dict[str, t.Any]:
    text = (ROOT / "plugins" / "modules" / f"{module}.py").read_text()
    found = re.search(r'DOCUMENTATION = r"""(.*?)"""', text, re.DOTALL)
    assert found is not None
    return t.cast("dict[str, t.Any]", yaml.safe_load(found[1]))


def _with_variables(role: str, text: str) -> str:
    """Replace the module's options in a description with the role's variables."""

    def variable(found: re.Match[str]) -> str:
        name, equals, value = found[1].partition("=")
        return f"O({role}_{NAMES[role].get(name, name)}{equals}{value})"

    return re.sub(r"O\(([a-z_=]+)\)", variable, text)


def module_options(role: str) -> t.Iterator[tuple[str, str, dict[str, t.Any]]]:
    """Yield the name, the role's variable and the documentation of each option that has a variable."""
    for name, about in documentation(role)["options"].items():
        if name not in LEFT_OUT[role] and not name.startswith("_"):
            yield name, f"{role}_{NAMES[role].get(name, name)}", about


def defaults_file(role: str) -> str:
    values = {}
    for _name, variable, about in module_options(role):
        if "default" in about or "choices" not in about:  # An empty string would be no valid choice.
            values[variable] = role_wiring.default_of(about)
    return role_wiring.fill((ROOT / "roles" / role / "defaults/main.yml").read_text(), values)


def task_file(role: str) -> str:
    values = {name: role_wiring.argument_of(variable, about) for name, variable, about in module_options(role)}
    return role_wiring.fill((ROOT / "roles" / role / TASK_FILES[role]).read_text(), values)


def options(role: str) -> dict[str, dict[str, t.Any]]:
    """Return the module's options under the role's variable names, with the role's defaults."""

    def described(texts: str | list[str]) -> str:
        text = " ".join([texts] if isinstance(texts, str) else texts)
        text = re.sub(r"O\(state=([a-z]+)\)", r"V(\1)", text)
        return _with_variables(role, text)

    lasting = importlib.import_module(
        "ansible_collections.holdfast.raft.plugins.module_utils._host.configuration.lasting"
    )
    defaults = yaml.safe_load(defaults_file(role))
    result = {}
    for name, own, about in module_options(role):
        kind = about["type"] if about["type"] != "json" else "list" if about.get("default") == "[]" else "dict"
        entry = {"type": kind, "description": described(about["description"])}
        if kind == "list" and "elements" not in about:
            entry["elements"] = "dict"
        entry.update({key: about[key] for key in ("elements", "choices") if key in about})
        if name in SECRET_TEXTS:
            entry["no_log"] = True
        # The role's default of a lasting variable is only the module's, written as a template.
        default = about.get("default") if own in lasting.VARIABLES else defaults.get(own)
        if default not in ("", None):
            entry["default"] = default
        result[own] = entry
    for name, (kind, text) in MORE[role].items():
        own = f"{role}_{name}"
        result[own] = {"type": kind, "description": text, **({"elements": "str"} if kind == "list" else {})}
        if own in defaults:
            result[own]["default"] = defaults[own]
    for name, (kind, text) in SHARED[role].items():
        result[name] = {"type": kind, "description": text}
        if name.removeprefix("holdfast_") in SECRET_TEXTS:
            result[name]["no_log"] = True
    return result


def specification(role: str) -> str:
    about = documentation(role)
    paragraphs = [_with_variables(role, text) for text in about["description"] if "P(" not in text]
    main = {
        "short_description": about["short_description"],
        "description": [re.sub(r"\b[OM]\(([^)]*)\)", r"C(\1)", text) for text in (*paragraphs, TLS_WIRING)],
        "author": ["The holdfast developers"],
        "version_added": "0.1.0",
        "options": {name: _without_template_default(entry) for name, entry in options(role).items()},
    }
    return HEAD.format(role=role) + yaml.dump(
        {"argument_specs": {"main": main}}, Dumper=Dumper, sort_keys=False, width=90
    )


def _without_template_default(entry: dict[str, t.Any]) -> dict[str, t.Any]:
    """Drop a templated default of a list or dictionary, which the documentation tools would reject."""
    template = entry["type"] in ("list", "dict") and isinstance(entry.get("default"), str)
    return {key: value for key, value in entry.items() if not (template and key == "default")}


def table(role: str) -> str:
    """Render the table of variables for the role's README."""
    rows = ["| Variable | Default | Meaning |", "|---|---|---|"]
    for name, entry in options(role).items():
        text = re.sub(r"\b[VCO]\(([^)]*)\)", r"`\1`", entry["description"])
        text = re.sub(r"\bM\(([^)]*)\)", r"`\1`", text)
        if name == "holdfast_node_state":
            text = "What the role does; see [States](#states)."
        if "choices" in entry:
            text += f" One of {', '.join(f'`{choice}`' for choice in entry['choices'])}."
        default = entry.get("default", "")
        shown = str(default).lower() if isinstance(default, bool) else str(default)
        cells = [f"`{name}`", f"`{shown}`" if shown else "", text]
        # A Jinja filter would end the cell.
        rows.append("| " + " | ".join(cell.replace("|", r"\|") for cell in cells) + " |")
    return "\n".join(rows) + "\n"


def with_states(readme: str, role: str) -> str:
    """Fill in the section States of a role's README, if it has one."""

    def section(heading: re.Match[str]) -> str:
        items = "".join(f"- {text}\n" for text in documentation(role)["options"]["state"]["description"])
        return heading[1] + re.sub(r"\bV\((\w+)\)", r"`\1`", items)

    return re.sub(r"(## States\n\n)(?:- .*\n)*", section, readme)


def variables() -> str:
    """Render docs/variables.md."""
    sys.path.insert(0, str(collections_path()))
    known = importlib.import_module("ansible_collections.holdfast.raft.plugins.plugin_utils._plan.inventory.variables")
    declarations = importlib.import_module(
        "ansible_collections.holdfast.raft.plugins.plugin_utils._playbooks.declarations"
    )
    playbooks = sorted(declarations.all_playbooks().values(), key=lambda playbook: playbook.name)
    rows = {}
    summary = []
    for name, setting in known.SETTINGS.items():
        choices = f"One of {', '.join(f'`{choice}`' for choice in setting.choices)}." if setting.choices else ""
        meaning = " ".join(filter(None, [setting.about, choices, SCOPES[setting.scope.name]]))
        rows[name] = f"| `{name}` | {setting.default} | {meaning} |"
        readers = ", ".join(playbook.name for playbook in playbooks if name in playbook.own_variables) or "all"
        summary.append(f"| `{name}` | {setting.kind} | {readers} |")
    taken = [
        "| `{}` | {} |".format(name, re.sub(r"holdfast_[a-z_]+", r"`\g<0>`", other))
        for name, other in known.ROLE_ONLY.items()
    ]
    common = "\n".join(f"- `{name}`: {use}" for name, use in COMMON.items())
    inclusions = []
    for playbook in playbooks:
        if parts := ", ".join(part.name for part in playbook.includes):
            inclusions.append(f"`{playbook.name}` ({parts})")
    included = ", ".join(inclusions)
    tasks = ", ".join(f"[{title}](#{title.lower().replace(' ', '-')})" for title in TASKS)
    introduction = VARIABLES.format(common=common, tasks=tasks)
    summary_table = SUMMARY.format(included=included) + "\n".join(sorted(summary))
    lines = [introduction + task_tables(rows), overrides(playbooks), summary_table]
    return "\n".join([*lines, TAKEN + "\n".join(taken), ""])


def task_tables(rows: t.Mapping[str, str]) -> str:
    """Render a table for each task, from the row of each variable. Raise ValueError unless each has one task."""
    grouped = {title: [f"holdfast_{name}" for name in names.split()] for title, names in TASKS.items()}
    listed = [name for names in grouped.values() for name in names]
    misplaced = sorted(name for name in {*rows, *listed} if name not in rows or listed.count(name) != 1)
    if misplaced:
        raise ValueError(f"TASKS in {__name__} must list each variable once, and no others: {', '.join(misplaced)}")
    tables = [TASK.format(title=title) + "\n".join(rows[name] for name in names) for title, names in grouped.items()]
    return "\n".join(tables)


def overrides(playbooks: t.Sequence[t.Any]) -> str:
    """Render the section with the checks that holdfast_override can name."""
    table = importlib.import_module("ansible_collections.holdfast.raft.plugins.module_utils._base.overrides")
    losses = importlib.import_module("ansible_collections.holdfast.raft.plugins.module_utils._host.node.losses")
    rows = []
    for check in table.CHECKS.values():
        names = [playbook.name for playbook in playbooks if check in playbook.overrides]
        if check in losses.CHECKS:
            names.append("the role holdfast_node")
        rows.append(f"| `{check.name}` | {', '.join(names)} | {check.allows} |")
    return OVERRIDES + "\n".join(rows)


def main() -> int:
    stale = []
    page = ROOT / "docs" / "variables.md"
    if not page.exists() or page.read_text() != variables():
        stale.append(str(page.relative_to(ROOT)))
        if "--check" not in sys.argv:
            page.write_text(variables())
    for role in MORE:
        place = ROOT / "roles" / role
        readme = with_states((place / "README.md").read_text(), role)
        wanted = {
            place / "defaults" / "main.yml": defaults_file(role),
            place / "meta" / "argument_specs.yml": specification(role),
            place / "README.md": re.sub(
                r"(?s)\| Variable \|.*?\n(?!\|)", lambda _found, role=role: table(role), readme, count=1
            ),  # type: ignore[misc]
        }
        if role in TASK_FILES:
            wanted[place / TASK_FILES[role]] = task_file(role)
        for path, text in wanted.items():
            if path.read_text() != text:
                stale.append(str(path.relative_to(ROOT)))
                if "--check" not in sys.argv:
                    path.write_text(text)
    if stale:
        print(
            "written: " if "--check" not in sys.argv else "stale, run python -m tools.generate.role_docs: ",
            ", ".join(stale),
        )
    return int(bool(stale) and "--check" in sys.argv)


if __name__ == "__main__":
    sys.exit(main())
