---
bugfixes:
  - playbooks - modules on the controller also run in a fork with a Python that lacks ``os.memfd_create``, such as
    conda-forge's. That halves the time of a run.
security_fixes:
  - modules and node - with such a Python, the temporary copy of a TLS key stays in memory.
