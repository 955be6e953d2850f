---
breaking_changes:
  - renew_certificates - fail if it has renewed an expired CA, and OpenBao or Vault still reject all client certificates
    because they have the old ``tls_client_ca_file`` in memory. The run ended with status 0 and ``not in service``. The
    new files stay, and ``status`` prints the commands that restart the servers.
