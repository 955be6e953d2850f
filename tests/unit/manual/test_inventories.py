# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks that both ways to remove a server work with each inventory that the manual shows, or that adopt writes."""

from __future__ import annotations

import json
import pathlib
import re
import shutil
import typing as t

import pytest
import yaml
from ansible.inventory.manager import InventoryManager
from ansible.parsing.dataloader import DataLoader
from ansible.vars.manager import VariableManager
from framework import ROOT

from ansible_collections.holdfast.raft.plugins.plugin_utils._features.adopt import adopted
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.run_inputs import RETIRED, RunInputs
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import run_inputs

CLUSTER_GROUPS = ("holdfast", "openbao", "vault", "old", "production", "staging")
# A server that leaves needs no zone, and these variables of Ansible describe the groups.
UNNEEDED = ("holdfast_zone", "holdfast_active_zone", "groups", "group_names", "omit")


def documented_inventories() -> dict[str, str]:
    """Return the text of each inventory that needs no other file, keyed by its place."""
    texts = {}
    for page in [ROOT / "README.md", *ROOT.glob("docs/**/*.md"), *ROOT.glob("awx/*.md")]:
        for number, block in enumerate(re.findall(r"(?ms)^```yaml\n(.*?)^```", page.read_text()), 1):
            if re.search(r"(?m)^\w+:.*\n(?: .*\n)*?  (hosts|children):", block):
                texts[f"{page.relative_to(ROOT)}:{number}"] = block
    for path in [*ROOT.glob("inventories/*.yml"), ROOT / "awx/inventory.example.yml"]:
        texts[str(path.relative_to(ROOT))] = path.read_text()
    del texts["inventories/local-shrink.yml"]  # It is the result of the procedure.
    return texts


INVENTORIES = documented_inventories()


def walk(groups: dict[str, t.Any]) -> t.Iterator[tuple[str, dict[str, t.Any]]]:
    """Yield the name and the definition of each group, at any depth."""
    for name, group in groups.items():
        if group:
            yield name, group
            yield from walk(group.get("children", {}))


def retire(path: pathlib.Path, host: str, cluster_name: str) -> None:
    """Move a host's line to holdfast_retired, or to its child group for this cluster."""
    inventory = yaml.safe_load(path.read_text())
    groups = dict(walk(inventory))
    (source,) = (group for group in groups.values() if host in group.get("hosts", ()))
    target = groups.get(RETIRED) or inventory.setdefault(RETIRED, {})
    for child in target.get("children", {}).values():
        if child["vars"]["holdfast_cluster_name"] == cluster_name:
            target = child
    target.setdefault("hosts", {})[host] = source["hosts"].pop(host)
    path.write_text(yaml.safe_dump(inventory))


class Inventory:
    """The groups and the hosts' variables that Ansible reads from a directory."""

    def __init__(self, directory: pathlib.Path) -> None:
        loader = DataLoader()
        inventory = InventoryManager(loader, sources=[str(directory)])
        manager = VariableManager(loader, inventory)
        self.groups = json.loads(json.dumps(inventory.get_groups_dict()))  # Ansible's strings have no YAML form.
        self.hosts = {}
        for name, host in inventory.hosts.items():
            variables = manager.get_vars(host=host, include_hostvars=False)
            self.hosts[name] = {key: value for key, value in variables.items() if key not in UNNEEDED}

    def shrink(self, group: str, **extra_variables: str) -> RunInputs:
        """Return the plan of shrink for a group."""
        name = self.hosts[self.groups[group][0]].get("holdfast_cluster_name", "holdfast")
        extra_variables.update(holdfast_group=group, holdfast_cluster_name=name)
        return run_inputs("shrink", hosts=self.hosts, groups=self.groups, **extra_variables)


def check_removals(directory: pathlib.Path, files: dict[str, str] | None = None) -> None:
    """Remove the last host of each cluster in both ways. `files` names the file of each group, if there are several."""
    before = Inventory(directory)
    leavers = {group: before.groups[group][-1] for group in CLUSTER_GROUPS if before.groups.get(group)}
    assert leavers
    already_retired = set(before.groups.get(RETIRED, ()))
    for group, host in leavers.items():
        run = before.shrink(group, holdfast_remove=host)
        assert set(run.leavers) - already_retired == {host}
        retire(directory / (files[group] if files else "hosts.yml"), host, run.name)

    after = Inventory(directory)
    assert after.hosts == before.hosts
    for group, host in leavers.items():
        assert host not in after.groups[group]
        if after.groups[group]:  # Some pages show only one host.
            assert set(after.shrink(group).leavers) - already_retired == {host}


def adopted_inventory(group: str, **variables: str) -> str:
    variables.update(holdfast_cluster_name=f"{group}-cluster", holdfast_node_unit=group)
    hosts = {f"{group}{number}": {**variables, "holdfast_node_id": f"node-{number}"} for number in (1, 2, 3)}
    return adopted.render(group, hosts, "'secrets.yml'")[0]


def test_the_inventories_of_the_pages_are_found() -> None:
    assert {"README.md:1", "docs/start/adopt.md:1", "docs/operate/sites.md:2"} <= set(INVENTORIES)


@pytest.mark.parametrize("place", sorted(INVENTORIES))
def test_a_host_leaves_a_documented_inventory(tmp_path: pathlib.Path, place: str) -> None:
    (tmp_path / "hosts.yml").write_text(INVENTORIES[place])
    check_removals(tmp_path)


@pytest.mark.parametrize("source", sorted(ROOT.glob("examples/*/inventory")), ids=lambda path: path.parent.name)
def test_a_host_leaves_an_example(tmp_path: pathlib.Path, source: pathlib.Path) -> None:
    check_removals(shutil.copytree(source, tmp_path / "inventory"))


@pytest.mark.parametrize("groups", [["holdfast"], ["vault"], ["vault", "openbao"], ["production", "staging"]], ids=str)
def test_hosts_leave_the_adopted_clusters_of_a_directory(tmp_path: pathlib.Path, groups: list[str]) -> None:
    files = {group: f"{group}.yml" for group in groups}
    for group, file in files.items():
        own_variables = {"ansible_user": "admin", "holdfast_token": "secret"} if group == groups[0] else {}
        (tmp_path / file).write_text(adopted_inventory(group, **own_variables))
    check_removals(tmp_path, files)


@pytest.mark.parametrize(("group", "is_needed"), [("holdfast", False), ("vault", False), ("staging", True)])
def test_an_adopted_inventory_says_how_to_choose_its_group(group: str, is_needed: bool) -> None:
    assert (f"-e holdfast_group={group}" in adopted_inventory(group)) == is_needed
