# SPDX-License-Identifier: GPL-3.0-or-later
# Written by tools/role_docs.py, from the documentation of the module holdfast_node.
---
argument_specs:
  main:
    short_description: Install, configure and run a node of holdfast, OpenBao or Vault
    description:
      - Brings one node on a host to the state that the options describe, in one call.
      - A node that runs with an older configuration or version keeps both until it is restarted (C(restart), C(state=restarted)).
        The new version checks the configuration first, and a node that does not start with it runs with the old files again.
      - What C(archive) holds decides which server it is, and the server gives its name to the unit, the account and the directories
        of a new installation, such as C(openbao.service) and C(/etc/openbao).
      - It leaves alone what others have on the host. When a port that the node needs is held by another process, or there
        is a systemd unit of its name or a directory of another program, it refuses before anything changes.
      - Under systemd the server sees nothing below C(/home), C(/root), C(/run/user), C(/tmp) and C(/var/tmp), and writes
        only to its data directory. An interpreter, directory or file that it could not use is refused, too, unless the unit
        has a drop-in of yours.
    author:
      - The holdfast developers
    version_added: 0.1.0
    options:
      holdfast_node_state:
        type: str
        description: V(present) installs, configures and starts it. V(planned) changes nothing. C(planned) of the result names
          what V(present) would do. V(restarted) does the same as V(present), and restarts a node that runs. Make sure that
          the cluster can do without it. V(previous) has a node that was switched to another configuration or version run
          with those before. V(absent) stops it and removes its configuration, data and logs; with the last instance of a
          host also the installed versions and the account.
        choices:
          - present
          - planned
          - restarted
          - previous
          - absent
        default: present
      holdfast_node_restart:
        type: bool
        description: Whether V(present) restarts a node that runs with an older configuration or version.
        default: false
      holdfast_node_way_back:
        type: bool
        description: Whether a server that does not start with another configuration or version runs with those before again.
          Not to be when M(holdfast.raft.raft_gate) says so.
        default: true
      holdfast_node_instance:
        type: str
        description: Name of the instance. Instances on one host need different names and ports.
        default: default
      holdfast_node_id:
        type: str
        description: The identity of the server in its cluster. It must never change. Required unless O(holdfast_node_state)
          is V(previous) or V(absent).
        default: '{{ inventory_hostname }}'
      holdfast_node_api_addr:
        type: str
        description: The API address at which clients and other servers reach it. Required unless O(holdfast_node_state) is
          V(previous) or V(absent).
        default: '{{ ansible_host | default(inventory_hostname) }}'
      holdfast_node_cluster_addr:
        type: str
        description: The cluster address at which other servers reach it. By default the host of O(holdfast_node_api_addr),
          one port higher.
      holdfast_node_listen_address:
        type: str
        description: Listen address of the API. By default all addresses, on the port of O(holdfast_node_api_addr).
      holdfast_node_cluster_listen_address:
        type: str
        description: Listen address of the cluster port. By default all addresses, on the port of O(holdfast_node_cluster_addr).
      holdfast_node_cluster_name:
        type: str
        description: Name of the cluster.
        default: holdfast
      holdfast_node_remove_only:
        type: str
        description: With V(absent), which servers may be removed. V(cluster) is one that O(holdfast_node_cluster_name) names,
          V(left) besides one that is no member any more. Another server stays with its data, and C(kept) of the result says
          why.
        choices:
          - any
          - cluster
          - left
        default: any
      holdfast_node_non_voter:
        type: bool
        description: With O(holdfast_node_retry_join), join as a non-voter.
        default: false
      holdfast_node_archive:
        type: path
        description: What to install, a file on the controller. A release of OpenBao or Vault as its makers publish it (C(.tar.gz),
          C(.zip) or C(.deb), under its own name), or the archive of a holdfast node. V(auto) builds the archive of holdfast
          there (pip and a package index are needed) for the Python of the host. A file that is damaged, for another processor
          than the host's, or of another server than the data there, is refused before anything changes.
        default: auto
      holdfast_node_extras:
        type: list
        description: The extras that V(auto) builds the archive with, such as V(aws) or V(postgresql), what a provider of
          C(auto_join), a storage or a seal needs beside the node itself. A configuration that needs another one is refused
          before anything changes.
        elements: str
      holdfast_node_archive_cache:
        type: path
        description: Where V(auto) caches the archives that it built, on the controller. What was read of a release file is
          kept there, too.
        default: ~/.cache/holdfast
      holdfast_node_python:
        type: str
        description: The Python interpreter on the host that runs the node; 3.11 or later. One in a home directory is hidden
          from it.
        default: python3
      holdfast_node_prefix:
        type: path
        description: Where versions of the node are installed; C(current) points to the last one. With another server than
          holdfast the default is C(/opt/openbao) or C(/opt/vault), and so for the directories and the account below.
        default: /opt/holdfast
      holdfast_node_config_dir:
        type: path
        description: Directory of the configurations.
        default: /etc/holdfast
      holdfast_node_data_dir:
        type: path
        description: Directory of the data.
        default: /var/lib/holdfast
      holdfast_node_run_dir:
        type: path
        description: Directory of the supervisor's state, without systemd.
        default: /run/holdfast
      holdfast_node_log_dir:
        type: path
        description: Directory of the logs, without systemd.
        default: /var/log/holdfast
      holdfast_node_user:
        type: str
        description: The account under which the node runs.
        default: holdfast
      holdfast_node_group:
        type: str
        description: Group of the account. By default one of the same name.
      holdfast_node_create_user:
        type: bool
        description: Whether to create the account. Otherwise the node runs as the user of the task.
        default: true
      holdfast_node_tls_cert_src:
        type: path
        description: Certificate of the API listener, a file on the controller; without one the listener has no TLS. It is
          refused when it is not valid now, or does not fit key and CA.
      holdfast_node_tls_key_src:
        type: path
        description: Key of the certificate, a file on the controller.
      holdfast_node_tls_ca_src:
        type: path
        description: CA of the API, a file on the controller.
      holdfast_node_tls_min_version:
        type: str
        description: Minimum TLS version.
        choices:
          - tls12
          - tls13
        default: tls13
      holdfast_node_log_level:
        type: str
        description: Log level. A change needs no restart.
        choices:
          - trace
          - debug
          - info
          - warn
          - error
        default: info
      holdfast_node_log_format:
        type: str
        description: Log format.
        choices:
          - json
          - standard
        default: json
      holdfast_node_settings:
        type: dict
        description: Further keys of the configuration. A change of C(default_lease_ttl) or C(max_lease_ttl) needs no restart.
        default: {}
      holdfast_node_storage:
        type: str
        description: Where the data is. V(raft) keeps it on every server; with V(postgresql) it is in a database, and Raft
          says which server serves (C(ha_storage)). A server that has data is never moved to another storage.
        choices:
          - raft
          - postgresql
        default: '{{ holdfast_storage | default(''raft'', true) }}'
      holdfast_node_storage_settings:
        type: dict
        description: Further keys of the stanza C(storage).
        default: {}
      holdfast_node_postgresql_url:
        type: str
        description: With V(postgresql), where the database is, as for libpq. It goes to the process like O(holdfast_node_service_environment),
          and is shown nowhere.
        no_log: true
        default: '{{ holdfast_postgresql_url | default('''', true) }}'
      holdfast_node_postgresql_table:
        type: str
        description: With V(postgresql), the table; also C(schema.table). Clusters that share a database need different ones.
        default: '{{ holdfast_postgresql_table | default(''openbao_kv_store'', true) }}'
      holdfast_node_ha_storage_settings:
        type: dict
        description: With V(postgresql), further keys of the stanza C(ha_storage).
        default: {}
      holdfast_node_listener_settings:
        type: dict
        description: Further keys of the stanza C(listener). A change of C(custom_response_headers), C(disable_unauthed_generate_root_endpoints)
          or C(disable_unauthed_rekey_endpoints) needs no restart.
        default: {}
      holdfast_node_retry_join:
        type: list
        description: Stanzas C(retry_join) of the configuration; a server that is not initialised asks all of them, again
          and again. A stanza without a CA trusts that of O(holdfast_node_tls_ca_src). Secrets must not stand in an expression;
          see O(holdfast_node_service_environment).
        elements: dict
      holdfast_node_service_environment:
        type: dict
        description: Environment variables of the node's process, such as V(AWS_SECRET_ACCESS_KEY), what must not stand in
          the configuration. A dictionary. They are kept in a file that only root may read (only the user of the task, without
          O(holdfast_node_create_user)) and shown nowhere. A change is a reason to restart, as one of the configuration is.
        no_log: true
      holdfast_node_seal:
        type: dict
        description: What protects the root key, by kind, such as V(transit) or V(awskms), with the keys of the block C(seal)
          in the server's own configuration. Nobody but the server can read that then, and no value is shown anywhere. Without
          it, shares unseal the servers.
        no_log: true
      holdfast_node_seal_key_src:
        type: path
        description: A file on the controller with the key of the seal V(static), in hex or base64, where O(holdfast_node_seal)
          gives none.
      holdfast_node_previous_seal_key_src:
        type: path
        description: A file on the controller with the key that was used before that of O(holdfast_node_seal_key_src). The
          server opens what either key has sealed. It is ignored while it does not exist.
      holdfast_node_audit:
        type: list
        description: Where the server logs all requests, a list of dictionaries with C(type), C(path), C(description) and
          C(options), as in the API. The directory of a file is made. What Vault logs has to be enabled by M(holdfast.raft.audit_devices)
          besides.
        elements: dict
        no_log: true
      holdfast_node_service_manager:
        type: str
        description: What runs the node. V(auto) is systemd where that is PID 1, else a supervised process.
        choices:
          - auto
          - systemd
          - process
        default: auto
      holdfast_node_become:
        type: bool
        description: Whether the task on the host needs to become another user.
        default: true
