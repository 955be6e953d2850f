#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: holdfast_node
short_description: Install, configure and run a node of holdfast, OpenBao or Vault
version_added: 0.1.0
description:
  - Brings one node on a host to the state that the options describe, in one call.
  - A node that runs with an older configuration or version keeps both until it is restarted (O(restart), O(state=restarted)). The new
    version checks the configuration first, and a node that does not start with it runs with the old files again.
  - What O(archive) holds decides which server it is, and the server gives its name to the unit, the account and the directories
    of a new installation, such as C(openbao.service) and C(/etc/openbao).
  - It leaves alone what others have on the host. When a port that the node needs is held by another process, or there is a systemd unit of
    its name or a directory of another program, it refuses before anything changes.
  - Under systemd the server sees nothing below C(/home), C(/root), C(/run/user), C(/tmp) and C(/var/tmp), and writes only to its data
    directory. An interpreter, directory or file that it could not use is refused, too, unless the unit has a drop-in of yours.
  - The role P(holdfast.raft.holdfast_node#role) has a variable for each option.
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes.full
options:
  state:
    description:
      - V(present) installs, configures and starts it.
      - V(planned) changes nothing. RV(planned) names what V(present) would do.
      - V(restarted) does the same as V(present), and restarts a node that runs. Make sure that the cluster can do without it.
      - V(previous) has a node that was switched to another configuration or version run with those before.
      - V(absent) stops it and removes its configuration, data and logs; with the last instance of a host also the installed versions and
        the account.
    type: str
    choices: [present, planned, restarted, previous, absent]
    default: present
  restart:
    description: Whether V(present) restarts a node that runs with an older configuration or version.
    type: bool
    default: false
  way_back:
    description:
      - Whether a server that does not start with another configuration or version runs with those before again. Not to be when
        M(holdfast.raft.raft_gate) says so.
    type: bool
    default: true
    version_added: 0.2.0
  seen:
    description:
      - What the task with O(state=planned) has returned in the same run. When it found nothing to do, and this task is given the same, the
        host is not asked again.
    type: dict
  instance:
    description: Name of the instance. Instances on one host need different names and ports.
    type: str
    default: default
  node_id:
    description: The identity of the server in its cluster. It must never change. Required unless O(state) is V(previous) or V(absent).
    type: str
  api_addr:
    description:
      - The API address at which clients and other servers reach it. Required unless O(state) is V(previous) or V(absent).
    type: str
  cluster_addr:
    description: The cluster address at which other servers reach it. By default the host of O(api_addr), one port higher.
    type: str
  listen_address:
    description: Listen address of the API. By default all addresses, on the port of O(api_addr).
    type: str
  cluster_listen_address:
    description: Listen address of the cluster port. By default all addresses, on the port of O(cluster_addr).
    type: str
  cluster_name:
    description: Name of the cluster.
    type: str
    default: holdfast
  remove_only:
    description:
      - With O(state=absent), which servers may be removed. V(cluster) is one that O(cluster_name) names, V(left) besides one that is no
        member any more. Another server stays with its data, and RV(kept) says why.
    type: str
    choices: [any, cluster, left]
    default: any
  non_voter:
    description: With O(retry_join), join as a non-voter.
    type: bool
    default: false
  archive:
    description:
      - What to install, a file on the controller. A release of OpenBao or Vault as its makers publish it (C(.tar.gz), C(.zip) or C(.deb),
        under its own name), or the archive of a holdfast node.
      - V(auto) builds the archive of holdfast there (pip and a package index are needed) for the Python of the host.
      - A file that is damaged, for another processor than the host's, or of another server than the data there, is refused before
        anything changes.
    type: path
    default: auto
  extras:
    description:
      - The extras that V(auto) builds the archive with, such as V(aws) or V(postgresql), what a provider of C(auto_join), a storage or a
        seal needs beside the node itself. A configuration that needs another one is refused before anything changes.
    type: list
    elements: str
    default: []
  archive_cache:
    description: Where V(auto) caches the archives that it built, on the controller. What was read of a release file is kept there, too.
    type: path
    default: ~/.cache/holdfast
  python:
    description: The Python interpreter on the host that runs the node; 3.11 or later. One in a home directory is hidden from it.
    type: str
    default: python3
  prefix:
    description: Where versions of the node are installed; C(current) points to the last one. With another server than holdfast the default
      is C(/opt/openbao) or C(/opt/vault), and so for the directories and the account below.
    type: path
    default: /opt/holdfast
  config_dir:
    description: Directory of the configurations.
    type: path
    default: /etc/holdfast
  data_dir:
    description: Directory of the data.
    type: path
    default: /var/lib/holdfast
  run_dir:
    description: Directory of the supervisor's state, without systemd.
    type: path
    default: /run/holdfast
  log_dir:
    description: Directory of the logs, without systemd.
    type: path
    default: /var/log/holdfast
  user:
    description: The account under which the node runs.
    type: str
    default: holdfast
  group:
    description: Group of the account. By default one of the same name.
    type: str
  create_user:
    description: Whether to create the account. Otherwise the node runs as the user of the task.
    type: bool
    default: true
  tls_cert_src:
    description:
      - Certificate of the API listener, a file on the controller; without one the listener has no TLS. It is refused when it is not valid
        now, or does not fit key and CA.
    type: path
  tls_key_src:
    description: Key of the certificate, a file on the controller.
    type: path
  tls_ca_src:
    description: CA of the API, a file on the controller.
    type: path
  tls_cert_content:
    description: As O(tls_cert_src), but the text itself.
    type: str
  tls_key_content:
    description: As O(tls_key_src), but the text itself.
    type: str
  tls_ca_content:
    description: As O(tls_ca_src), but the text itself.
    type: str
  tls_min_version:
    description: Minimum TLS version.
    type: str
    choices: [tls12, tls13]
    default: tls13
  log_level:
    description: Log level. A change needs no restart.
    type: str
    choices: [trace, debug, info, warn, error]
    default: info
  log_format:
    description: Log format.
    type: str
    choices: [json, standard]
    default: json
  settings:
    description: Further keys of the configuration. A change of C(default_lease_ttl) or C(max_lease_ttl) needs no restart.
    type: dict
    default: {}
  storage:
    description:
      - Where the data is. V(raft) keeps it on every server; with V(postgresql) it is in a database, and Raft says which server serves
        (C(ha_storage)). A server that has data is never moved to another storage.
    type: str
    choices: [raft, postgresql]
    default: raft
  storage_settings:
    description: Further keys of the stanza C(storage).
    type: dict
    default: {}
  postgresql_url:
    description:
      - With V(postgresql), where the database is, as for libpq. It goes to the process like O(service_environment), and is shown nowhere.
    type: str
  postgresql_table:
    description: With V(postgresql), the table; also C(schema.table). Clusters that share a database need different ones.
    type: str
    default: openbao_kv_store
  ha_storage_settings:
    description: With V(postgresql), further keys of the stanza C(ha_storage).
    type: dict
    default: {}
  listener_settings:
    description: Further keys of the stanza C(listener). A change of C(custom_response_headers),
      C(disable_unauthed_generate_root_endpoints) or C(disable_unauthed_rekey_endpoints) needs no restart.
    type: dict
    default: {}
  retry_join:
    description:
      - Stanzas C(retry_join) of the configuration; a server that is not initialised asks all of them, again and again. A stanza without a
        CA trusts that of O(tls_ca_src). Secrets must not stand in an expression; see O(service_environment).
    type: list
    elements: dict
    default: []
    suboptions:
      leader_api_addr:
        description: The API address of a server of the cluster.
        type: str
      auto_join:
        description: An expression that finds servers, such as C(provider=dns host=vault.example).
        type: str
      auto_join_scheme:
        description: The scheme of the addresses that it finds.
        type: str
      auto_join_port:
        description: Their port.
        type: int
      leader_tls_servername:
        description: The name that their certificate must have.
        type: str
      leader_ca_cert:
        description: Their CA, as PEM.
        type: str
      leader_ca_cert_file:
        description: Their CA, a file on the host.
        type: path
      leader_client_cert:
        description: A client certificate, as PEM.
        type: str
      leader_client_cert_file:
        description: A client certificate, a file on the host.
        type: path
      leader_client_key:
        description: Its key, as PEM.
        type: str
      leader_client_key_file:
        description: Its key, a file on the host.
        type: path
  service_environment:
    description:
      - Environment variables of the node's process, such as V(AWS_SECRET_ACCESS_KEY), what must not stand in the configuration. A
        dictionary. They are kept in a file that only root may read (only the user of the task, without O(create_user)) and shown nowhere.
        A change is a reason to restart, as one of the configuration is.
    type: json
    default: '{}'
  seal:
    description:
      - What protects the root key, by kind, such as V(transit) or V(awskms), with the keys of the block C(seal) in the server's own
        configuration. Nobody but the server can read that then, and no value is shown anywhere. Without it, shares unseal the servers.
    type: json
    default: '{}'
  seal_key_src:
    description: A file on the controller with the key of the seal V(static), in hex or base64, where O(seal) gives none.
    type: path
  previous_seal_key_src:
    description:
      - A file on the controller with the key that was used before that of O(seal_key_src). The server opens what either key has sealed.
      - It is ignored while it does not exist.
    type: path
    version_added: 0.3.0
  audit:
    description:
      - Where the server logs all requests, a list of dictionaries with C(type), C(path), C(description) and C(options), as in the
        API. The directory of a file is made. What Vault logs has to be enabled by M(holdfast.raft.audit_devices) besides.
    type: json
    default: '[]'
  service_manager:
    description: What runs the node. V(auto) is systemd where that is PID 1, else a supervised process.
    type: str
    choices: [auto, systemd, process]
    default: auto
  _given:
    description: What the action plugin has found out on the controller. Not for tasks, which cannot set it.
    type: dict
seealso:
  - ref: ansible_collections.holdfast.raft.holdfast_node_role
    description: The role with the same options.
  - module: holdfast.raft.raft_join
"""

EXAMPLES = r"""
- name: A server with certificates from elsewhere
  holdfast.raft.holdfast_node:
    node_id: vault1
    api_addr: https://vault1.example:8200
    tls_cert_src: files/vault1.pem
    tls_key_src: files/vault1.key
    tls_ca_src: files/ca.pem
  become: true

- name: See what a run would do on this host
  holdfast.raft.holdfast_node:
    state: planned
    node_id: vault1
    api_addr: https://vault1.example:8200
  become: true
  register: result

- name: A server of OpenBao
  holdfast.raft.holdfast_node:
    archive: /srv/openbao_2.6.2_linux_amd64.tar.gz
    node_id: vault1
    api_addr: https://vault1.example:8200
  become: true

- name: Remove it, with its data
  holdfast.raft.holdfast_node:
    state: absent
  become: true

- name: A server that searches its cluster by itself, with settings of its own
  holdfast.raft.holdfast_node:
    node_id: vault2
    api_addr: https://vault2.example:8200
    retry_join:
      - auto_join: provider=dns host=vault.example
    log_level: debug
    settings:
      default_lease_ttl: 24h
    listener_settings:
      custom_response_headers:
        default:
          X-Zone: [b]
  become: true

- name: A second server on the same host, with its own ports
  holdfast.raft.holdfast_node:
    instance: test
    node_id: test1
    api_addr: https://vault1.example:8300
    cluster_addr: https://vault1.example:8301
  become: true

- name: A server that has its data in PostgreSQL
  holdfast.raft.holdfast_node:
    node_id: vault1
    api_addr: https://vault1.example:8200
    storage: postgresql
    postgresql_url: "{{ holdfast_postgresql_url }}"
  become: true
"""

RETURN = r"""
server:
  description: Which server it is, and its version when O(archive) is a release file. With O(state=absent) the one that is there.
  returned: success
  type: str
  sample: OpenBao 2.6.2
configuration:
  description: The configuration on the host.
  returned: success
  type: str
  sample: /etc/openbao/default/openbao.hcl
digest:
  description: Tells the next task of the same run, as O(seen), whether it asks for the same.
  returned: O(state) is V(present), V(planned) or V(restarted)
  type: str
  sample: 9b1c…
planned:
  description: What O(state=present) would do, a text each.
  returned: O(state=planned)
  type: list
  elements: str
  sample: ["file /etc/holdfast/default/holdfast.hcl", "start"]
done:
  description: What was changed, or would be in check mode.
  returned: success
  type: list
  elements: str
  sample: ["file /etc/holdfast/default/tls.pem", "reload"]
restart:
  description: Whether it runs with an older configuration or version than the options say.
  returned: O(state) is V(present), V(planned) or V(restarted)
  type: bool
  sample: false
version:
  description: The installation that it runs from, or will after a restart.
  returned: O(state) is V(present), V(planned) or V(restarted)
  type: str
  sample: 0.1.0-1f2e3d4c-cpython-311-x86_64-linux-gnu
kept:
  description:
    - Why nothing was removed, for the sake of O(remove_only) or of another program that has the unit or a directory of that name; empty
      when there is no server any more.
  returned: O(state) is V(absent)
  type: str
  sample: "the server on this host belongs to the cluster test, not to production: it and its data stay"
running:
  description: Whether the node ran when the task began.
  returned: success
  type: bool
  sample: true
has_data:
  description: Whether its data directory held Raft state then.
  returned: success
  type: bool
  sample: true
storage:
  description: Where its configuration had the data.
  returned: success
  type: str
  sample: raft
seal:
  description: The seal blocks that the host had and those that it gets, without their secrets, for M(holdfast.raft.raft_preflight).
  returned: O(state) is V(present), V(planned) or V(restarted)
  type: dict
  sample: {configured: {}, wanted: {transit: {disabled: false, fingerprints: {}, key_name: unseal}}, missing: [transit.mount_path]}
  version_added: 0.3.0
ca:
  description: The CA that the host had, as PEM.
  returned: success
  type: str
  sample: "-----BEGIN CERTIFICATE-----…"
certificate:
  description: The certificate that the host had, as PEM.
  returned: success
  type: str
  sample: "-----BEGIN CERTIFICATE-----…"
log_command:
  description: What shows the log of the node on its host.
  returned: success
  type: str
  sample: journalctl -u holdfast
"""

import os
import typing as t

from ansible.module_utils.basic import AnsibleModule

from ansible_collections.holdfast.raft.plugins.module_utils._errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._host.config import NAMED
from ansible_collections.holdfast.raft.plugins.module_utils._host.instance import ArchiveNeeded, Node
from ansible_collections.holdfast.raft.plugins.module_utils._lists import tidy

TEXT = {"type": "str"}
SWITCH = {"type": "bool", "default": False}
TABLE = {"type": "dict", "default": {}}


def text(default: str, *choices: str, kind: str = "str") -> dict[str, t.Any]:
    """An option with a default, and the values that it may have."""
    return {"type": kind, "default": default, **({"choices": list(choices)} if choices else {})}


JOIN = {
    **dict.fromkeys(("leader_api_addr", "auto_join", "auto_join_scheme", "leader_tls_servername"), TEXT),
    **dict.fromkeys(("leader_ca_cert", "leader_client_cert"), TEXT),
    "auto_join_port": {"type": "int"},
    "leader_client_key": {"type": "str", "no_log": True},
    **{f"{name}_file": {"type": "path", "no_log": False} for name in ("leader_ca_cert", "leader_client_cert", "leader_client_key")},
}
SPEC = {
    "state": text("present", "present", "planned", "restarted", "previous", "absent"),
    "restart": SWITCH,
    "way_back": {"type": "bool", "default": True},
    "seen": {"type": "dict"},
    "instance": text("default"),
    **dict.fromkeys(("node_id", "api_addr", "cluster_addr", "listen_address", "cluster_listen_address", "group"), TEXT),
    "cluster_name": text("holdfast"),
    "remove_only": text("any", "any", "cluster", "left"),
    "non_voter": SWITCH,
    "archive": text("auto", kind="path"),
    "extras": {"type": "list", "elements": "str", "default": []},
    "archive_cache": text("~/.cache/holdfast", kind="path"),
    "python": text("python3"),
    **{name: text(value, kind="str" if name == "user" else "path") for name, value in NAMED.items()},
    "create_user": {"type": "bool", "default": True},
    **{name: {"type": "path", "no_log": False} for name in ("tls_cert_src", "tls_key_src", "tls_ca_src")},
    "tls_cert_content": TEXT,
    "tls_key_content": {"type": "str", "no_log": True},
    "tls_ca_content": TEXT,
    "tls_min_version": text("tls13", "tls12", "tls13"),
    "log_level": text("info", "trace", "debug", "info", "warn", "error"),
    "log_format": text("json", "json", "standard"),
    "settings": TABLE,
    "storage": text("raft", "raft", "postgresql"),
    "storage_settings": TABLE,
    "postgresql_url": {"type": "str", "no_log": True},
    "postgresql_table": text("openbao_kv_store"),
    "ha_storage_settings": TABLE,
    "listener_settings": TABLE,
    "retry_join": {"type": "list", "elements": "dict", "default": [], "options": JOIN},
    # As one text, since the values of a dictionary would be masked one by one, also where they only look like a secret.
    "service_environment": {"type": "json", "default": "{}", "no_log": True},
    "seal": {"type": "json", "default": "{}", "no_log": True},
    **{name: {"type": "path", "no_log": False} for name in ("seal_key_src", "previous_seal_key_src")},
    "audit": {"type": "json", "default": "[]", "no_log": True},
    "service_manager": text("auto", "auto", "systemd", "process"),
    # From the action plugin: {version, extras, path, release, supervisor, tls, ca, looks}. No path while the archive is not on this host;
    # release: what _host.release.read found, null for holdfast; tls and ca tell whether there will be such files, where a prediction
    # cannot read them yet; looks: no server will be installed, in somebody's way.
    "_given": {"type": "dict"},
}


def run(module: AnsibleModule) -> dict[str, t.Any]:
    """The result. Raises RaftError."""
    state = module.params["state"]
    os.umask(0o022)  # that of root may close new directories to the server's account
    node = Node(module, dry=module.check_mode or state == "planned")
    if state == "absent":
        found = node.absent()
    elif state == "previous":
        found = node.previous()
    else:
        if not module.params["_given"]:
            raise RaftError("this module needs its action plugin: call it as holdfast.raft.holdfast_node")
        found = node.present(switch=module.params["restart"] or state == "restarted", always=state == "restarted")
    done = node.changes.done
    if state == "planned":
        return {"changed": False, "planned": done, "done": [], **found}
    return {"changed": bool(done), "done": done, **({"diff": node.changes.diff} if module._diff else {}), **found}


def main() -> None:
    needed = [("state", state, ("node_id", "api_addr")) for state in ("present", "planned", "restarted")]
    module = AnsibleModule(argument_spec=SPEC, required_if=needed, supports_check_mode=True)
    try:
        tidy(module.params)
        module.exit_json(**run(module))
    except ArchiveNeeded as exc:
        module.exit_json(changed=False, archive_for=exc.target)
    except (RaftError, OSError) as exc:
        module.fail_json(msg=str(exc))


if __name__ == "__main__":
    main()
