# SPDX-License-Identifier: GPL-3.0-or-later
"""A user's copy of one of the repositories in examples/, or of the README's inventory."""

from __future__ import annotations

import pathlib
import re
import shutil
import typing as t

import yaml

# The example has to work with its own values for these, or with none.
OWN_VARIABLES = ("ansible_user", "ansible_become", "holdfast_cluster_name")


def write_readme_inventory(
    readme: pathlib.Path, directory: pathlib.Path, groups: dict[str, t.Any], variables: dict[str, t.Any]
) -> list[str]:
    """Write the README's inventory with the hosts of `groups`, and `variables` beside it. Return both as arguments."""
    inventory = yaml.safe_load(re.findall(r"(?ms)^```yaml\n(.*?)^```", readme.read_text())[0])
    for name, group in groups.items():
        inventory[name]["hosts"] = group["hosts"]
    (directory / "production.yml").write_text(yaml.safe_dump(inventory))
    lab_variables = {name: value for name, value in variables.items() if name not in OWN_VARIABLES}
    (directory / "lab.yml").write_text(yaml.safe_dump({"all": {"vars": lab_variables}}))
    return ["-i", "production.yml", "-i", "lab.yml"]


class Example:
    """A copy in which only the inventory is edited."""

    def __init__(self, source: pathlib.Path, directory: pathlib.Path) -> None:
        shutil.copytree(source, directory, dirs_exist_ok=True)
        self.holdfast_home = directory / "private"
        self._inventory_file = directory / "inventory" / "hosts.yml"

    def update_inventory(self, groups: dict[str, t.Any], variables: dict[str, t.Any]) -> None:
        """Replace those of `groups` that the example has, and add `variables` for all hosts."""
        inventory = yaml.safe_load(self._inventory_file.read_text())
        for name in inventory.keys() & groups.keys():
            inventory[name] = groups[name]
        for name, value in variables.items():
            if name not in OWN_VARIABLES:
                inventory["all"]["vars"][name] = value
        self._inventory_file.write_text(yaml.safe_dump(inventory))
