---
bugfixes:
  - raft_bootstrap - check mode warns if ``shares_file`` is damaged, cannot be written, or would be lost with an AWX
    job. It predicted a success without a warning.
