#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: api_objects
short_description: Manage mounts, policies, roles, users and other API objects of holdfast, OpenBao or Vault
version_added: 0.3.0
description:
  - Makes the objects at any API paths match a list of entries. Secrets engines and auth methods are enabled first, and
    the other entries are written in their order. Nothing is deleted until they are all in place.
  - An object is written only if one of its declared fields differs. Different spellings of a value, such as V(20m) and
    V(1200), are equal.
  - Fields that an entry does not declare are kept, except in KV secrets.
  - Servers ignore a misspelt field silently. The module refuses a field that resembles one in the path's help. It also
    reads the objects again after writing, and fails for an unknown field, or a limit that the server has ignored.
  - If the server renames, completes, masks or normalises a value, the module notes that in the secret
    C(holdfast-config/record), and enables that mount if necessary. The field then counts as equal until the entry or
    the object changes.
  - A path that cannot be read, such as C(auth/approle/role/NAME/secret-id), is an action and is refused, unless it is
    below a mount's C(config).
  - A PKI mount's C(root/generate/internal) or C(intermediate/generate/internal) makes a CA once. The latter needs the
    field C(signed_by), which names another PKI mount or its C(MOUNT/issuer/NAME).
  - A path may begin with a namespace that exists or has an entry below C(sys/namespaces).
  - The token needs permission to read every path, and to write those that differ. With O(objects[].write_only), that
    includes C(holdfast-config/record) and C(holdfast-config/secret-hashes). Check mode needs only the permissions to
    read, and says what it has not compared without the latter secret.
  - Without O(show_drift), check mode also goes on if the token may not read an object that can show a credential, such
    as a KV secret, an entity or a role ID. It names those in RV(not_compared).
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes
  - holdfast.raft._connection
  - holdfast.raft._connection.many
options:
  objects:
    description: The objects to manage.
    type: list
    elements: dict
    required: true
    suboptions:
      path:
        description: The API path after C(/v1/), such as V(sys/mounts/apps) or V(auth/userpass/users/ann).
        type: str
        required: true
      data:
        description:
          - The fields that are compared with the server's. If one differs, all of them are written.
          - They appear in the diff, except for those of KV secrets, and secrets such as C(role_id).
          - Below C(identity/entity/name) and C(identity/group/name), C(aliases) maps the path of an auth method to the
            name of an alias. C(member_entities) and C(member_groups) list the members of a group by name.
          - An identity template may name an auth method by its path, as in C(identity.entity.aliases.auth/oidc.name).
        type: dict
      write_only:
        description:
          - Fields that are secret, or that the server does not return. They are never shown.
          - A value is sent when it has changed, and otherwise only if a write of the object would lose it. To notice
            changes, the module keeps salted, slow hashes in C(holdfast-config/secret-hashes).
          - An existing object whose value has no hash is refused, until O(resend) names it.
          - They are refused in a KV secret, and in an entry that generates a key.
        type: dict
      create_only:
        description:
          - Fields that are sent only to create the object, such as an initial password or a generated value. They are
            never compared or shown.
          - A later write that would lose one of them is refused.
        type: dict
        version_added: 0.10.0
      state:
        description: Whether the object should exist. Removing a mount needs O(objects[].delete_data) or
          O(allow_unmount), except in check mode.
        type: str
        choices: [present, absent]
        default: present
      delete_data:
        description: Confirm that O(objects[].state=absent) removes this mount or namespace with all its data.
        type: bool
        default: false
        version_added: 0.10.0
  prune:
    description:
      - API paths, such as V(auth/userpass/users), below which every object that O(objects) does not name is deleted.
      - Mounts, built-in policies, the token's own policies and names that start with C(holdfast-) are never pruned.
      - To prune policies, the token must be able to read C(auth/token/lookup-self). On holdfast and OpenBao, all
        pruning needs that, and to read the token's policies, because those can shorten a list.
    type: list
    elements: str
    default: []
  resend:
    description:
      - The paths of entries to write with all their fields, even if nothing has changed.
      - An entry that generates a key, such as one with C(generate_signing_key), replaces an existing key only if it is
        named here.
    type: list
    elements: str
    default: []
    version_added: 0.4.0
  resend_write_only:
    description: Write every object that has O(objects[].write_only) fields.
    type: bool
    default: false
  allow_unmount:
    description: Allow O(objects[].state=absent) to remove a secrets engine, an auth method or a namespace, with all its
      data.
    type: bool
    default: false
  show_drift:
    description: Also return RV(drift). The module leaves what it lists unchanged.
    type: bool
    default: false
    version_added: 0.10.0
  drift_ignore:
    description:
      - The API paths that another tool manages. RV(drift) leaves them out, with everything below them.
      - A path may end in C(*), as in V(sys/policies/acl/team-*).
    type: list
    elements: str
    default: []
    version_added: 0.11.0
  show_policies:
    description: Also return RV(policies).
    type: bool
    default: false
    version_added: 0.10.0
  wait_timeout:
    description: Seconds to wait for a leader, for a KV mount to finish its upgrade to version 2, and for the removal of
      each mount.
    type: int
    default: 60
seealso:
  - module: holdfast.raft.acl_policy
"""

EXAMPLES = r"""
- name: Let Ann read the secrets of the web application, and remove all other users
  holdfast.raft.api_objects:
    url: https://10.0.0.1:8200
    ca_cert: /etc/pki/holdfast/ca.pem
    token_file: ~/.holdfast/init.json
    objects:
      - {path: sys/mounts/apps, data: {type: kv-v2}}
      - {path: sys/auth/userpass, data: {type: userpass}}
      - {path: sys/policies/acl/web, data: {policy: 'path "apps/data/web" { capabilities = ["read"] }'}}
      - path: auth/userpass/users/ann
        data: {token_policies: [web], token_ttl: 8h}
        write_only: {password: "{{ vaulted_password }}"}
    prune: [auth/userpass/users]
  run_once: true
  delegate_to: localhost
"""

RETURN = r"""
written:
  description: The paths that were created or changed.
  returned: success, and failure after a change
  type: list
  elements: str
  sample: [sys/mounts/apps, auth/userpass/users/ann]
secrets_sent:
  description: The paths in RV(written) that were given a declared secret.
  returned: success, and failure after a change
  type: list
  elements: str
  sample: [auth/userpass/users/ann]
  version_added: 0.11.0
not_compared:
  description: The paths that were not compared in full, because the token may not read their credentials or the hashes
    of their secrets. Only check mode has any.
  returned: success
  type: list
  elements: str
  sample: [auth/userpass/users/ann]
  version_added: 0.11.0
secrets_refused:
  description: Whether the module has failed over O(objects[].write_only) values, or over the permissions for hashes.
  returned: after such a failure
  type: bool
  sample: true
  version_added: 0.11.0
deleted:
  description: The paths that were deleted.
  returned: success, and failure after a change
  type: list
  elements: str
  sample: [auth/userpass/users/bob]
drift:
  description:
    - The mounts, policies, roles, users, groups, settings, and entities with policies that have no entry.
    - The undeclared fields of declared objects that are not at their defaults.
    - The built-in and shipped policies that differ from their originals, and the places that the token cannot check.
  returned: with O(show_drift)
  type: list
  elements: dict
  version_added: 0.10.0
  contains:
    path:
      description: The path that an entry for the mount or object has.
      type: str
      sample: auth/approle/role/web
    kind:
      description: Why the path is listed.
      type: str
      choices: [no_entry, undeclared_fields, altered, unreadable]
      sample: undeclared_fields
      version_added: 0.11.0
    note:
      description: The cause or the remedy, for the kinds V(altered) and V(unreadable).
      type: str
      sample: the playbook policies writes it again
      version_added: 0.11.0
    has_entry:
      description: Whether the path is declared.
      type: bool
      sample: true
    fields:
      description: The stored values, with C((hidden)) for a secret. An object that is only listed has none. For the
        kind V(altered), the names of the C(rules) or C(fields) that differ.
      type: dict
      sample: {token_period: 3600}
policies:
  description:
    - The texts of three policies for these entries, by their names. A token needs one of them, and C(default).
    - C(holdfast-config-read) is for check mode, and shows no credential.
    - C(holdfast-config-drift) is for check mode with O(show_drift). It shows role IDs and the declared secrets.
    - C(holdfast-config-write) is for real runs.
  returned: with O(show_policies)
  type: dict
  sample: {holdfast-config-read: 'path "sys/auth" { capabilities = ["read"] }'}
  version_added: 0.10.0
summary:
  description: The lines of a report, which begins with RV(msg). In check mode, it says why a real run would be refused.
  returned: success
  type: list
  elements: str
  sample: ["configuration: 4 objects, all declared fields match", "drift: none"]
  version_added: 0.10.0
msg:
  description: A summary of the run.
  returned: always
  type: str
  sample: "configuration: 4 objects, 2 written, 1 deleted"
"""

import functools
import typing as t

from ansible.module_utils.basic import AnsibleModule

from ..module_utils._base.errors import Forbidden, RaftError, Refused
from ..module_utils._base.quiet_module import QuietModule
from ..module_utils._cluster import module_base, token
from ..module_utils._features.configure import entries, permissions, pruning
from ..module_utils._features.configure.change import Change
from ..module_utils._features.configure.ignored import Ignored
from ..module_utils._features.configure.namespaces import Namespace
from ..module_utils._features.drift import search, watched


def outcome(changes: t.Sequence[Change]) -> dict[str, t.Any]:
    """Return the part of the module's result that lists `changes`."""
    written = [change.entry.path for change in changes if change.entry.present]
    return {
        "changed": bool(changes),
        "written": list(dict.fromkeys(written)),
        "secrets_sent": [change.entry.path for change in changes if change.entry.present and change.sends_secrets],
        "deleted": [change.entry.path for change in changes if not change.entry.present],
        "diff": [change.diff() for change in changes],
    }


def obstacles(job: Namespace) -> list[str]:
    """Return a line for each reason why a real run would be refused, although a dry run is not."""
    lines = []
    try:
        job.check_confirmed()
    except Refused as exc:
        lines.append(f"A real run needs consent: {exc}")
    try:
        job.check_permissions(is_real_run=False)
    except Forbidden as exc:
        lines.append(f"This token could not apply these changes: {exc}")
    return lines


def counts_of(result: t.Mapping[str, t.Any], entry_count: int, check_mode: bool) -> str:
    """Return the line that says how many objects the run has changed, or would change."""
    verb = "would be " if check_mode else ""
    counts = [f"{len(result[action])} {verb}{action}" for action in ("written", "deleted") if result[action]]
    noun = "object" if entry_count == 1 else "objects"
    unchanged = "all compared fields match" if result["not_compared"] else "all declared fields match"
    return f"configuration: {entry_count} {noun}, {', '.join(counts) or unchanged}"


def about_secrets(sent: t.Sequence[str], job: Namespace, check_mode: bool) -> list[str]:
    """Return the lines that name the entries whose secrets were sent, or were not compared."""
    lines = []
    if sent:
        verb = "would be sent" if check_mode else "sent"
        lines.append(f"secrets {verb} to: {', '.join(sent)}")
    if without_hashes := job.paths(lambda run: run.partly_compared):
        lines.append(f"secrets not compared, as this token may not read their hashes: {', '.join(without_hashes)}")
    if skipped := job.paths(lambda run: sorted(run.skipped)):
        lines.append(f"not compared in full, as this token may not read credentials: {', '.join(skipped)}")
    return lines


def printed_policies(job: Namespace, ignored: Ignored) -> dict[str, str]:
    """Return the texts of the policies that the entries and the drift report need, by their names."""
    return permissions.policies(job.needs(functools.partial(watched.needs, ignored)))


def run(module: AnsibleModule) -> dict[str, t.Any]:
    params = module.params
    try:
        wanted = entries.parse(params["objects"])
        prune = pruning.parse(params["prune"])
        resend = [entries.api_path(path) for path in params["resend"]]
        ignored = Ignored.parse(params["drift_ignore"])
        configuration = entries.Configuration(
            wanted,
            prune,
            resend,
            params["resend_write_only"],
            params["allow_unmount"],
            may_skip_credentials=module.check_mode and not params["show_drift"],
        )
        leader = module_base.cluster_of(module).leader()
        token.renew(leader)
        job = Namespace(leader, module_base.waiter_of(module), configuration)
        changes = job.plan()
        policies = printed_policies(job, ignored) if params["show_policies"] else {}
        if not module.check_mode:
            job.check_confirmed()
            job.check_permissions()
    except RaftError as exc:
        exc.args = (f"Nothing was configured: {exc}",)
        raise
    try:
        if not module.check_mode:
            job.write()
            job.delete()
        drift = []
        if params["show_drift"]:
            drift = search.find(job, ignored, functools.partial(printed_policies, job, ignored))
    except RaftError as exc:
        exc.details.update(outcome(job.done))
        raise
    finally:
        for warning in job.warnings:
            module_base.warn(module, warning)
    result = outcome(changes if module.check_mode else job.done)
    result["not_compared"] = job.paths(lambda run: dict.fromkeys([*run.partly_compared, *sorted(run.skipped)]))
    result["msg"] = counts_of(result, len(wanted), module.check_mode)
    summary = [result["msg"]]
    if module.check_mode:
        summary += obstacles(job)
    summary += about_secrets(result["secrets_sent"], job, module.check_mode)
    if params["show_drift"]:
        result["drift"] = [item.as_dict() for item in drift]
        summary += [f"drift: {item.describe()}" for item in drift] or ["drift: none"]
    if policies:
        result["policies"] = policies
    for name, text in policies.items():
        summary += [f"# The policy {name}", *text.splitlines()]
    return {**result, "summary": summary}


def main() -> None:
    options: module_base.Spec = {
        **module_base.authentication(namespaced=True),
        "objects": {
            "type": "list",
            "elements": "dict",
            "required": True,
            "options": {
                "path": {"type": "str", "required": True},
                "data": {"type": "dict"},
                "write_only": {"type": "dict"},  # Masking by value would show where else a password occurs.
                "create_only": {"type": "dict"},
                "state": {"type": "str", "choices": ["present", "absent"], "default": "present"},
                "delete_data": {"type": "bool", "default": False},
            },
        },
        "prune": {"type": "list", "elements": "str", "default": []},
        "resend": {"type": "list", "elements": "str", "default": []},
        "resend_write_only": {"type": "bool", "default": False},
        "allow_unmount": {"type": "bool", "default": False},
        "show_drift": {"type": "bool", "default": False},
        "drift_ignore": {"type": "list", "elements": "str", "default": []},
        "show_policies": {"type": "bool", "default": False},
        "wait_timeout": {"type": "int", "default": 60},
    }
    module = module_base.api_module(options, QuietModule)
    module_base.run(module, run, assumed={"written": [], "deleted": [], "secrets_sent": [], "not_compared": []})


if __name__ == "__main__":
    main()
