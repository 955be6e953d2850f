---
bugfixes:
  - playbooks - the only voter of a cluster with non-voters can be restarted and upgraded.
  - restore, rebuild, recover_quorum - a name in the inventory that resembles one of ours causes only a warning.
  - rebuild - a run that was interrupted between the first build and the restore can be repeated.
  - restore, rebuild, shrink - a batch token no longer fails while the run waits for a server to catch up.
  - rebuild - a seal whose plugin stores another type than its block's name, such as ``ovhcloud``, is accepted.
  - build - there is no warning about the snapshot job while a retired host leads.
  - >-
    build, grow, upgrade - with a key service as the seal, a token without ``holdfast-rekey`` causes a warning only if
    the run has changed the keys.
  - status - a plugin of ``holdfast_plugins`` that is built for another processor is no fault.
  - playbooks - a list such as ``[a, b]`` in an INI inventory no longer keeps its brackets as part of the names.
  - playbooks - a checksum of 64 digits without ``sha256:`` is accepted.
