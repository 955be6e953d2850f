---
bugfixes:
  - playbooks - the commands below ``next:`` can be pasted into ``zsh``, which took their comments for arguments. A note
    such as ``on HOST`` or ``only if`` is now on its own line above its command. The ``commands`` in the ``findings`` of
    ``raft_info`` are unchanged.
  - playbooks - printed commands keep the options with which the run logs in and decrypts, such as ``-u``, ``-K``,
    ``--private-key`` and ``--vault-id``, but no secret. In errors and warnings, a command now ends its line.
  - shrink - the failed login to a dead host is reported once. The advice to wipe
    that host says to skip this if it was reinstalled or has joined again.
  - playbooks - the port check mentions floating addresses, and a failed installation of a package advises to wait for
    the package manager's lock.
