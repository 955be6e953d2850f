---
minor_changes:
  - holdfast_node - add the return values ``api_addr``, ``cluster_addr`` and ``network_id``.
breaking_changes:
  - build, rolling_restart - loopback addresses for servers on several machines are refused, because they locked all
    clients out. Instead of SSH tunnels, use the servers' own addresses and set ``holdfast_proxy`` to ``ssh``.
  - build, rolling_restart, renew_certificates - a certificate that has the server's address is no longer replaced by
    one that lacks it. To change to certificates with only the service's name, set ``holdfast_tls_server_name`` and run
    ``build``.
  - status - a certificate file that lacks the server's address is now the problem ``certificate_lacks_address``. It was
    missed, or reported as ``certificate_not_loaded`` with a reload that locked clients out. Apply the printed remedy.
bugfixes:
  - holdfast_node - a certificate that drops a name, its key and a changed logrotate file now wait for a pending
    restart, and are rolled back with it.
  - build - after a failed change of address, unseal the server at its previous address, and restore its certificate on
    the controller.
  - status - print no command that would load a certificate without the server's address.
