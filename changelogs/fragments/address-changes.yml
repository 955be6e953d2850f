---
breaking_changes:
  - build, grow, upgrade, rotate_certificates, rolling_restart - they refuse to start a member of OpenBao or Vault
    with another cluster address, and print the commands that change it. That restart, or the next one, timed out.
bugfixes:
  - shrink - it wipes a removed Vault server that is sealed, and so cannot learn of its removal.
  - build, status, unseal, renew_certificates - after the API addresses have changed, they print a command that installs
    new certificates and keeps the cluster's history.
  - build and the other playbooks that restart servers - a server of OpenBao or Vault whose API could not be reached
    before a failed restart is rolled back too. If the versions forbid a rollback, the error says what stays changed.
