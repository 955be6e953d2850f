# SPDX-License-Identifier: GPL-3.0-or-later
"""The collection's interface: plugins, roles, playbooks with their variables, and the AWX setup."""

from __future__ import annotations

import importlib
import json
import os
import re
import runpy
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import yaml

from facts import Caught, Facts, catch, table

OPTION_KEYS = ("type", "elements", "choices", "default", "required", "aliases")  # of an option
CONSTRAINTS = ("mutually_exclusive", "required_together", "required_one_of", "required_if", "required_by")
PRIVATE = "Private."
INTERNAL = "Internal."
KINDS = ("module", "filter", "lookup", "inventory", "callback")


def plugins(root: Path, facts: Facts) -> None:
    """Collect the plugins from ansible-doc, and the options of modules from their code."""
    environment = {**os.environ, "ANSIBLE_COLLECTIONS_PATH": str(root / "build"), "ANSIBLE_HOME": tempfile.gettempdir()}
    command = [Path(sys.executable).with_name("ansible-doc"), "--metadata-dump", "holdfast.raft"]
    documentation = json.loads(subprocess.run(command, env=environment, capture_output=True, check=True).stdout)["all"]
    for kind in KINDS:
        for name, about in documentation[kind].items():
            facts.options[f"{kind} {name}"] = _options(about["doc"].get("options") or {})
            facts.names[f"{kind} {name}, what it returns"] = sorted(public_results(about.get("return") or {}))
    for name, about in documentation["role"].items():
        for entry, spec in about["entry_points"].items():
            facts.options[f"role {name}, {entry}"] = _options(spec["options"])
    sys.path.insert(0, str(root / "build"))
    importlib.import_module("ansible.module_utils.basic").AnsibleModule.__init__ = catch
    for path in sorted((root / "plugins" / "modules").glob("[!_]*.py")):
        title = f"module holdfast.raft.{path.stem}"
        try:
            runpy.run_module(f"ansible_collections.holdfast.raft.plugins.modules.{path.stem}", run_name="__main__")
            continue  # an action does the work, and the file is its documentation
        except Caught as caught:
            positional, named = caught.args
            spec = named.get("argument_spec") or positional[1]
        facts.options[title] = _options(spec)
        facts.constraints[title] = [
            [rule, *_words(group)] for rule in CONSTRAINTS for group in _groups(named.get(rule) or ())
        ]
        facts.variables.update(name for item in spec.values() for name in (*item.get("fallback", ()), (), ())[1])
    for kind in KINDS:
        for name, about in documentation[kind].items():
            remove_private(facts, f"{kind} {name}", about["doc"])


def remove_private(facts: Facts, title: str, documentation: dict[str, Any]) -> None:
    """Remove a plugin that is internal, private or deprecated, or else its options that are private."""
    summary = documentation["short_description"]
    if INTERNAL in summary or PRIVATE in summary or "deprecated" in documentation:
        del facts.options[title], facts.names[f"{title}, what it returns"]
        facts.constraints.pop(title, None)
    else:
        facts.options[title] = _public_options(facts.options[title], documentation.get("options") or {})


def _public_options(options: dict[str, Any], documented: dict[str, Any]) -> dict[str, Any]:
    public = {}
    for name, about in options.items():
        entry = documented.get(name, {})
        # A new required option breaks released calls, so the check must see it.
        if _is_private(entry) and not about.get("required"):
            continue
        public[name] = dict(about)
        if "options" in about:
            public[name]["options"] = _public_options(about["options"], entry.get("suboptions") or {})
    return public


def _is_private(entry: dict[str, Any]) -> bool:
    return "".join(entry.get("description") or "").startswith(PRIVATE)


def _options(spec: dict[str, Any]) -> dict[str, Any]:
    options = {}
    for name, about in spec.items():
        options[name] = {key: about[key] for key in OPTION_KEYS if about.get(key) not in (None, [], False)}
        if about.get("default") is False:
            options[name]["default"] = False
        if inner := about.get("suboptions") or (
            about.get("options") if isinstance(about.get("options"), dict) else None
        ):
            options[name]["options"] = _options(inner)
    return options


def public_results(about: dict[str, Any], before: str = "") -> Iterator[str]:
    """Yield the name and type of each documented result that is not marked as private."""
    for name, value in about.items():
        if _is_private(value):
            continue
        yield f"{before}{name} ({value.get('type', 'any')})"
        yield from public_results(value.get("contains") or {}, f"{before}{name}.")


def _groups(rule: Any) -> Any:
    return [[name, *others] for name, others in rule.items()] if isinstance(rule, dict) else rule


def _words(group: Any) -> list[str]:
    return [word for item in group for word in (_words(item) if isinstance(item, list | tuple) else [str(item)])]


def playbooks(root: Path, facts: Facts) -> None:
    """Collect the playbooks, the variables in docs/variables.md, and the environment variables."""
    all_playbooks = facts.names["playbooks"] = sorted(path.stem for path in (root / "playbooks").glob("*.yml"))
    facts.names["policies that the playbooks write"] = sorted(
        path.stem for path in (root / "playbooks/files/policies").glob("*.hcl")
    )
    variables = facts.options["variables of playbooks"] = {}
    page = root / "docs/variables.md"
    task_tables = page.read_text().partition("\n| Variable |")[0]
    described = re.findall(r"(?m)^\| `(holdfast_\w+)` \| (.*?) \| (.*) \|$", task_tables)
    descriptions = {name: (default, meaning) for name, default, meaning in described}
    for name, kind, where in table(page, "Variable")[1:]:
        default, meaning = descriptions[name]
        choices = re.findall("`([^`]+)`", meaning.partition("One of ")[2])
        variables[name] = {
            key: value for key, value in (("type", kind), ("default", default), ("choices", choices)) if value
        }
        facts.names[f"playbooks that take {name}"] = all_playbooks if where == "all" else where.split(", ")
    text = "".join(
        path.read_text() for folder in ("playbooks", "inventories", "awx") for path in (root / folder).rglob("*.yml")
    )
    facts.variables.update(re.findall(r"ansible\.builtin\.env', '(\w+)'", text))
    code = "".join(path.read_text() for path in (root / "plugins").rglob("*.py"))
    facts.variables.update(name for name in ("HOLDFAST_FORK",) if name in code)


def local_cluster(root: Path, facts: Facts) -> None:
    """Collect what holdfast_local_dir implies. It is not stored, so a change would lose existing clusters."""
    if not (root / "plugins" / "lookup" / "local_defaults.py").exists():
        return
    with tempfile.TemporaryDirectory() as folder:
        output = Path(folder) / "defaults.json"
        written = {"content": "{{ lookup('holdfast.raft.local_defaults') | to_json }}", "dest": str(output)}
        variables = {"holdfast_local_dir": "/nowhere/cluster", "ansible_python_interpreter": sys.executable}
        environment = {**os.environ, "ANSIBLE_COLLECTIONS_PATH": str(root / "build"), "ANSIBLE_HOME": folder}
        command = [
            Path(sys.executable).with_name("ansible"),
            "n1",
            "-i",
            "n1,",
            "-c",
            "local",
            "-e",
            json.dumps(variables),
        ]
        command += ["-m", "ansible.builtin.copy", "-a", json.dumps(written)]
        subprocess.run(command, env=environment, stdin=subprocess.DEVNULL, capture_output=True, check=True)
        defaults = json.loads(output.read_text())
    title = "holdfast_local_dir /nowhere/cluster, for the host n1"
    facts.names[title] = sorted(f"{name} {value}" for name, value in defaults.items() if name != "holdfast_node_python")


def awx(root: Path, facts: Facts) -> None:
    """Collect the job templates, surveys and credentials."""
    facts.names["AWX: playbooks"] = sorted(path.name for path in (root / "awx").glob("*.yml"))
    text = "".join(path.read_text() for path in (root / "awx").rglob("*.yml"))
    facts.names["AWX: variables of its setup"] = sorted(set(re.findall(r"\bholdfast_awx_\w+", text)))
    templates = yaml.safe_load((root / "awx" / "job_templates.yml").read_text())["controller_templates"]
    facts.names["AWX: job templates"] = [f"{template['name']} ({template['playbook']})" for template in templates]
    kinds = yaml.safe_load((root / "awx" / "credential_types.yml").read_text())["controller_credential_types"]
    facts.names["AWX: fields of credentials"] = [
        f"{kind['name']}: {field['id']}" for kind in kinds for field in kind["inputs"]["fields"]
    ]
    for path in sorted((root / "awx" / "surveys").glob("*.json")):
        survey = facts.options[f"AWX: survey {path.stem}"] = {}
        for item in json.loads(path.read_text())["spec"]:
            survey[item["variable"]] = {
                key: item[key] for key in ("type", "default") if item.get(key) not in (None, "")
            }
            survey[item["variable"]] |= {"choices": item["choices"].split("\n")} if item.get("choices") else {}
