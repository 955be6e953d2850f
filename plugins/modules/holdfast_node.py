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
  - Brings one node on a host to the state that the options describe, in a single task.
  - A running node keeps its old configuration and version until it is restarted (O(restart), O(state=restarted)). The
    new version validates the configuration first. If the node then fails to start, it is rolled back to the old files.
  - A certificate that lacks a name of the installed one also waits for a pending restart, and is rolled back with it.
  - The contents of O(archive) determine the product. A new installation names its unit, account and directories after
    the product, such as C(openbao.service) and C(/etc/openbao).
  - Other software on the host is left alone. The task fails before it changes anything if another process holds a port
    that the node needs, or if its systemd unit or one of its directories belongs to another program.
  - Under systemd, the server cannot see C(/home), C(/root), C(/run/user), C(/tmp) or C(/var/tmp), and can write only to
    its data directory. An interpreter, directory or file that it could not use is rejected, unless you have added a
    drop-in to the unit.
  - The role P(holdfast.raft.holdfast_node#role) has a variable for each option.
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes
options:
  state:
    description:
      - V(present) installs, configures and starts the node.
      - V(configured) is like V(present), but does not start a stopped node.
      - V(planned) only inspects the host and checks the settings. It changes nothing.
      - V(restarted) is like V(present), but also restarts a running node. Make sure first that the cluster keeps its
        quorum without the node.
      - V(renewed) only replaces the certificates of an installed node, and lets a running one load them.
      - V(previous) rolls back to the previous configuration and version.
      - V(absent) stops the node and removes its configuration, data and logs. Removing the last instance on a host also
        removes the installed versions and the account.
    type: str
    choices: [present, configured, planned, restarted, renewed, previous, absent]
    default: present
  restart:
    description: Whether V(present) restarts a node that is running an outdated configuration or version. One
      without data always restarts for other plugins.
    type: bool
    default: false
  way_back:
    description: Roll back if the server fails to start with a new configuration or version. Disable this when
      M(holdfast.raft.raft_gate) reports that rollback is unsafe.
    type: bool
    default: true
    aliases: [rollback]
    version_added: 0.2.0
  backup_id:
    description: A unique name for the backup that a restart makes. With it, O(state=previous) restores only a backup of
      that name, so that it does not undo an earlier change if the restart has failed before making one.
    type: str
    version_added: 0.5.0
  seen:
    description: The result of an earlier task with O(state=planned) in the same run. If that task had the same options
      and found nothing to do, the host is not contacted again.
    type: dict
  instance:
    description: Name of the instance. Instances on one host need different names and ports.
    type: str
    default: default
  node_id:
    description: The server's ID in its cluster. It must never change. Required unless O(state) is V(previous) or
      V(absent).
    type: str
  api_addr:
    description: The API address that clients and other servers use to reach the node. Without a scheme, it is an
      C(https) address. Required unless O(state) is V(previous) or V(absent).
    type: str
  cluster_addr:
    description: The cluster address that other servers use to reach the node. Defaults to the host of O(api_addr) and
      the next higher port.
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
      - With O(state=absent), limits which servers may be removed. V(any) sets no limit. V(cluster) requires that the
        server belongs to O(cluster_name). V(left) also requires that it is no longer a member, and keeps a running
        server that does not respond. V(removed) is like V(left), but removes such a server. Use it if the leader has
        confirmed the removal.
      - Any other server is kept with its data, and a warning gives the reason.
    type: str
    choices: [any, cluster, left, removed]
    default: any
  non_voter:
    description: With O(retry_join), join as a non-voter.
    type: bool
    default: false
  archive:
    description:
      - The file on the controller to install. It is either an official release of OpenBao or Vault (C(.tar.gz), C(.zip)
        or C(.deb), with its original file name) or a holdfast node archive.
      - A version such as V(openbao 2.7.4) or V(vault 2.0.1), or a URL, is downloaded into O(archive_cache) and
        verified. The variables C(holdfast_release_mirror), C(holdfast_release_key) and C(holdfast_release_checksum)
        apply.
      - V(auto) builds a holdfast archive on the controller for the host's Python. This needs pip and a package index.
      - The task fails before it changes anything if the file is damaged, is built for another CPU architecture, or
        contains a different product from the one that wrote the host's data.
    type: path
    default: auto
  extras:
    description: The optional dependencies to include when V(auto) builds the archive, such as V(aws) or V(postgresql).
      Some C(auto_join) providers, storage backends and seals need one. A configuration that needs a missing extra is
      rejected before anything changes.
    type: list
    elements: str
    default: []
  plugins:
    description: The plugins of OpenBao 2.6 or later to install and declare, such as V(auth-ldap 0.2.0). The controller
      downloads and verifies them like a release. An entry can also be a dictionary with C(name), C(version), C(src) and
      C(checksum), where C(src) is a URL or a file on the controller. A change needs a restart. Only the playbooks move
      existing mounts to a plugin.
    type: list
    elements: raw
    default: []
    version_added: 0.11.0
  archive_cache:
    description: The directory on the controller that caches the archives built by V(auto) and downloaded releases.
      In an AWX job, the default is C(release-cache) in C(holdfast_home).
    type: path
    default: ~/.cache/holdfast
  python:
    description: The Python interpreter on the host that runs the node, version 3.11 or later. Under systemd it must not
      be in a home directory. With V(python3), an installation keeps its interpreter, and a new one gets a newer Python
      if that is too old.
    type: str
    default: python3
  prefix:
    description:
      - The directory for the installed versions. The link C(current) points to the one that was installed last.
      - For OpenBao and Vault, the default is C(/opt/openbao) or C(/opt/vault). The defaults of the other directories
        and of the account change in the same way.
    type: path
    default: /opt/holdfast
  config_dir:
    description: The configuration directory.
    type: path
    default: /etc/holdfast
  data_dir:
    description: The data directory. If it changes, the data is not moved.
    type: path
    default: /var/lib/holdfast
  storage_path:
    description:
      - The exact directory of the server's data, instead of one below O(data_dir). It cannot change later.
      - An existing directory keeps its owner and mode. O(state=absent) removes only the server's own files from it, and
        keeps the account.
    type: path
    version_added: 0.5.0
  unit:
    description: The name of the systemd unit, without C(.service). By default, it is named after the product and
      O(instance). It must not change later.
    type: str
    version_added: 0.5.0
  unit_settings:
    description: Additional directives of the systemd unit, such as C(LimitNOFILE), C(ReadWritePaths) or C(After). A
      list repeats a directive. A change needs a restart.
    type: dict
    default: {}
    version_added: 0.5.0
  run_dir:
    description: The directory for the supervisor's state. Used only without systemd.
    type: path
    default: /run/holdfast
  log_dir:
    description: The log directory. Used only without systemd.
    type: path
    default: /var/log/holdfast
  user:
    description: The account under which the node runs.
    type: str
    default: holdfast
  group:
    description: The account's group. Defaults to a group with the same name as the account.
    type: str
  create_user:
    description: Whether to create the account. Otherwise the node runs as the user of the task.
    type: bool
    default: true
  tls_cert_src:
    description: A file on the controller with the API listener's certificate. Without a certificate, the listener does
      not use TLS, and an C(https) address is refused unless O(listener_settings) has C(tls_disable). The
      certificate must be currently valid and must match the key and the CA.
    type: path
  tls_key_src:
    description: A file on the controller with the certificate's private key.
    type: path
  tls_ca_src:
    description: A file on the controller with the CA certificate of the API.
    type: path
  tls_cert_content:
    description: The certificate as a PEM string, instead of O(tls_cert_src).
    type: str
  tls_key_content:
    description: The private key as a PEM string, instead of O(tls_key_src).
    type: str
  tls_ca_content:
    description: The CA certificate as a PEM string, instead of O(tls_ca_src).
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
    description:
      - Additional top-level configuration keys. holdfast applies C(default_lease_ttl) and C(max_lease_ttl) without a
        restart, and Vault applies C(enable_unauthenticated_access).
      - Below C(listener), C(plugin), C(service_registration) and C(user_lockout), nested keys are the labels of a
        block, and a list repeats the block.
      - For OpenBao and Vault, C(plugin_directory) is created.
    type: dict
    default: {}
  hcl:
    description: Plain HCL that is appended to the configuration. It may contain secrets, because its values are never
      shown. It must not set the storage, the seal, audit devices or anything else that has an option of its own. A
      change needs a restart.
    type: str
    version_added: 0.3.0
  storage:
    description: The storage backend. V(raft) stores the data on every server. V(postgresql) stores it in a database,
      and uses Raft only to elect the active server (C(ha_storage)). A server that has data is never moved to another
      backend.
    type: str
    choices: [raft, postgresql]
    default: raft
  storage_settings:
    description: Additional keys for the C(storage) stanza.
    type: dict
    default: {}
  postgresql_url:
    description: With V(postgresql), the libpq connection string. The server receives it like O(service_environment).
      It is never shown.
    type: str
  postgresql_table:
    description: With V(postgresql), the name of the table, optionally as C(schema.table). Clusters that share a
      database need different tables.
    type: str
    default: openbao_kv_store
  ha_storage_settings:
    description: With V(postgresql), additional keys for the C(ha_storage) stanza.
    type: dict
    default: {}
  listener_settings:
    description:
      - Additional keys for the C(listener) stanza. A change to C(custom_response_headers) needs no restart. On
        holdfast, nor does one to C(disable_unauthed_generate_root_endpoints) or C(disable_unauthed_rekey_endpoints).
      - With C(tls_cert_file) and C(tls_key_file), the server uses the host's own certificate, and needs none from the
        controller.
    type: dict
    default: {}
  retry_join:
    description: The C(retry_join) stanzas of the configuration. An uninitialised server keeps trying all of them. A
      stanza without a CA trusts O(tls_ca_src). Do not put secrets in an C(auto_join) expression; use
      O(service_environment).
    type: list
    elements: dict
    default: []
    suboptions:
      leader_api_addr:
        description: The API address of a server of the cluster.
        type: str
      auto_join:
        description: A discovery expression, such as C(provider=dns host=vault.example).
        type: str
      auto_join_scheme:
        description: The URL scheme for discovered addresses.
        type: str
      auto_join_port:
        description: The port for discovered addresses.
        type: int
      leader_tls_servername:
        description: The name to verify the leader's certificate against.
        type: str
      leader_ca_cert:
        description: The CA certificate that verifies the leader, as PEM.
        type: str
      leader_ca_cert_file:
        description: A file on the host with the CA certificate that verifies the leader.
        type: path
      leader_client_cert:
        description: A client certificate, as PEM.
        type: str
      leader_client_cert_file:
        description: A file on the host with a client certificate.
        type: path
      leader_client_key:
        description: The client certificate's private key, as PEM.
        type: str
      leader_client_key_file:
        description: A file on the host with the client certificate's private key.
        type: path
  service_environment:
    description: A dictionary of environment variables for the node's process. Use it for secrets that must not be in
      the configuration, such as V(AWS_SECRET_ACCESS_KEY). The values are never shown, and are stored in a file that
      only root can read (or only the task's user, without O(create_user)). A change needs a restart.
    type: json
    default: '{}'
  seal:
    description: The auto-unseal configuration. It maps a seal type, such as V(transit) or V(awskms), to the keys of the
      server's C(seal) block. Only the server can read the resulting configuration, and no value is ever shown. Without
      this option, the servers need unseal keys.
    type: json
    default: '{}'
  seal_key_src:
    description: A file on the controller with the key for the V(static) seal, in hex or base64. Used if O(seal)
      contains no key.
    type: path
  previous_seal_key_src:
    description:
      - A file on the controller with the key that preceded O(seal_key_src). The server can decrypt data that was sealed
        with either key.
      - Ignored if the file does not exist.
    type: path
    version_added: 0.3.0
  audit:
    description: The audit devices, as a list of dictionaries with C(type), C(path), C(description) and C(options), as
      in the API. The directory of a log file is created. On Vault, also enable the devices with
      M(holdfast.raft.audit_devices).
    type: json
    default: '[]'
  audit_log_days:
    description:
      - The number of daily audit logs that logrotate keeps. V(-1) keeps all, and V(0) installs no logrotate file.
      - The file is installed under systemd or with O(create_user). It leaves out logs that another logrotate file
        names.
    type: int
    default: -1
    version_added: 0.3.0
  service_manager:
    description: How the node is run. V(auto) uses systemd if it is PID 1, and a supervised process otherwise.
    type: str
    choices: [auto, systemd, process]
    default: auto
  _given:
    description: Internal. The action plugin uses it to pass in data from the controller. Tasks cannot set it.
    type: dict
seealso:
  - ref: ansible_collections.holdfast.raft.holdfast_node_role
    description: The role with the same options.
  - module: holdfast.raft.raft_join
"""

EXAMPLES = r"""
- name: Install a server with your own certificates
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

- name: Install an OpenBao server
  holdfast.raft.holdfast_node:
    archive: /srv/openbao_2.7.4_linux_amd64.tar.gz
    node_id: vault1
    api_addr: https://vault1.example:8200
  become: true

- name: Remove the server and its data
  holdfast.raft.holdfast_node:
    state: absent
  become: true

- name: Install a server that discovers its cluster and has custom settings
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

- name: Install a second server on the same host, with its own ports
  holdfast.raft.holdfast_node:
    instance: test
    node_id: test1
    api_addr: https://vault1.example:8300
    cluster_addr: https://vault1.example:8301
  become: true

- name: Install a server that stores its data in PostgreSQL
  holdfast.raft.holdfast_node:
    node_id: vault1
    api_addr: https://vault1.example:8200
    storage: postgresql
    postgresql_url: "{{ holdfast_postgresql_url }}"
  become: true
"""

RETURN = r"""
pending_diff:
  description: In diff mode, the lines that show the change that waits for a restart. Secrets are hidden.
  returned: with RV(restart)
  sample: ["-ui = false", "+ui = true"]
  type: list
  elements: str
  version_added: 0.5.0
server:
  description: The product, with its version if O(archive) is a release file. With O(state=absent), the product that was
    installed.
  returned: success
  type: str
  sample: OpenBao 2.7.4
configuration:
  description: The path of the configuration file on the host.
  returned: success
  type: str
  sample: /etc/openbao/default/openbao.hcl
digest:
  description: A hash of the request. A later task that gets this result as O(seen) uses it to check that its options
    are the same.
  returned: O(state) is V(present), V(planned) or V(restarted)
  type: str
  sample: 9b1c…
audit_blocks:
  description: The paths of the audit devices in the current configuration, and of those that are new or changed in the
    wanted one.
  returned: O(state) is V(present), V(planned) or V(restarted)
  type: dict
  sample: {configured: [], added: [file/]}
  version_added: 0.4.0
changes_leader_setup:
  description: Private. Whether the server gets other audit blocks, plugin settings or environment variables.
  returned: O(state) is V(present), V(planned) or V(restarted)
  type: bool
  sample: false
  version_added: 0.8.0
has_plugin_directory:
  description: Private. Whether the current or the wanted configuration has a C(plugin_directory).
  returned: O(state) is V(present), V(planned) or V(restarted)
  type: bool
  sample: false
  version_added: 0.9.0
planned:
  description: The changes that O(state=present) would make, one string each.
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
  description: Whether the node is running an outdated configuration or version, and so needs a restart.
  returned: O(state) is V(present), V(planned) or V(restarted)
  type: bool
  sample: false
change:
  description: An ID for the change of the configuration that the pending restart applies, or else that the last restart
    has applied. Empty if that change concerns the version or the seal.
  returned: O(state) is V(present), V(planned) or V(restarted)
  type: str
  sample: 5d41402abc4b
  version_added: 0.4.0
new_defaults:
  description: Whether the pending restart would apply nothing but defaults that a newer collection has added.
  returned: O(state) is V(present), V(planned) or V(restarted)
  type: bool
  sample: false
  version_added: 0.4.0
version:
  description: The installed version that the node runs, or will run after a restart.
  returned: O(state) is V(present), V(planned) or V(restarted)
  type: str
  sample: 0.1.0-1f2e3d4c-cpython-311-x86_64-linux-gnu
previous_version:
  description: The version that the node ran when the task began, or had last run. Empty if none was installed.
  returned: O(state) is V(present), V(planned) or V(restarted)
  type: str
  sample: openbao-2.7.4
  version_added: 0.5.0
adoption:
  description: Internal. The host's stage in an adoption, with the obstacles and the settings that would change.
  returned: in the playbook C(adopt)
  type: dict
  sample: {stage: old, obstacles: [], differences: [], outdated: false}
  version_added: 0.5.0
kept:
  description: The reason why nothing was removed. Either O(remove_only) prevented it, or the unit or a directory
    belongs to another program. Empty if the server is gone.
  returned: O(state) is V(absent)
  type: str
  sample: "the server on this host belongs to the cluster test, not to production: it and its data stay"
running:
  description: Whether the node was running when the task began.
  returned: success
  type: bool
  sample: true
has_data:
  description: Whether the data directory held Raft state when the task began.
  returned: success
  type: bool
  sample: true
data_dir_error:
  description: Private. The error for a playbook that cannot let the server start with an empty data directory.
  returned: if O(data_dir) has changed, and the data is still in the old directory only
  type: str
  sample: "holdfast_node_data_dir has changed: this server has its data in /var/lib/holdfast/default, …"
  version_added: 0.6.0
gains_standby_default:
  description: Private. Whether the server gets C(disable_standby_reads) by default, and has not had it so far.
  returned: if O(state) is V(present), V(planned), V(configured) or V(restarted)
  type: bool
  sample: false
joins_by_itself:
  description: Private. Whether the server has O(retry_join), with which it can fetch its data from a leader.
  returned: with RV(data_dir_error)
  type: bool
  sample: false
  version_added: 0.6.0
storage:
  description: The storage backend in the configuration that the host had. It is V(unknown) if that file has a syntax
    error and no legible storage block.
  returned: success
  type: str
  sample: raft
seal:
  description: The host's existing and desired seal blocks, without their secrets, for the playbooks' checks.
    If the host's file has a syntax error, C(configured) has the legible blocks and a disabled one named V(unknown).
  returned: O(state) is V(present), V(planned) or V(restarted)
  type: dict
  sample: {configured: {}, wanted: {transit: {disabled: false, fingerprints: {}, key_name: unseal}},
    missing: [transit.mount_path]}
  version_added: 0.3.0
ca:
  description: The CA certificate that was on the host before the task, as PEM.
  returned: success
  type: str
  sample: "-----BEGIN CERTIFICATE-----…"
certificate:
  description: The server certificate that was on the host before the task, as PEM.
  returned: success
  type: str
  sample: "-----BEGIN CERTIFICATE-----…"
archive_for:
  description: The platform that the server would be installed for. With O(seen), a later task then sends the archive at
    once.
  returned: when an installation is predicted
  type: str
  sample: cp311-x86_64-glibc2.36
lost_members:
  description: If this server has survived a quorum recovery, the node IDs of the old members that took no part in it
    and have not joined again.
  returned: O(state) is V(planned)
  type: list
  elements: str
  sample: [vault2, vault3]
  version_added: 0.5.0
network:
  description: The host's active firewalls and the server's listen addresses, for the playbooks.
  returned: O(state) is V(planned)
  type: dict
  sample: {firewalls: [ufw], managed: true, root: true, listen: ["0.0.0.0:8200", "0.0.0.0:8201"], source: 192.0.2.11}
  version_added: 0.4.0
api_addr:
  description: The API address in the configuration that the task found or, with O(state=previous), has restored. Empty
    if there is none.
  returned: success
  type: str
  sample: https://192.0.2.11:8200
  version_added: 0.5.0
cluster_addr:
  description: The cluster address in that configuration.
  returned: success
  type: str
  sample: https://192.0.2.11:8201
  version_added: 0.5.0
version_loss:
  description: Private. The refusal of an older version, even if the caller has accepted that loss.
  returned: the server has run a newer OpenBao or Vault
  type: str
  sample: vault1 has run OpenBao 2.7.4, and 2.6.6 may be unable to read its data.
  version_added: 0.12.0
keeps_files:
  description: Private. Whether the server has kept its files, apart from what it needs in order to serve.
  returned: in a quorum recovery, if the host has usable files
  type: bool
  sample: true
  version_added: 0.12.0
pending:
  description: Private. The kinds of changes that a quorum recovery has not applied.
  returned: in a quorum recovery
  type: list
  elements: str
  sample: [version, plugins, settings, certificate]
  version_added: 0.12.0
raft_address:
  description: Private. The cluster address that the Raft data of OpenBao or Vault has for this server, or empty.
  returned: O(state) is V(planned), and the server has such data
  type: str
  sample: 192.0.2.11:8201
  version_added: 0.9.0
losses:
  description: Private. The error for each loss that a playbook's plan must accept or refuse, by its name.
  returned: O(state) is V(planned)
  type: dict
  sample: {}
  version_added: 0.12.0
set_variables:
  description: Private. The lasting variables that the server's configuration records after this run.
  returned: O(state) is V(present), V(planned) or V(restarted)
  type: list
  elements: str
  sample: [holdfast_audit]
  version_added: 0.12.0
defined_variables:
  description: Private. The lasting variables that this run defines, even with an empty value.
  returned: O(state) is V(present), V(planned) or V(restarted)
  type: list
  elements: str
  sample: [holdfast_audit, holdfast_node_settings]
  version_added: 0.12.0
keeps_change:
  description: Private. Whether O(way_back) has prevented the rollback of a change.
  returned: O(state) is V(previous)
  type: bool
  sample: false
  version_added: 0.9.0
clock_offset:
  description: The seconds by which the host's clock is ahead of the controller's.
  returned: O(state) is V(planned)
  type: float
  sample: -0.2
  version_added: 0.8.0
network_id:
  description: An ID that is equal for all hosts that share a loopback interface, until a reboot. Empty if it is
    unknown.
  returned: success
  type: str
  sample: 7d793037a076
  version_added: 0.5.0
log_command:
  description: The command that shows the node's log on its host.
  returned: success
  type: str
  sample: journalctl -u holdfast
"""

import contextlib
import os
import platform
import time

from ansible.module_utils.basic import AnsibleModule

from ..module_utils._base import progress
from ..module_utils._base.errors import RaftError
from ..module_utils._base.hcl import redact
from ..module_utils._base.lists import tidy
from ..module_utils._base.products import HOLDFAST
from ..module_utils._base.quiet_module import HostModule
from ..module_utils._base.results import Inspection, NetworkFacts
from ..module_utils._features.adopt.node import AdoptingNode, ReturningNode
from ..module_utils._features.recover_quorum.directory import DataDirectory
from ..module_utils._features.recover_quorum.log import Unreadable
from ..module_utils._features.recover_quorum.node import KeptNode, find_keepable
from ..module_utils._features.upgrade.managed import check_new_version
from ..module_utils._host.configuration import rejection
from ..module_utils._host.installation.install_holdfast import NoPython
from ..module_utils._host.installation.system import check_system
from ..module_utils._host.network import rules
from ..module_utils._host.node import identity, losses, options, tls_files, uninstall
from ..module_utils._host.node.instance import Instance
from ..module_utils._host.node.lifecycle import Node
from ..module_utils._host.node.plugin_files import PluginsNeeded
from ..module_utils._host.node.version import ArchiveNeeded

SPEC = options.SPEC
NODES = {"": Node, "adopt": AdoptingNode, "undo": ReturningNode}


def read_identity(directory: str) -> identity.Stored:
    """Return what a data directory says about its server, which is nothing if it cannot be read."""
    with contextlib.suppress(Unreadable):
        if log := DataDirectory(directory).log():
            return identity.Stored(log.node_id, {peer.node_id: peer.address for peer in log.members})
    return identity.Stored("", {})


def _check_address(instance: Instance) -> None:
    directory = DataDirectory(instance.paths.data)
    if instance.kind == HOLDFAST or directory.has_peers():  # That file of a recovery replaces the stored addresses.
        return
    is_fenced = bool(directory.lost_members())
    if is_fenced or losses.leaves_address(instance):  # Reading the log is slow.
        losses.check_address(instance, read_identity(instance.paths.data).addresses, is_fenced)


def run(module: AnsibleModule) -> Inspection:
    """Bring the node to the requested state and return the module's result. Raises RaftError."""
    state = module.params["state"]
    if state == "configured" and not (module.params["node_id"] and module.params["api_addr"]):
        raise RaftError("state=configured needs the options node_id and api_addr")
    os.umask(0o022)  # root's umask could make new directories unreadable for the server's account
    network: NetworkFacts = {}
    if state == "planned":
        network = rules.inspect(module)
    adoption = (module.params["_given"] or {}).get("adoption", "")
    instance = Instance(module, dry=module.check_mode or state == "planned")
    if (module.params["_given"] or {}).get("asks_what_stays"):
        return find_keepable(instance)
    keeps_files = (module.params["_given"] or {}).get("keeps_files")
    node = KeptNode(instance) if keeps_files else NODES[adoption](instance)
    period = (module.params["_given"] or {}).get("certificate_period")
    if period and tls_files.would_install_invalid(instance, period):
        return {"changed": False, "needs_clock_check": True, "time": time.time()}
    if state == "absent":
        inspection = uninstall.remove_server(instance)
    elif state == "renewed":
        inspection = tls_files.renew(instance)
    elif state == "previous":
        inspection = node.previous()
    else:
        if not module.params["_given"]:
            raise RaftError("this module needs its action plugin: call it as holdfast.raft.holdfast_node")
        controller_inputs = module.params["_given"]
        restarts = module.params["restart"] or state == "restarted"
        if not controller_inputs.get("playbook_checks_id"):
            waits = state != "planned" and not restarts and instance.service.running() is not None
            identity.check(instance, read_identity, waits)
        _check_address(instance)
        instance.plugins.require(needs_content=not instance.changes.dry or "mounts" in controller_inputs)
        if "mounts" in controller_inputs:
            check_new_version(node, controller_inputs["mounts"])
        elif controller_inputs.get("asks_for_mounts") and node.starts_another_version(restarts):
            return {"changed": False, "needs_mounts": True}
        # Once an empty server has joined, the plugins that a refused run has given it could not be taken back.
        is_empty = state == "present" and not instance.has_served
        inspection = node.present(
            switch=restarts or (is_empty and instance.plugins.is_changed),
            always=state == "restarted",
            starts=state != "configured",
        )
    if state == "planned":
        return _as_plan(inspection, instance, network)
    inspection["changed"] = bool(instance.changes.done)
    inspection["done"] = instance.changes.done
    if module._diff:
        inspection["diff"] = instance.changes.diff
    return inspection


def _as_plan(inspection: Inspection, instance: Instance, network: NetworkFacts) -> Inspection:
    """Complete the result of the state `planned` with the predicted changes and the facts about the host."""
    module = instance.module
    inspection["changed"] = False
    inspection["planned"] = instance.changes.done
    inspection["done"] = []
    inspection["network"] = network
    inspection["losses"] = instance.reported_losses
    inspection["lost_members"] = DataDirectory(instance.paths.data).lost_members()
    if inspection["has_data"] and instance.kind != HOLDFAST:  # Only holdfast learns a new address.
        stored_addresses = read_identity(instance.paths.data).addresses
        inspection["raft_address"] = stored_addresses.get(module.params["node_id"], "")
    if module.get_bin_path("dnf") and not module.get_bin_path("rclone"):
        inspection["lacks_rclone"] = True
    inspection["time"] = time.time()
    return inspection


def main() -> None:
    needed = [("state", state, ("node_id", "api_addr")) for state in ("present", "planned", "restarted")]
    module = HostModule(argument_spec=SPEC, required_if=needed, supports_check_mode=True)
    progress.reset()
    try:
        tidy(module.params, module.argument_spec)
        if module.params["state"] != "absent":
            check_system(platform.system())
        module.exit_json(**run(module))
    except ArchiveNeeded as exc:
        module.exit_json(changed=False, archive_for=exc.target)
    except PluginsNeeded as exc:
        module.exit_json(changed=False, needs_plugins=exc.digests, processor=platform.machine())
    except NoPython as exc:
        module.fail_json(**progress.failure(str(exc), lacks_python=True))
    except (RaftError, OSError) as exc:
        message = rejection.explain(redact(str(exc), module.params["hcl"]), module.params)
        module.fail_json(**progress.failure(message))


if __name__ == "__main__":
    main()
