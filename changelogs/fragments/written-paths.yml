---
bugfixes:
  - >-
    holdfast_node - the directories of ``log_file``, ``pid_file``, a ``unix`` listener, ``tls_acme_cache_path``,
    ``plugin_tmpdir`` and ``post_unseal_trace_directory`` are created and made writable, also below ``/run``. The unit
    stays the same if it allows the path already.
  - >-
    holdfast_node - on a host with an unused package of OpenBao or Vault, the refusal says to purge it. It no longer
    advises another ``holdfast_node_instance``, which did not help.
breaking_changes:
  - >-
    holdfast_node - a path in the settings that the server could not write, such as a ``log_file`` directly in
    ``/var/log``, is refused before the restart, also in check mode.
  - >-
    holdfast_node - a Vault whose unit kept it from writing to its ``plugin_tmpdir`` or ``post_unseal_trace_directory``
    gets a new unit, so the next ``build`` restarts it.
