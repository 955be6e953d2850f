# SPDX-License-Identifier: Apache-2.0
"""The rows that apply to a mount, a role or a secret. The fields have the same names in storage and in the API."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from holdfast.convert.behaviour import rows
from holdfast.convert.behaviour.model import Difference

# The fields of a role that may have identity templates, by the type of its mount.
_TEMPLATE_FIELDS = {
    "pki": ("allowed_domains", "allowed_uri_sans"),
    "ssh": ("allowed_users", "default_user", "allowed_domains"),
}
_MAX_STRINGS = 1000
_MAX_ENTRIES = 10_000
_MAX_DEPTH = 100
_MAX_DEPTH_IN_VAULT = 300


def templated_fields(mount_type: str, role: Mapping[str, Any]) -> list[str]:
    """Return the fields of a PKI or SSH role in which templates are expanded."""
    return [field for field in _TEMPLATE_FIELDS[mount_type] if role.get(f"{field}_template")]


def of_role(mount_type: str, role: Mapping[str, Any]) -> dict[Difference, object]:
    """Return which rows apply to a PKI or SSH role."""
    templated = templated_fields(mount_type, role)
    if mount_type == "ssh":
        refuses_commas = not role.get("allow_commas_in_identity_templates")
        return {
            rows.SSH_TEMPLATES: templated and refuses_commas,
            rows.SSH_DEFAULT_USER: "default_user" in templated and refuses_commas,
            rows.SSH_WILDCARDS: templated and not role.get("allow_wildcards_in_identity_templates"),
        }
    domains = role.get("allowed_domains") or role.get("allowed_domains_list") or ()
    return {
        rows.PKI_TEMPLATES: templated and not role.get("allow_globs_in_identity_templates"),
        rows.PKI_TEMPLATE_PLUS: templated,
        rows.ANY_KEY_TYPE: role.get("key_type") == "any",
        rows.FINAL_DOT: any(domain.endswith(".") for domain in domains),
    }


def of_kubernetes_mount(has_tokens: object) -> dict[Difference, object]:
    """Return which rows apply to a Kubernetes auth method."""
    return {rows.KUBERNETES_RENEWAL: has_tokens, rows.LATER_KUBERNETES_RENEWAL: not has_tokens}


def of_request(body: object) -> dict[Difference, object]:
    """Return which rows apply to an object that is written with this JSON body."""
    string_count = 0
    most_entries = 0
    depth = 0
    level = [body]
    while level:
        string_count += sum(isinstance(value, str) for value in level)
        containers = [value for value in level if isinstance(value, (dict, list))]
        depth += bool(containers)
        level = []
        for container in containers:
            most_entries = max(most_entries, len(container))
            level += container
            if isinstance(container, dict):
                level += container.values()
    return {
        rows.MANY_STRINGS: string_count > _MAX_STRINGS,
        rows.MANY_ENTRIES: most_entries > _MAX_ENTRIES or depth > _MAX_DEPTH_IN_VAULT,
        rows.DEEP_VALUES: depth > _MAX_DEPTH,
        rows.KEY_NAMED_PATH: isinstance(body, dict) and "path" in body,  # In version 2, the keys are below `data`.
    }
