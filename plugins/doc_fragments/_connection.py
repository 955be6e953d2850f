# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Documentation of the options of every module that calls the API."""

from __future__ import annotations


class ModuleDocFragment:
    """Documentation of the options that `connection()` and `authentication()` in _cluster/module_base.py define."""

    DOCUMENTATION = r"""
attributes:
  action_group:
    description: Use C(group/holdfast.raft.raft) in C(module_defaults) to set defaults for this module.
    support: full
    membership:
      - holdfast.raft.raft
requirements:
  - requests
notes:
  - 'Set the variable C(holdfast_api) to name the cluster once for all tasks, such as
    C({url: "https://10.0.0.1:8200", ca_cert: ca.pem, token_file: init.json, shares_file: init.json}). It supplies the
    options that a task omits, and the module then runs on the controller, unless the task has C(delegate_to). Its other
    keys are C(token), C(token_command), C(shares_command), C(tls_server_name) and C(proxy). Any further key is
    refused.'
  - Without C(holdfast_api), the module calls the API from the task's host. Run it on the controller
    (C(delegate_to=localhost), C(become=false)), which has the credentials and the CA.
  - There are exceptions to C(holdfast_api). M(holdfast.raft.raft_join) does not take its C(url).
    M(holdfast.raft.raft_bootstrap) does not take its token, and takes its C(url) as described for that module's
    C(url) and C(peers). M(holdfast.raft.raft_info) does not take its keys, and
    M(holdfast.raft.raft_dump) takes neither its keys nor its C(url). A restore with M(holdfast.raft.raft_snapshot)
    takes its C(shares_file) only as the cluster's current keys, and runs its C(shares_command) only for a snapshot with
    other plugins than the servers have.
  - With C(holdfast_api), a task that has C(async) is refused unless it also has C(delegate_to), such as C(localhost).
  - In C(module_defaults) for C(group/holdfast.raft.raft), set only the options that all modules have. These are
    O(ca_cert), O(ca_path), O(client_cert), O(client_key), O(tls_server_name), O(validate_certs), O(timeout), O(proxy),
    O(use_proxy), O(token), O(token_file), O(token_command), O(namespace) and a single address as O(url). Put
    C(shares_file) and a list of addresses into C(holdfast_api), because some modules reject them.
  - O(url), O(token), O(ca_cert), O(validate_certs), O(namespace) and O(timeout) have the same names as in
    C(community.hashi_vault). There is no option C(retries). Use the task keywords C(retries) and C(until) instead.
  - In a play with several hosts, set C(run_once=true) unless the task's options differ by host. Otherwise Ansible runs
    the same operation for every host at once.
  - Servers report the addresses of their leader and of each other. The module sends no token or key to a reported
    C(http) address, unless O(url) includes that address or has only C(http) addresses. If this rules out the leader,
    its requests go through the server that reported it.
  - In check mode, a server may not be ready because an earlier task of this collection only predicted its start,
    initialisation, join or unsealing. The module then checks what it can. It reports the rest in a warning and as
    C(unchecked) in its result, where other values may be empty or missing.
  - C(BAO_*) environment variables, such as E(BAO_ADDR), take precedence over their C(VAULT_*) equivalents, such as
    E(VAULT_ADDR). An empty one does not, except for E(BAO_NAMESPACE) and E(BAO_SKIP_VERIFY).
options:
  ca_cert:
    description:
      - A file with the CA certificates that verify the servers' certificates.
      - Defaults to E(BAO_CACERT) or E(VAULT_CACERT), then to the system's CAs (OpenSSL's default locations, which
        E(SSL_CERT_FILE) overrides).
    type: path
  decrypted_files:
    description:
      - Do not set this option. The collection uses it to pass in key files and token files that are encrypted with
        Ansible Vault.
      - Such files are decrypted when the task runs on the controller.
    type: dict
    version_added: 0.3.0
  forecast:
    description:
      - Do not set this option. In check mode, the collection uses it to pass in what earlier tasks would have done.
    type: dict
    version_added: 0.5.0
  leaders_checked:
    description: Private. A playbook has decided whether it may run while the cluster has two leaders.
    type: bool
    default: false
    version_added: 0.12.0
  ca_path:
    description:
      - Directory of CA certificates (hashed as by C(openssl rehash)), used when O(ca_cert) is not set.
      - Default is E(BAO_CAPATH) or E(VAULT_CAPATH).
    type: path
  client_cert:
    description:
      - A file with the client certificate, or with both the certificate and its key.
      - Defaults to E(BAO_CLIENT_CERT) or E(VAULT_CLIENT_CERT).
    type: path
  client_key:
    description:
      - A file with the client certificate's private key. The key must not be encrypted.
      - Defaults to E(BAO_CLIENT_KEY) or E(VAULT_CLIENT_KEY).
    type: path
  tls_server_name:
    description:
      - The name to verify the servers' certificates against, instead of the host in the URL.
      - Defaults to E(BAO_TLS_SERVER_NAME) or E(VAULT_TLS_SERVER_NAME).
    type: str
  validate_certs:
    description:
      - Whether to verify the servers' certificates.
      - Defaults to V(false) if E(BAO_SKIP_VERIFY) or E(VAULT_SKIP_VERIFY) is true.
    type: bool
    default: true
  timeout:
    description:
      - Seconds to wait for a connection (capped at 10), and for each further part of a response.
      - Defaults to E(BAO_CLIENT_TIMEOUT) or E(VAULT_CLIENT_TIMEOUT), which also accept a duration such as C(60s).
    type: float
    default: 30.0
  proxy:
    description:
      - The URL of an HTTP or SOCKS5 proxy, such as C(http://proxy.example.com:3128) or
        C(socks5://user:password@proxy.example.com:1080). It takes precedence over O(use_proxy).
      - The proxy resolves the servers' names. TLS is still verified between the module and the server.
      - Without it, a module on the controller follows the variable C(holdfast_proxy), which can also be V(ssh).
    type: str
    version_added: 0.5.0
  use_proxy:
    description:
      - Whether to use the environment's proxy settings and C(.netrc). A cluster's API addresses are nearly always
        reached directly.
      - Either way, only this module's options decide which CAs are trusted. E(REQUESTS_CA_BUNDLE) and E(CURL_CA_BUNDLE)
        are ignored.
    type: bool
    default: false
  token:
    description:
      - The token that authenticates the requests.
      - Defaults to E(BAO_TOKEN) or E(VAULT_TOKEN). The file C(~/.vault-token) is read only if O(token_file) names it.
    type: str
  token_file:
    description:
      - A file that contains the token, on the host where the module runs. This keeps the token out of Ansible
        variables.
      - The file holds the token, a line C(VAULT_TOKEN=...), or the JSON with C(root_token) that
        M(holdfast.raft.raft_bootstrap) saved. It may have comments.
      - Takes precedence over O(token).
    type: path
  token_command:
    description:
      - A command that prints the token in a format that O(token_file) accepts. It is called with the extra argument
        C(read).
      - If it fails or prints no token, only the work that needs a token fails. The error quotes the end of its standard
        error, and masks what looks like a credential.
      - Takes precedence over O(token_file).
    type: list
    elements: str
  namespace:
    description:
      - The namespace for the requests. It is rarely needed, because nearly all of this collection's requests go to the
        root namespace.
      - In M(holdfast.raft.acl_policy) it defaults to E(BAO_NAMESPACE) or E(VAULT_NAMESPACE). The other modules ignore
        these variables.
    type: str
"""

    TASK_LOCK = r"""
options: {}
notes:
  - Tasks that initialise or restore a cluster, or that remove or demote its members, wait for each other on the
    controller, and only then read the cluster. They recognise it by their addresses and by its ID. A task waits for at
    most its C(wait_timeout), or 300 seconds if it sets none, and then fails without a change.
  - That lock does not cover another controller, account or AWX job, a task with C(async), or commands given by hand.
    Nor does it cover servers that are not initialised and that no task names together, or a module that goes on after
    its task was killed or has reached the task keyword C(timeout).
"""

    ONE = r"""
options:
  url:
    description:
      - The API address of the server, such as C(https://10.0.0.1:8200).
      - Default is E(BAO_ADDR) or E(VAULT_ADDR). The task fails without an address.
    type: str
"""

    MANY = r"""
options:
  url:
    description:
      - API addresses of members of one cluster, such as C(https://10.0.0.1:8200). One reachable member is enough to
        find the leader.
      - Defaults to C(url) in the variable C(holdfast_api), then to E(BAO_ADDR) or E(VAULT_ADDR), split at commas. The
        task fails without an address.
    type: list
    elements: str
"""
