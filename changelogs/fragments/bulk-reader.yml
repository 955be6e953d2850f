---
minor_changes:
  - drill, migrate, recover_secrets - large clusters are read faster, over connections that stay open.
  - drill, migrate, recover_secrets - long work shows its count, its total and its rate every ten seconds.
  - migration_check - the new option ``known_secrets`` takes the result of ``migration_proof``, which saves a reading.
bugfixes:
  - migrate, recover_secrets - a 404 from a load balancer or a broken mount no longer counts as a missing secret.
