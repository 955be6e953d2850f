---
bugfixes:
  - >-
    restore, rebuild, raft_snapshot - the mounts of a snapshot from before OpenBao 2.7, or from before a change of a
    plugin, work afterwards. That holds with the policy holdfast-restore, and if LDAP is the only login.
breaking_changes:
  - >-
    restore, raft_snapshot - if the snapshot has other plugins and no given key decrypts it, a token that could not move
    its mounts is refused. Give the unseal keys, or an administrator's token.
  - >-
    restore, rebuild, raft_snapshot - a snapshot with a mount for which OpenBao has no plugin is refused. Add the
    printed entry to holdfast_plugins, or set holdfast_override=missing_plugins (module: allow_missing_plugins).
  - >-
    restore, rebuild, raft_snapshot, build, upgrade - a run that may have left a mount without its plugin fails at its
    end, as after it has sealed the mount's namespace. Unseal that, and run the printed command.
