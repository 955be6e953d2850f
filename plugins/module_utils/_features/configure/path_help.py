# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The fields that the help of an API path (`?help=1`) describes."""

from __future__ import annotations

import dataclasses
import re
import typing as t

from ..._base import kv
from ..._base.errors import ApiError
from ..._http.client import Client
from .entries import Fields

# A field with its type, such as `token_ttl (duration (sec))`.
PARAMETER = re.compile(r"(?m)^ +(\w+) \(([^)]*)\)+(?::|$)")
IN_ROUTE = re.compile(r"\(\?P<(\w+)>")
SUCCESSOR = re.compile(r"""(?i)\buse\s+["'`](\w+)["'`]\s+instead""")
# Fields that are true unless they are written. holdfast does not declare its defaults.
TRUE_BY_DEFAULT = ("bind_secret_id", "renewable", "disable_iss_validation", "namespace_in_state")
# The other defaults of holdfast that are not empty, by route. Without them, an export would drop a limit such as
# allow_ip_sans: false.
DEFAULTS: t.Mapping[str, t.Mapping[str, object]] = {
    "pki/roles/{}": {
        **dict.fromkeys(
            ("allow_ip_sans", "allow_localhost", "allow_wildcard_certificates", "enforce_hostnames", "require_cn"), True
        ),
        **dict.fromkeys(("client_flag", "server_flag", "use_csr_common_name", "use_csr_sans"), True),
        **dict.fromkeys(("not_after_bound", "not_before_bound"), "permit"),
        "cn_validations": ["email", "hostname"],
        "issuer_ref": "default",
        "key_usage": ["DigitalSignature", "KeyAgreement", "KeyEncipherment"],
        "not_before_duration": 30,
    },
    "pki/config/crl": {
        "expiry": "72h",
        "auto_rebuild_grace_period": "12h",
        "delta_rebuild_interval": "15m",
        "ocsp_expiry": "12h",
    },
    "pki/config/auto-tidy": {
        **dict.fromkeys(("enabled", "tidy_cert_store", "tidy_revoked_certs"), True),
        "acme_account_safety_buffer": "720h",
        "interval_duration": "12h",
        "issuer_safety_buffer": "8760h",
        "page_size": 1000,
        "safety_buffer": "72h",
    },
    "ssh/roles/{}": {"algorithm_signer": "default", "issuer_ref": "default", "not_before_duration": 30},
}


@dataclasses.dataclass(frozen=True)
class PathHelp:
    """The types and defaults of a path's fields.

    `in_route` has the fields that the path itself gives, and `successors` the new name of each deprecated field.
    """

    types: t.Mapping[str, str] = dataclasses.field(default_factory=dict)
    defaults: Fields = dataclasses.field(default_factory=dict)
    in_route: t.Collection[str] = ()
    successors: t.Mapping[str, str] = dataclasses.field(default_factory=dict)


def read(client: Client, path: str) -> PathHelp:
    """Return the help of a path, which is empty if the server gives none."""
    try:
        body = client.get(f"{kv.quoted(path)}?help=1").body
    except ApiError:
        return PathHelp()
    heading, *parts = PARAMETER.split(str(body.get("help")))
    names = parts[0::3]
    types = dict(zip(names, parts[1::3]))
    successors = {}
    for name, description in zip(names, parts[2::3]):
        if match := SUCCESSOR.search(description):
            successors[name] = match[1]
    return PathHelp(types, _defaults(body.get("openapi") or {}), IN_ROUTE.findall(heading), successors)


def _defaults(document: Fields) -> Fields:
    defaults = {}
    for schema in document.get("components", {}).get("schemas", {}).values():
        for name, declaration in (schema.get("properties") or {}).items():
            if "default" in declaration:
                defaults[name] = declaration["default"]
    return defaults


def known_default(route: str, name: str) -> t.Any:
    """Return the default of a field whose help gives none. An example of a route is `pki/roles/{}`."""
    return name in TRUE_BY_DEFAULT or DEFAULTS.get(route, {}).get(name)
