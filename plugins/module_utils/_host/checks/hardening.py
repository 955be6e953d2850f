# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""SELinux, fapolicyd and FIPS mode, which hosts of the RHEL family may have."""

from __future__ import annotations

import os
import re
import typing as t

from ansible.module_utils.basic import AnsibleModule

from ..._base.errors import Refused
from ..._base.products import HOLDFAST, Product
from ..facts import text_of

SELINUX = "/sys/fs/selinux/enforce"
FIPS = "/proc/sys/crypto/fips_enabled"
FAPOLICYD = "/etc/fapolicyd"
RULE = re.compile(r"(?m)^\s*(allow|deny)\w*\s+(?:perm=(\w+)\s+)?all\s+:\s+(.+?)\s*$")
# The objects of a denying rule that include a server's programs, libraries or Python files.
UNTRUSTED = re.compile(r"^all$|trust=0|ftype=\S*(%|x-sharedlib|x-executable|python)")


def check_fapolicyd(module: AnsibleModule, product: Product, prefix: str) -> None:
    """Raise Refused if fapolicyd would keep a new version below `prefix` from running.

    Call this before one is planned or installed.
    """
    settings = text_of(f"{FAPOLICYD}/fapolicyd.conf")
    systemctl = module.get_bin_path("systemctl")
    if not settings or not systemctl or re.search(r"(?m)^\s*permissive\s*=\s*1", settings):
        return
    if module.run_command([systemctl, "is-active", "--quiet", "fapolicyd"])[0]:
        return
    rules = text_of(f"{FAPOLICYD}/fapolicyd.rules") or text_of(f"{FAPOLICYD}/compiled.rules")
    directory = f"{os.path.realpath(prefix)}/"
    needed = ("execute", "open") if product == HOLDFAST else ("execute",)
    if not rules or not all(allows(rules, permission, directory) for permission in needed):
        raise Refused(
            f"fapolicyd is active, and would not let the server run from {directory}. Nothing was changed. Write the "
            f"line `allow perm=any all : dir={directory}` into {FAPOLICYD}/rules.d/35-holdfast.rules, restart "
            "fapolicyd, and run again"
        )


def allows(rules: str, permission: str, directory: str) -> bool:
    """Return whether fapolicyd's rules give every process a permission for untrusted files in a directory.

    The first match decides.
    """
    for decision, rule_permission, target in RULE.findall(rules):
        if (rule_permission or "open") not in (permission, "any"):
            continue
        directories = re.fullmatch(r"dir=(\S+)(\s+trust=0)?", target)
        if directories and directory.startswith(tuple(directories[1].split(","))):
            return bool(decision == "allow")
        if target == "all" or (decision == "deny" and not directories and UNTRUSTED.search(target)):
            return bool(decision == "allow")
    return True


def restore_labels(module: AnsibleModule, paths: t.Iterable[str]) -> None:
    """Give the server's own directories and files their SELinux labels.

    Call this after they were written, and before a start.
    """
    program = module.get_bin_path("restorecon") if os.path.exists(SELINUX) else None
    existing = list(filter(os.path.exists, paths))
    if program and existing:
        status, output, error = module.run_command([program, "-R", *existing])
        if status:
            reason = " ".join((error or output).split())[-300:]
            module.warn(f"the SELinux labels were not restored: {reason}. Run restorecon -R by hand")


def warnings(product: Product, audit_directories: t.Iterable[str]) -> list[str]:
    """Return the warnings about this host for the inspection.

    `audit_directories` hold the audit logs that logrotate manages.
    """
    messages = []
    if text_of(FIPS).strip() == "1":
        if product == HOLDFAST:
            cause = "brings its own OpenSSL and uses bcrypt"
        else:
            cause = "does not use the system's cryptography"
        messages.append(
            f"this host is in FIPS mode, but that does not make the server compliant, because {product.name} {cause}"
        )
    if text_of(SELINUX).strip() == "1":
        for directory in sorted(set(audit_directories)):
            if not f"{directory}/".startswith("/var/log/"):
                messages.append(
                    f"SELinux may keep logrotate from rotating the audit log in {directory}. Move it below /var/log, "
                    "or label it var_log_t"
                )
    return messages
