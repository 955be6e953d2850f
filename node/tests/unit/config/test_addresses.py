# SPDX-License-Identifier: Apache-2.0
"""Tests of the listen addresses and advertised addresses in a configuration."""

from __future__ import annotations

from pathlib import Path

import pytest

from holdfast.hcl.values import host_port, url
from holdfast.storage.member import RetryJoin

from .conftest import load, minimal, refusal


def test_addresses() -> None:
    assert host_port("a:1") == ("a", 1)
    assert host_port("[::1]:8200") == ("::1", 8200)
    assert host_port("a", 5) == ("a", 5)
    assert url("a:1", 8200) == ("", "a", 1)
    assert url("http://[::1]/", 8200) == ("http", "::1", None)
    assert url("HTTPS://a:8200", 1) == ("https", "a", 8200)
    assert url("a", 8200) == ("", "a", 8200)
    assert host_port(":8200") == ("", 8200)
    for bad in ("", "a:99999", "a:b", "user@a:1", "a:1/x"):
        with pytest.raises(ValueError, match=r"address|port"):
            host_port(bad)


@pytest.mark.parametrize(
    ("listener", "top", "api_addr", "cluster_addr"),
    [
        (
            'address = ":8200"',
            'api_addr = "https://vault.example"',
            "https://vault.example",
            "https://vault.example:8201",
        ),
        (
            'address = "10.0.0.1:8200"',
            'api_addr = "https://vault.example"',
            "https://vault.example",
            "https://10.0.0.1:8201",
        ),
        (
            'address = ":443"',
            'api_addr = "HTTPS://vault.example/"',
            "https://vault.example",
            "https://vault.example:444",
        ),
        ('address = ":8200"', 'api_addr = "HTTP://a:80"', "http://a:80", "https://a:81"),
        ('address = ":8200"', 'api_addr = "a:8200"\ncluster_addr = "b:7"', "http://a:8200", "https://b:7"),
        ('address = ":9000"', 'api_addr = "a"', "http://a:8200", "https://a:8201"),
        ('address = ":8200"', 'api_addr = "proxy:443"', "https://proxy:443", "https://proxy:444"),
    ],
)
def test_advertised_addresses(tmp_path: Path, listener: str, top: str, api_addr: str, cluster_addr: str) -> None:
    config = load(tmp_path, minimal(listener=f"tls_disable = true\n  {listener}", top=top))
    assert (config.api_addr, config.cluster_addr) == (api_addr, cluster_addr)


def test_an_address_without_a_scheme_has_that_of_its_listener(tmp_path: Path) -> None:
    for name in ("cert", "key"):
        (tmp_path / name).touch()
    secure = (
        f'listener "tcp" {{\n  address = ":8300"\n  tls_cert_file = "{tmp_path}/cert"\n'
        f'  tls_key_file = "{tmp_path}/key"\n}}\n'
    )
    for port, scheme in ((8200, "http"), (8300, "https"), (8400, "http")):
        text = minimal(listener='address = ":8200"\n  tls_disable = true', top=f'{secure}api_addr = "a:{port}"')
        assert load(tmp_path, text).api_addr == f"{scheme}://a:{port}"


@pytest.mark.parametrize(
    ("given", "asked"), [("a:1", "http://a:1"), ("::1", "::1"), ("a", "http://a:8200"), ("https://a", "https://a")]
)
def test_the_default_scheme_of_retry_join_addresses(given: str, asked: str) -> None:
    assert RetryJoin(given).params(False, "http")["leader_api_addr"] == asked


def test_an_advertised_address_has_no_path(tmp_path: Path) -> None:
    """Redirects append the request's path to this address."""
    assert "api_addr" in refusal(tmp_path, minimal(top='api_addr = "https://vault.example/one"'))


def test_a_template_in_every_address(tmp_path: Path) -> None:
    local = r"{{ GetAllInterfaces | include \"name\" \"^lo$\" | include \"type\" \"ipv4\" | attr \"address\" }}"
    config = load(
        tmp_path,
        minimal(
            listener=f'tls_disable = true\n  address = "{local}:1"\n  cluster_address = "{local}:3"',
            top=f'api_addr = "http://{local}:4"\ncluster_addr = "{local}:5"',
        ),
    )
    (listener,) = config.listeners
    assert (listener.address, listener.cluster_address) == (("127.0.0.1", 1), ("127.0.0.1", 3))
    assert (config.api_addr, config.cluster_addr) == ("http://127.0.0.1:4", "https://127.0.0.1:5")
