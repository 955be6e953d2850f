---
breaking_changes:
  - recover_secrets, configure - fail if the server has stored a secret differently, as OpenBao 2.7.4 does
    with the key ``path`` in KV version 1.
  - configure - compares aliases exactly if their auth method has ``case_sensitive_alias``.
bugfixes:
  - recover_secrets - removes no version of a secret whose ``max_versions`` is below its mount's.
  - configure - the printed policies work on OpenBao for names with capitals.
