---
breaking_changes:
  - >-
    playbooks - ``next:`` names the file ``env`` only after a run that has written or changed it. A run that leaves
    nothing to do has no ``next:``.
minor_changes:
  - >-
    playbooks - ``next:`` has the commands for the work that is left, such as a host that was not wiped, or a
    server that needs another restart.
  - rebuild - the output names each of the three parts of a rebuild when it begins.
  - >-
    modules - an error names the ``BAO_*`` or ``VAULT_*`` environment variables that have supplied a failing CA, client
    certificate, server name, timeout or token.
bugfixes:
  - >-
    build, rebuild - a run trusts the CA that it has just created, whatever ``VAULT_CACERT`` or ``BAO_CACERT`` says.
    Before, the first build failed in a shell that had loaded another cluster's ``env``.
  - >-
    build, rolling_restart - with ``holdfast_pki=false`` or unmanaged servers, ``VAULT_CACERT`` sets only what the
    controller trusts. Before, the run asked for a ``pki/ca.pem`` that had never existed.
  - build - a ``VAULT_TLS_SERVER_NAME`` that the new certificates would lack is refused before anything is installed.
  - build, shrink - a changed ``env`` keeps its token, also if the run has its own token from that file.
  - rolling_restart - the report does not list a host as restarted if ``holdfast_before_host`` has ended its turn.
  - rebuild - the plan does not ask for a confirmation of addresses whose servers ``shrink`` has wiped.
