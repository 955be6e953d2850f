# SPDX-License-Identifier: Apache-2.0
"""Tests that built-in and third-party providers are loaded on demand, and that their secrets stay hidden."""

from __future__ import annotations

import asyncio
import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Any, ClassVar

import pytest

from holdfast.cluster.failure import JoinError
from holdfast.cluster.params import parse
from holdfast.discovery import registry
from holdfast.discovery.registry import PROVIDERS, search
from holdfast.discovery.types import DiscoveryError, Finder


class Leaky:
    """A provider that returns the addresses in `hosts` and leaks its secrets."""

    keys: ClassVar[Mapping[str, bool]] = {"hosts": False, "note": False, "token": True, "password": True}

    def parse(self, settings: Mapping[str, str]) -> Finder:
        if settings.get("note") == "refused":
            raise DiscoveryError(f"the token {settings['token']} cannot be used")
        return Found(dict(settings))


class Found:
    def __init__(self, settings: dict[str, str]) -> None:
        self._settings = settings

    async def addresses(self) -> list[str]:
        match self._settings.get("note"):
            case "fails":
                raise DiscoveryError(f"no access with {self._settings['token']} and {self._settings.get('password')}")
            case "breaks":
                raise RuntimeError(self._settings["token"])
            case "hangs":
                await asyncio.sleep(60)
        return self._settings.get("hosts", "").split(",")


@pytest.fixture(autouse=True)
def leaky(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(PROVIDERS, "leaky", Leaky)


async def refusal(expression: str) -> str:
    with pytest.raises(DiscoveryError) as caught:
        await (await search(expression)).addresses()
    assert "\n" not in str(caught.value)
    return str(caught.value)


async def test_an_expression_becomes_addresses_and_is_shown_without_secrets() -> None:
    found = await search('provider=leaky token="hunter2 = x" hosts=10.0.0.1,fd00::1 note="a b" password=""')
    assert await found.addresses() == ["10.0.0.1", "fd00::1"]
    assert found.shown == 'provider=leaky token=<hidden> hosts=10.0.0.1,fd00::1 note="a b"'


@pytest.mark.parametrize(
    ("expression", "text"),
    [
        ("", "the expression names no provider"),
        ("nonsense", "the expression must have the form key=value"),
        ("hosts=a", "the expression names no provider"),
        ('provider=""', "the expression names no provider"),
        ("provider=nothing", "the provider nothing does not exist here: use one of aws, dns, k8s, leaky, mdns, srv"),
        ('provider="a b"', "a provider of this name does not exist here"),
        (
            "provider=leaky zone=x",
            "the provider leaky does not know the key zone: it knows hosts, note, password, token",
        ),
        ("provider=leaky hosts=a hosts=b", "the key hosts is given twice"),
        ("provider=leaky note=hangs", "the provider leaky found nothing within 0.05 s"),
    ],
)
async def test_unusable_expressions_are_refused(expression: str, text: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(registry, "SEARCH_TIMEOUT_S", 0.05)
    assert (await refusal(expression)).startswith(text)


@pytest.mark.parametrize(
    "expression",
    [
        "provider=leaky token=hunter2 note=fails",
        "provider=leaky token=hunter2 password=hunter2x note=fails",
        "provider=leaky token=hunter2 note=breaks",
        "provider=leaky token=hunter2 note=refused",
        "provider=leaky password=my hunter2=x",
        "provider=leaky password=my hunter2",
        "provider=leaky pasword=hunter2",
        "provider=leaky token=hunter2=",
        'provider=leaky token="hunter2',
        'provider="hunter2 x"',
    ],
)
async def test_no_message_holds_a_secret(expression: str) -> None:
    assert "hunter2" not in await refusal(expression)


async def test_a_provider_without_its_packages_says_which_extra(monkeypatch: pytest.MonkeyPatch) -> None:
    for name, package in (("aws", "boto3"), ("mdns", "zeroconf")):

        def absent(module: str, missing: str = package) -> Any:
            raise ModuleNotFoundError(f"No module named '{missing}'", name=missing)

        monkeypatch.setattr(registry.importlib, "import_module", absent)
        assert await refusal(f"provider={name}") == (
            f"the provider {name} needs the Python package {package}, which is not installed here: "
            f"add {name} to holdfast_extras, or install it from a clone: pip install './node[{name}]'"
        )


@pytest.mark.slow
def test_nothing_is_imported_before_it_is_used() -> None:
    code = (
        "import sys, holdfast.node, holdfast.discovery.registry\n"
        "heavy = {'boto3', 'zeroconf', 'dns', 'yaml', 'psycopg'} & set(sys.modules)\n"
        "ours = {name for name in sys.modules if name.startswith('holdfast.discovery.')}\n"
        "print(sorted(heavy), sorted(ours))"
    )
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True, env=_environment())
    assert done.stdout.strip() == (
        "[] ['holdfast.discovery.expression', 'holdfast.discovery.registry', 'holdfast.discovery.types']"
    )


def _environment() -> dict[str, str]:
    return {"PYTHONPATH": str(Path(__file__).parents[3] / "src"), "PATH": ""}


PACKAGE = """
from holdfast.discovery.types import DiscoveryError

class OpenStack:
    keys = {"tag": False, "password": True}

    def parse(self, settings):
        if "tag" not in settings:
            raise DiscoveryError("the provider os needs tag")
        return self

    async def addresses(self):
        return ["10.1.0.1"]

PROVIDER = OpenStack()
"""


async def test_another_package_can_register_a_provider(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "holdfast_os.py").write_text(PACKAGE)
    about = tmp_path / "holdfast_os-1.0.dist-info"
    about.mkdir()
    (about / "METADATA").write_text("Metadata-Version: 2.1\nName: holdfast-os\nVersion: 1.0\n")
    (about / "entry_points.txt").write_text(
        "[holdfast.discovery]\nos = holdfast_os:PROVIDER\ngce = holdfast_gce:PROVIDER\naws = holdfast_os:PROVIDER\n"
    )
    monkeypatch.syspath_prepend(str(tmp_path))
    found = await search("provider=os tag=cluster password=hunter2")
    assert await found.addresses() == ["10.1.0.1"]
    assert found.shown == "provider=os tag=cluster password=<hidden>"
    assert await refusal("provider=os") == "the provider os needs tag"
    assert await refusal("provider=gce x=y") == "the provider gce cannot be loaded: ModuleNotFoundError"
    assert "the provider azure does not exist here" in await refusal("provider=azure")
    assert registry.provider("os") is not PROVIDERS["leaky"]()
    monkeypatch.delitem(sys.modules, "holdfast_os")


@pytest.mark.parametrize(
    "expression",
    [
        "provider=aws region=eu-1 tag_key=a tag_value=b access_key_id=x secret_access_key=y "
        "endpoint=http://127.0.0.1:1",
        "provider=k8s kubeconfig=/etc/passwd",
    ],
)
async def test_sensitive_keys_are_accepted_only_from_the_configuration(expression: str) -> None:
    """`join` needs no token, so only the configuration may set keys that read files or contact arbitrary addresses."""
    await search(expression)
    with pytest.raises(DiscoveryError, match="may be set only in retry_join"):
        await search(expression, configured=False)
    with pytest.raises(JoinError, match="may be set only in retry_join"):
        await parse({"auto_join": expression}).search()
    await parse({"auto_join": expression}, configured=True).search()
