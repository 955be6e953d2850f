# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that every string comes back from the files that we write for Ansible, through its own loader and templar."""

from __future__ import annotations

import json
import multiprocessing
import pathlib
import re
import typing as t

import pytest
from ansible import template
from ansible.parsing.dataloader import DataLoader
from ansible.plugins.loader import init_plugin_loader
from framework.odd_text import odd_strings

from ansible_collections.holdfast.raft.plugins.module_utils._base import ansible_yaml
from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._features.configure.entries import Entry
from ansible_collections.holdfast.raft.plugins.module_utils._features.export_config import document
from ansible_collections.holdfast.raft.plugins.module_utils._features.export_config.reading import Export
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.adopt import adopted

STRINGS = odd_strings(seed=1, count=300)
ENTRIES = [Entry(f"a/{text}", {"text": text, "list": [text], "map": {text: text}}) for text in STRINGS]
FIRST = Entry("first", {"policy": "two\nlines\n"})


def loaded(path: pathlib.Path, text: str) -> t.Any:
    path.write_text(text, encoding="utf-8")
    options = {"trusted_as_template": True} if hasattr(template, "trust_as_template") else {}
    return DataLoader().load_from_file(str(path), **options)


def evaluated(variables: t.Mapping[str, t.Any], name: str) -> t.Any:
    """Return a variable as a task gets it."""
    trust = getattr(template, "trust_as_template", str)
    return template.Templar(DataLoader(), variables=dict(variables)).template(trust(f"{{{{ {name} }}}}"))


def assert_has(path: pathlib.Path, text: str, entries: t.Sequence[Entry]) -> None:
    variables = loaded(path, text)
    assert list(variables) == ["holdfast_config"]
    assert evaluated(variables, "holdfast_config") == [{"path": entry.path, "data": entry.data} for entry in entries]


def test_an_export_returns_every_string(tmp_path):
    assert_has(tmp_path / "config.yml", document.render(Export(ENTRIES)), ENTRIES)


def test_the_comments_of_an_export_stay_comments(tmp_path):
    text = document.render(Export([FIRST], ENTRIES, {string: string for string in STRINGS}))
    assert_has(tmp_path / "config.yml", text, [FIRST])
    (tmp_path / "copy.yml").write_bytes(text.encode())
    assert document.is_unedited((tmp_path / "copy.yml").read_text(encoding="utf-8"))


def test_an_entry_returns_every_string_once_its_comment_signs_are_removed(tmp_path):
    text = document.render(Export([FIRST], ENTRIES))
    assert_has(tmp_path / "config.yml", re.sub(r"(?m)^  # ", "  ", text), [FIRST, *ENTRIES])


def test_an_adopted_inventory_returns_every_string(tmp_path):
    variables = {"texts": STRINGS, "map": {text: text for text in STRINGS}}
    inventory, secrets = adopted.render("a\u2028b: 1", {"n1": variables}, "''")
    assert not secrets
    group = loaded(tmp_path / "new.yml", inventory)["a\u2028b: 1"]
    assert {name: evaluated(group["vars"], name) for name in variables} == variables


def evaluated_with_lookups(variables: t.Mapping[str, t.Any], names: t.Iterable[str]) -> dict[str, t.Any]:
    """Evaluate variables in another process, because Ansible's loader of collections breaks later imports."""

    def evaluate() -> None:
        init_plugin_loader()
        results.put(json.dumps({name: evaluated(variables, name) for name in names}))

    context = multiprocessing.get_context("fork")
    results = context.Queue()
    process = context.Process(target=evaluate)
    process.start()
    try:
        return dict(json.loads(results.get(timeout=120)))
    finally:
        process.join()


@pytest.mark.parametrize("last", ["a\n", "a\nb ", "[1]", "{'a': 1}", "True", "{{ 6 * 7 }}"])
def test_the_secrets_of_an_adopted_inventory_return_every_string(tmp_path, last):
    path = tmp_path / "new.secrets.yml"
    variables = {"holdfast_environment": {text: text for text in odd_strings(2, 30)}, "holdfast_node_hcl": last}
    inventory, secrets = adopted.render("vault", {"n1": variables}, repr(str(path)))
    path.write_text(secrets, encoding="utf-8")
    group = loaded(tmp_path / "new.yml", inventory)["vault"]
    assert evaluated_with_lookups(group["vars"], variables) == variables


def test_half_of_a_surrogate_pair_is_refused_as_a_value_and_escaped_in_a_comment():
    with pytest.raises(RaftError, match="not valid Unicode"):
        ansible_yaml.dump(["\ud800"], ansible_yaml.dumper_class())
    assert ansible_yaml.comment("é\ud800\n") == r"# é\ud800\n"
