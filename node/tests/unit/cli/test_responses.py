# SPDX-License-Identifier: Apache-2.0
"""Tests of how commands parse their arguments and print responses."""

from __future__ import annotations

import io
from pathlib import Path
from typing import Any

import click
import pytest
import yaml

from holdfast.cli import pairs
from holdfast.cli.flags import Command
from holdfast.cli.kv import KvPath
from holdfast.cli.main import run
from holdfast.cli.output import go_text
from holdfast.cli.responses import NotFound, Printer
from holdfast.cli.yaml import yaml_text


def test_key_value_arguments_are_parsed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "text").write_text("line\n")
    (tmp_path / "json").write_text('{"n": 1.10, "a": "x"}')
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(b"typed")))
    words = ["a=1", f"@{tmp_path}/json", f"b=@{tmp_path}/text", "c=\\@x", "d=-", "e=1", "e=2", "e=3", "f=g=h", "h=", ""]
    found = pairs.parse(words)
    assert str(found.pop("n")) == "1.10"
    assert found == {"a": "x", "b": "line\n", "c": "@x", "d": "typed", "e": ["1", "2", "3"], "f": "g=h", "h": ""}


@pytest.mark.parametrize(("word", "reason"), [
    ("lonely", "neither key=value nor"),
    ("@/nowhere/x", "cannot read /nowhere/x: No such file"),
    ("a=@{binary}", "is not text"),
    ("@{list}", "holds no JSON object"),
    ("@{nan}", "NaN"),
])  # fmt: skip
def test_invalid_key_value_arguments_are_refused(tmp_path: Path, word: str, reason: str) -> None:
    (tmp_path / "binary").write_bytes(b"\xff\xfe")
    (tmp_path / "list").write_text("[1]")
    (tmp_path / "nan").write_text('{"a": NaN}')
    with pytest.raises(click.ClickException, match=reason):
        pairs.parse([word.format(binary=tmp_path / "binary", list=tmp_path / "list", nan=tmp_path / "nan")])


def test_values_are_formatted_as_in_go() -> None:
    assert go_text({"b": [1, None, "x"], "a": {"c": True}}) == "map[a:map[c:true] b:[1 <nil> x]]"


@pytest.mark.parametrize(
    "value",
    [
        {
            "n": 1,
            "b": {"x": [], "y": {}, "z": None},
            "a": [{"k": "v", "l": [1, [True, "yes"]]}, "https://127.0.0.1:8200"],
        },
        [
            "1e3",
            "0x1f",
            "12:30",
            "2026-12-24",
            "0.5",
            "null",
            "~",
            "",
            " a",
            "a: b",
            "a #b",
            "- a",
            "a\nb\x7f\x85\u2028",
        ],
        ["é😀", "*a", "=", "a, b,", "24h0m0s", "1m", "a:b:1", "a:", "a-"],
        {
            "address": "127.0.0.1:8201",
            "version": "0.2.0",
            "secret/": "x",
            "1": "key",
            "id": "3a4b6857-0ac6-449f-9200-121eb4251184",
        },
        "alone",
        [],
        {},
    ],
)
def test_yaml_output_round_trips(value: Any) -> None:
    assert yaml.safe_load(yaml_text(value)) == value


def test_yaml_as_bao_lays_it_out() -> None:
    """The layout matters because scripts search the output for whole lines."""
    value = {
        "leader": "https://n1:8200",
        "n": 1,
        "data": {"servers": [{"address": "127.0.0.1:8201", "voter": True}]},
        "after": "10s",
    }
    assert yaml_text(value) == (
        'after: 10s\ndata:\n  servers:\n  - address: 127.0.0.1:8201\n    voter: true\nleader: https://n1:8200\n"n": 1'
    )


AUTH = {
    "client_token": "s.x",
    "accessor": "acc",
    "lease_duration": 3600,
    "renewable": True,
    "token_policies": ["default", "p"],
    "policies": ["default", "p"],
    "metadata": {"a": "b"},
}


def test_printing_a_response(capsys: Any) -> None:
    Printer().answer({"lease_duration": 90, "data": {"ttl": 5400, "k": "v"}, "warnings": ["look"]})
    shown = capsys.readouterr()
    assert shown.out.split("\n")[2:] == [
        "refresh_interval    1m30s",
        "k                   v",
        "ttl                 1h30m",
        "",
    ]
    assert "  * look\n" in shown.err
    Printer().answer({"auth": AUTH})
    lines = dict(line.split(None, 1) for line in capsys.readouterr().out.splitlines())
    assert (lines["token_duration"], lines["policies"], lines["token_meta_a"]) == ("1h", '["default" "p"]', "b")
    Printer(field="token").answer({"auth": AUTH})
    assert capsys.readouterr().out == "s.x"
    Printer("json", field="policies").answer({"auth": AUTH})
    assert capsys.readouterr().out == '["default","p"]'
    with pytest.raises(click.ClickException, match="no field nope"):
        Printer(field="nope").answer({"auth": AUTH})


@pytest.mark.parametrize(("time", "shown"), [
    ("2026-12-25T18:23:05.123456789Z", "2026-12-25 18:23:05.123456789 +0000 UTC"),
    ("2026-12-25T18:23:05-03:30", "2026-12-25 18:23:05 -0330 -0330"),
])  # fmt: skip
def test_printing_a_wrapped_response(capsys: Any, time: str, shown: str) -> None:
    info = {"token": "s.w", "accessor": "acc", "ttl": 120, "creation_time": time, "creation_path": "a/b"}
    Printer().answer({"data": None, "wrap_info": info})
    assert capsys.readouterr().out.splitlines()[2:] == [
        "wrapping_token:                  s.w",
        "wrapping_accessor:               acc",
        "wrapping_token_ttl:              2m",
        f"wrapping_token_creation_time:    {shown}",
        "wrapping_token_creation_path:    a/b",
    ]
    Printer(field="wrapping_token_creation_time").answer({"wrap_info": info})
    assert capsys.readouterr().out == time


@pytest.mark.parametrize(("words", "reason"), [
    ("login -method=userpass", "takes username=NAME"),
    ("login -method=userpass username=ann planted", "takes username=NAME"),
    ("login -method=userpass username=ann planted=x", "takes username=NAME"),
    ("login -method=userpass username=ann password=planted password=b", "each only once"),
    ("login password=planted username=ann", "needs -method=userpass"),
    ("unwrap", "a wrapping TOKEN is needed"),
])  # fmt: skip
def test_invalid_login_arguments_fail_before_any_request(
    capsys: Any, monkeypatch: Any, tmp_path: Path, words: str, reason: str
) -> None:
    monkeypatch.setattr("os.environ", {"HOME": str(tmp_path), "BAO_ADDR": "http://127.0.0.1:1"})
    assert run(words.split()) == 1
    shown = capsys.readouterr().err
    assert reason in shown
    assert "planted" not in shown


def test_an_empty_listing_is_not_found(capsys: Any) -> None:
    answers: tuple[dict[str, Any] | None, ...] = (None, {"data": {}}, {"data": {"keys": []}})
    for answer in answers:
        with pytest.raises(NotFound, match="No value found at a/b"):
            Printer("json").keys(answer, "a/b")
        assert capsys.readouterr().out == "{}\n"


def test_kv_paths_for_both_versions() -> None:
    assert KvPath("secret/", "a/b", 2).path("metadata") == "secret/metadata/a/b"
    assert KvPath("secret/", "", 2).path("metadata") == "secret/metadata"
    assert KvPath("one/", "a", 1).path("data") == "one/a"


def test_flags_with_values() -> None:
    @click.command(cls=Command)
    @click.argument("words", nargs=-1)
    @click.option("--yes", is_flag=True)
    @click.option("--keep/--no-keep", default=None)
    def command(words: tuple[str, ...], yes: bool, keep: bool | None) -> tuple[Any, ...]:
        return words, yes, keep

    def run(*arguments: str) -> Any:
        return command.main(list(arguments), standalone_mode=False)

    assert run() == ((), False, None)
    assert run("--yes=TRUE", "--keep=0") == ((), True, False)
    assert run("--yes=f", "--keep", "a", "--", "--yes=x") == (("a", "--yes=x"), False, True)
    with pytest.raises(click.UsageError, match="--yes must be true or false, not perhaps"):
        run("--yes=perhaps")


def test_exit_codes_of_usage(capsys: Any) -> None:
    """The exit codes match those observed with `bao`."""
    assert [run(words) for words in ([], ["nonsense"], ["kv"], ["kv", "nonsense"], ["kv", "get"], ["-h"])] == [
        127,
        127,
        1,
        1,
        1,
        0,
    ]
