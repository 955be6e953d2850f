# SPDX-License-Identifier: Apache-2.0
"""Tests of address templates. The expected results were observed with go-sockaddr 1.0.7 on the same interfaces."""

from __future__ import annotations

import ipaddress
import re

import pytest

from holdfast.hcl.interfaces import Interface, interfaces
from holdfast.hcl.template import expand

HOST = [
    Interface(name, ipaddress.ip_interface(address), default=name == "eth1")
    for name, address in [
        ("lo", "127.0.0.1/8"),
        ("lo", "::1/128"),
        ("eth0", "10.1.2.3/24"),
        ("eth0", "10.9.9.9/16"),
        ("eth0", "fe80::1/64"),
        ("eth0", "fd00::5/64"),
        ("eth1", "192.168.7.7/16"),
        ("eth1", "8.8.4.4/30"),
        ("eth1", "2a00::9/64"),
        ("docker0", "172.17.0.1/16"),
    ]
]


@pytest.mark.parametrize(
    ("text", "address"),
    [
        ("10.0.0.1:8200", "10.0.0.1:8200"),
        ("{{ GetPrivateIP }}:8200", "192.168.7.7:8200"),
        ("https://{{GetPublicIP}}", "https://8.8.4.4"),
        ('{{ GetInterfaceIP "eth0" }}', "10.9.9.9"),
        ("{{- GetInterfaceIP `docker` -}}:1", "172.17.0.1:1"),
        ('{{ GetAllInterfaces | include "name" "^eth" | include "flags" "forwardable" | attr "address" }}', "10.1.2.3"),
        ('{{ GetAllInterfaces | exclude "type" "ipv4" | exclude "flag" "loopback|link-local unicast" | limit 1 | '
         'join "address" " " }}:8200', "[fd00::5]:8200"),
        ('{{ GetDefaultInterfaces | exclude "rfc" "1918|4193" | sort "-type" | attr "address" }}', "2a00::9"),
        ('{{ GetPrivateInterfaces | include "network" "10.0.0.0/8" | sort "-size" | attr "address" }}', "10.1.2.3"),
        ('{{ GetPublicInterfaces | include "type" "IPv4" | attr "address" }}', "8.8.4.4"),
        ('{{ GetAllInterfaces | include "address" "/30$" | attr "name" }}', "eth1"),
        ('{{ GetAllInterfaces | include "size" "16" | sort "name" | offset 1 | attr "address" }}', "10.9.9.9"),
        ('{{ GetAllInterfaces | sort "-name" | unique "name" | offset -1 | attr "name" }}', "docker0"),
    ],
)  # fmt: skip
def test_expand(text: str, address: str) -> None:
    assert expand(text, lambda: HOST) == address


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("{{ GetPrivateIPs }}", "finds several addresses: 10.9.9.9 192.168.7.7 172.17.0.1 10.1.2.3 fd00::5"),
        ('{{ GetInterfaceIP "wlan0" }}:8200', "finds no address on this host"),
        ("{{ GetAllInterfaces }}", "needs an attribute at its end"),
        ("{{ GetPrivateIp }}", "GetPrivateIp is not supported at this place"),
        ('{{ GetPrivateInterfaces | math "network" "+1" | attr "address" }}', "math is not supported at this place"),
        ("{{ GetInterfaceIP }}", "GetInterfaceIP has wrong arguments"),
        ('{{ GetInterfaceIP "(" }}', "invalid regular expression"),
        (
            '{{ GetAllInterfaces | include "flag" "blue" | attr "address" }}',
            'cannot select by the flag "blue"; use one of up,',
        ),
        ('{{ GetAllInterfaces | include "colour" "blue" | attr "address" }}', 'exclude addresses by "colour"'),
        ('{{ GetAllInterfaces | sort "colour" | attr "address" }}', 'cannot sort by "colour"'),
        ('{{ GetAllInterfaces | attr "colour" }}', 'cannot use the attribute "colour"'),
        ("{{ GetAllInterfaces | }}", "not complete"),
        ('{{ GetInterfaceIP "eth0 }}', "has invalid syntax"),
    ],
)
def test_invalid_templates_are_refused(text: str, reason: str) -> None:
    with pytest.raises(ValueError, match=re.escape(reason)):
        expand(text, lambda: HOST)


def test_the_interfaces_of_this_host_are_found() -> None:
    found = interfaces()
    assert "127.0.0.1/8" in [str(item.address) for item in found if item.name == "lo" and item.up]
    assert (
        expand('{{ GetAllInterfaces | include "name" "^lo$" | include "type" "ipv4" | attr "address" }}') == "127.0.0.1"
    )
