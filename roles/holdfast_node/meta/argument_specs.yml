# SPDX-License-Identifier: GPL-3.0-or-later
# Written by tools/generate/role_docs.py, from the documentation of the module holdfast_node.
---
argument_specs:
  main:
    short_description: Install, configure and run a node of holdfast, OpenBao or Vault
    description:
      - Brings one node on a host to the state that the options describe, in a single task.
      - A running node keeps its old configuration and version until it is restarted (C(holdfast_node_restart),
        C(holdfast_node_state=restarted)). The new version validates the configuration first.
        If the node then fails to start, it is rolled back to the old files.
      - A certificate that lacks a name of the installed one also waits for a pending restart,
        and is rolled back with it.
      - The contents of C(holdfast_node_archive) determine the product. A new installation names
        its unit, account and directories after the product, such as C(openbao.service) and
        C(/etc/openbao).
      - Other software on the host is left alone. The task fails before it changes anything
        if another process holds a port that the node needs, or if its systemd unit or one of
        its directories belongs to another program.
      - Under systemd, the server cannot see C(/home), C(/root), C(/run/user), C(/tmp) or C(/var/tmp),
        and can write only to its data directory. An interpreter, directory or file that it
        could not use is rejected, unless you have added a drop-in to the unit.
      - The role C(holdfast_node) does not find the certificates of the role C(holdfast_pki)
        by itself. Set C(holdfast_node_tls_cert_src), C(holdfast_node_tls_key_src) and C(holdfast_node_tls_ca_src)
        to the files C(HOST.pem), C(HOST.key) and C(ca.pem) in C(holdfast_pki_dir), where C(HOST)
        is the host's name in the inventory.
    author:
      - The holdfast developers
    version_added: 0.1.0
    options:
      holdfast_node_state:
        type: str
        description: V(present) installs, configures and starts the node. V(configured) is like
          V(present), but does not start a stopped node. V(planned) only inspects the host and
          checks the settings. It changes nothing. V(restarted) is like V(present), but also
          restarts a running node. Make sure first that the cluster keeps its quorum without
          the node. V(renewed) only replaces the certificates of an installed node, and lets
          a running one load them. V(previous) rolls back to the previous configuration and
          version. V(absent) stops the node and removes its configuration, data and logs. Removing
          the last instance on a host also removes the installed versions and the account.
        choices:
          - present
          - configured
          - planned
          - restarted
          - renewed
          - previous
          - absent
        default: present
      holdfast_node_restart:
        type: bool
        description: Whether V(present) restarts a node that is running an outdated configuration
          or version. One without data always restarts for other plugins.
        default: false
      holdfast_node_way_back:
        type: bool
        description: Roll back if the server fails to start with a new configuration or version.
          Disable this when M(holdfast.raft.raft_gate) reports that rollback is unsafe.
        default: true
      holdfast_node_instance:
        type: str
        description: Name of the instance. Instances on one host need different names and ports.
        default: default
      holdfast_node_id:
        type: str
        description: The server's ID in its cluster. It must never change. Required unless O(holdfast_node_state)
          is V(previous) or V(absent).
        default: '{{ inventory_hostname }}'
      holdfast_node_api_addr:
        type: str
        description: The API address that clients and other servers use to reach the node. Without
          a scheme, it is an C(https) address. Required unless O(holdfast_node_state) is V(previous)
          or V(absent).
        default: '{{ ansible_host | default(inventory_hostname) }}'
      holdfast_node_cluster_addr:
        type: str
        description: The cluster address that other servers use to reach the node. Defaults
          to the host of O(holdfast_node_api_addr) and the next higher port.
      holdfast_node_listen_address:
        type: str
        description: Listen address of the API. By default all addresses, on the port of O(holdfast_node_api_addr).
      holdfast_node_cluster_listen_address:
        type: str
        description: Listen address of the cluster port. By default all addresses, on the port
          of O(holdfast_node_cluster_addr).
      holdfast_node_cluster_name:
        type: str
        description: Name of the cluster.
        default: holdfast
      holdfast_node_remove_only:
        type: str
        description: With V(absent), limits which servers may be removed. V(any) sets no limit.
          V(cluster) requires that the server belongs to O(holdfast_node_cluster_name). V(left)
          also requires that it is no longer a member, and keeps a running server that does
          not respond. V(removed) is like V(left), but removes such a server. Use it if the
          leader has confirmed the removal. Any other server is kept with its data, and a warning
          gives the reason.
        choices:
          - any
          - cluster
          - left
          - removed
        default: any
      holdfast_node_non_voter:
        type: bool
        description: With O(holdfast_node_retry_join), join as a non-voter.
        default: false
      holdfast_node_archive:
        type: path
        description: The file on the controller to install. It is either an official release
          of OpenBao or Vault (C(.tar.gz), C(.zip) or C(.deb), with its original file name)
          or a holdfast node archive. A version such as V(openbao 2.7.4) or V(vault 2.0.1),
          or a URL, is downloaded into O(holdfast_node_archive_cache) and verified. The variables
          C(holdfast_release_mirror), C(holdfast_release_key) and C(holdfast_release_checksum)
          apply. V(auto) builds a holdfast archive on the controller for the host's Python.
          This needs pip and a package index. The task fails before it changes anything if the
          file is damaged, is built for another CPU architecture, or contains a different product
          from the one that wrote the host's data.
        default: auto
      holdfast_node_extras:
        type: list
        description: The optional dependencies to include when V(auto) builds the archive, such
          as V(aws) or V(postgresql). Some C(auto_join) providers, storage backends and seals
          need one. A configuration that needs a missing extra is rejected before anything changes.
        elements: str
      holdfast_node_plugins:
        type: list
        description: The plugins of OpenBao 2.6 or later to install and declare, such as V(auth-ldap
          0.2.0). The controller downloads and verifies them like a release. An entry can also
          be a dictionary with C(name), C(version), C(src) and C(checksum), where C(src) is
          a URL or a file on the controller. A change needs a restart. Only the playbooks move
          existing mounts to a plugin.
        elements: raw
      holdfast_node_archive_cache:
        type: path
        description: The directory on the controller that caches the archives built by V(auto)
          and downloaded releases. In an AWX job, the default is C(release-cache) in C(holdfast_home).
        default: ~/.cache/holdfast
      holdfast_node_python:
        type: str
        description: The Python interpreter on the host that runs the node, version 3.11 or
          later. Under systemd it must not be in a home directory. With V(python3), an installation
          keeps its interpreter, and a new one gets a newer Python if that is too old.
        default: python3
      holdfast_node_prefix:
        type: path
        description: The directory for the installed versions. The link C(current) points to
          the one that was installed last. For OpenBao and Vault, the default is C(/opt/openbao)
          or C(/opt/vault). The defaults of the other directories and of the account change
          in the same way.
        default: /opt/holdfast
      holdfast_node_config_dir:
        type: path
        description: The configuration directory.
        default: /etc/holdfast
      holdfast_node_data_dir:
        type: path
        description: The data directory. If it changes, the data is not moved.
        default: /var/lib/holdfast
      holdfast_node_storage_path:
        type: path
        description: The exact directory of the server's data, instead of one below O(holdfast_node_data_dir).
          It cannot change later. An existing directory keeps its owner and mode. V(absent)
          removes only the server's own files from it, and keeps the account.
      holdfast_node_unit:
        type: str
        description: The name of the systemd unit, without C(.service). By default, it is named
          after the product and O(holdfast_node_instance). It must not change later.
      holdfast_node_unit_settings:
        type: dict
        description: Additional directives of the systemd unit, such as C(LimitNOFILE), C(ReadWritePaths)
          or C(After). A list repeats a directive. A change needs a restart.
        default: {}
      holdfast_node_run_dir:
        type: path
        description: The directory for the supervisor's state. Used only without systemd.
        default: /run/holdfast
      holdfast_node_log_dir:
        type: path
        description: The log directory. Used only without systemd.
        default: /var/log/holdfast
      holdfast_node_user:
        type: str
        description: The account under which the node runs.
        default: holdfast
      holdfast_node_group:
        type: str
        description: The account's group. Defaults to a group with the same name as the account.
      holdfast_node_create_user:
        type: bool
        description: Whether to create the account. Otherwise the node runs as the user of the
          task.
        default: true
      holdfast_node_tls_cert_src:
        type: path
        description: A file on the controller with the API listener's certificate. Without a
          certificate, the listener does not use TLS, and an C(https) address is refused unless
          O(holdfast_node_listener_settings) has C(tls_disable). The certificate must be currently
          valid and must match the key and the CA.
      holdfast_node_tls_key_src:
        type: path
        description: A file on the controller with the certificate's private key.
      holdfast_node_tls_ca_src:
        type: path
        description: A file on the controller with the CA certificate of the API.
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
        description: Additional top-level configuration keys. holdfast applies C(default_lease_ttl)
          and C(max_lease_ttl) without a restart, and Vault applies C(enable_unauthenticated_access).
          Below C(listener), C(plugin), C(service_registration) and C(user_lockout), nested
          keys are the labels of a block, and a list repeats the block. For OpenBao and Vault,
          C(plugin_directory) is created.
        default: {}
      holdfast_node_hcl:
        type: str
        description: Plain HCL that is appended to the configuration. It may contain secrets,
          because its values are never shown. It must not set the storage, the seal, audit devices
          or anything else that has an option of its own. A change needs a restart.
        no_log: true
      holdfast_node_storage:
        type: str
        description: The storage backend. V(raft) stores the data on every server. V(postgresql)
          stores it in a database, and uses Raft only to elect the active server (C(ha_storage)).
          A server that has data is never moved to another backend.
        choices:
          - raft
          - postgresql
        default: '{{ holdfast_storage | default(''raft'', true) }}'
      holdfast_node_storage_settings:
        type: dict
        description: Additional keys for the C(storage) stanza.
        default: {}
      holdfast_node_postgresql_url:
        type: str
        description: With V(postgresql), the libpq connection string. The server receives it
          like O(holdfast_node_service_environment). It is never shown.
        no_log: true
        default: '{{ holdfast_postgresql_url | default('''', true) }}'
      holdfast_node_postgresql_table:
        type: str
        description: With V(postgresql), the name of the table, optionally as C(schema.table).
          Clusters that share a database need different tables.
        default: '{{ holdfast_postgresql_table | default(''openbao_kv_store'', true) }}'
      holdfast_node_ha_storage_settings:
        type: dict
        description: With V(postgresql), additional keys for the C(ha_storage) stanza.
        default: {}
      holdfast_node_listener_settings:
        type: dict
        description: Additional keys for the C(listener) stanza. A change to C(custom_response_headers)
          needs no restart. On holdfast, nor does one to C(disable_unauthed_generate_root_endpoints)
          or C(disable_unauthed_rekey_endpoints). With C(tls_cert_file) and C(tls_key_file),
          the server uses the host's own certificate, and needs none from the controller.
        default: {}
      holdfast_node_retry_join:
        type: list
        description: The C(retry_join) stanzas of the configuration. An uninitialised server
          keeps trying all of them. A stanza without a CA trusts O(holdfast_node_tls_ca_src).
          Do not put secrets in an C(auto_join) expression; use O(holdfast_node_service_environment).
        elements: dict
      holdfast_node_service_environment:
        type: dict
        description: A dictionary of environment variables for the node's process. Use it for
          secrets that must not be in the configuration, such as V(AWS_SECRET_ACCESS_KEY). The
          values are never shown, and are stored in a file that only root can read (or only
          the task's user, without O(holdfast_node_create_user)). A change needs a restart.
      holdfast_node_seal:
        type: dict
        description: The auto-unseal configuration. It maps a seal type, such as V(transit)
          or V(awskms), to the keys of the server's C(seal) block. Only the server can read
          the resulting configuration, and no value is ever shown. Without this option, the
          servers need unseal keys.
      holdfast_node_seal_key_src:
        type: path
        description: A file on the controller with the key for the V(static) seal, in hex or
          base64. Used if O(holdfast_node_seal) contains no key.
      holdfast_node_previous_seal_key_src:
        type: path
        description: A file on the controller with the key that preceded O(holdfast_node_seal_key_src).
          The server can decrypt data that was sealed with either key. Ignored if the file does
          not exist.
      holdfast_node_audit:
        type: list
        description: The audit devices, as a list of dictionaries with C(type), C(path), C(description)
          and C(options), as in the API. The directory of a log file is created. On Vault, also
          enable the devices with M(holdfast.raft.audit_devices).
        elements: dict
      holdfast_node_audit_log_days:
        type: int
        description: The number of daily audit logs that logrotate keeps. V(-1) keeps all, and
          V(0) installs no logrotate file. The file is installed under systemd or with O(holdfast_node_create_user).
          It leaves out logs that another logrotate file names.
        default: -1
      holdfast_node_service_manager:
        type: str
        description: How the node is run. V(auto) uses systemd if it is PID 1, and a supervised
          process otherwise.
        choices:
          - auto
          - systemd
          - process
        default: auto
      holdfast_node_rollback:
        type: bool
        description: Another name for C(holdfast_node_way_back). It wins if both are set.
      holdfast_node_become:
        type: bool
        description: Whether the task on the host needs to become another user.
        default: true
      holdfast_release:
        type: str
        description: The release of OpenBao or Vault to install, if C(holdfast_node_archive)
          is V(auto).
      holdfast_release_mirror:
        type: str
        description: The URL above the directories of the versions, for a download.
      holdfast_release_key:
        type: str
        description: A file with the PGP key that signs the releases, or its URL.
      holdfast_release_checksum:
        type: str
        description: The checksum that the release file must have, as C(sha256:CHECKSUM).
      holdfast_home:
        type: str
        description: In an AWX job, the directory on the controller that has the cache of releases.
      holdfast_extras:
        type: raw
        description: The default of C(holdfast_node_extras).
      holdfast_plugins:
        type: raw
        description: The default of C(holdfast_node_plugins).
      holdfast_storage:
        type: raw
        description: The default of C(holdfast_node_storage).
      holdfast_postgresql_url:
        type: raw
        description: The default of C(holdfast_node_postgresql_url).
        no_log: true
      holdfast_postgresql_table:
        type: raw
        description: The default of C(holdfast_node_postgresql_table).
      holdfast_retry_join:
        type: raw
        description: The default of C(holdfast_node_retry_join).
      holdfast_environment:
        type: raw
        description: The default of C(holdfast_node_service_environment).
      holdfast_seal:
        type: raw
        description: The default of C(holdfast_node_seal).
      holdfast_audit:
        type: raw
        description: The default of C(holdfast_node_audit).
