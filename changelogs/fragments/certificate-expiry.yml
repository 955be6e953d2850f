---
breaking_changes:
  - >-
    build, holdfast_node and the other playbooks that install certificates - a new certificate is refused if it is not
    valid by the clock of any server or host. Before, a controller whose clock was ahead locked all clients out in a
    successful run. ``holdfast_override=controller_clock`` installs it all the same.
  - >-
    status and raft_info - an expired CA is the finding ``api_ca_expired``, instead of ``certificate_rejected`` for each
    server.
minor_changes:
  - >-
    status and raft_info - the warning ``api_ca_expiring`` names a root or intermediate CA a year before it expires, or
    in the last tenth of a shorter lifetime. The warning ``controller_clock`` compares the controller with the servers.
  - >-
    playbooks - the report names a changed CA file or client certificate, with the date by which the clients need it.
    An error from an expired certificate has the command that renews it.
  - holdfast_pki - the option ``renew_expired_ca``, and a warning when it renews the CA or a client certificate.
  - holdfast_node - the return value ``clock_offset``.
bugfixes:
  - build and renew_certificates - renew an expired CA with its key. The earlier advice led to a second refusal.
  - build - accept another CA of your own if the one on the hosts has expired.
  - holdfast_node - reload the server if only an intermediate CA, or the CA for client certificates, has changed.
