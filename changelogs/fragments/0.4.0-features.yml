# SPDX-License-Identifier: GPL-3.0-or-later
---
major_changes:
  - node - add the secrets engines ``pki``, ``ssh`` (certificates) and ``transit``, with OpenBao's API. They need data format 5, so finish
    the upgrade first.
  - recover_secrets - the new playbook copies deleted KV secrets, folders, KV mounts and policies from a snapshot into the running cluster.
    AWX has the templates ``recover secrets`` and ``compare secrets``.
  - export_config - the new playbook writes a running cluster's mounts, policies, roles and groups as ``holdfast_config``, without secrets.
  - playbooks - ``holdfast_release`` takes a version such as ``openbao 2.6.2``, or a URL. The controller downloads the release and verifies
    its signature.
  - migrate - PKI, SSH and transit mounts move to and from holdfast with their keys and revocations. A mount stays behind if the new product
    would not enforce one of its settings, or if ``holdfast_leave_behind`` still names it.
  - migrate - the move is first tried on a copy in a sandbox on the first new host, where the package ``bubblewrap`` is installed if
    necessary. One run with ``--check`` gives all reasons against the move.
minor_changes:
  - renew_certificates - this new playbook renews certificates that expire soon, and changes nothing else.
  - restore - warns of the revocations, CAs and transit key versions that it undoes, also in check mode.
  - restore - warns that settings of another product's snapshot can be dropped, and points to ``migrate``.
  - status - warns of a CA or CRL in a PKI mount that expires soon. Run the playbook ``policies``, so that ``holdfast-status`` may read
    ``sys/mounts``. Until then, they are listed as not checked.
  - configure - generates a declared PKI root once, and warns if writing a PKI or SSH role resets undeclared fields.
  - api_objects - entries can declare secrets in mounts with ``cas_required``, audited headers, settings that cannot be read, and objects in
    namespaces. A policy can name an auth method by its path.
  - api_objects - ``resend`` (``holdfast_config_resend_only``) sends named entries again.
  - api_objects - a 403 names the path and the capability, and the server's warnings are shown for mounts and identities too.
  - >-
    holdfast_audit - ``declare: false`` keeps a device that was enabled through the API, as after a move from Vault to OpenBao. The device
    gets its directory and log rotation, but no block in the configuration.
  - awx - ``configure.yml`` assigns the image ``holdfast_awx_image`` and the credentials ``holdfast_awx_credentials``, and warns about an
    incomplete setup. ``holdfast_awx_drill=false`` removes the nightly drill.
  - awx - new job templates renew and rotate certificates, write policies, export the configuration and decommission a cluster.
  - migrate - the report of a conversion counts keys, issuers, certificates, roles and connections. Unknown data can be left behind by name,
    and Vault's own mount ``agent-registry/`` needs no consent.
  - migrate - going back names the static roles whose passwords the new cluster has changed.
  - policies - a warning names a mount of your own at ``holdfast/``.
  - node - supports ``allow_slashes_in_identity_templates`` once the upgrade to data format 5 is finished.
  - node - logins accept signed userinfo, a reviewer token that is not a JWT, key sets of any length and longer JWTs. A refused browser
    login gives the provider's reason.
  - node - the command line has ``read -format=raw`` and ``list -detailed``.
  - node - the web UI lists PKI, SSH and transit mounts, and calls a snapshot old after twice the interval of the schedule.
  - node - audited requests and lists of entities are faster. The two audit entries of a KV read are written together, before its response.
  - playbooks - runs start faster, and a ``build`` that changes nothing sends fewer requests.
  - playbooks - packages are installed with ``apt-get`` or ``dnf`` directly, because Ansible's module does not work on RHEL 8.
  - playbooks - ``HOLDFAST_FORK=0`` in the environment runs the controller's modules in Ansible's usual way.
  - holdfast_node - restores SELinux labels, warns of FIPS mode, and refuses to install a version that fapolicyd would not let run.
  - documentation - add pages on supported hosts, load balancers, KV versions and changing a server's address. ``docs/README.md`` lists all
    pages and modules, and says which modules are internal.
