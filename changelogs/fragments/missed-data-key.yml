# SPDX-License-Identifier: GPL-3.0-or-later
---
bugfixes:
  - >-
    build, grow, upgrade, rolling_restart - a server of OpenBao or Vault that was sealed or stopped while the data key
    was replaced was called healthy, and sealed itself when it was elected. A run that starts or unseals a server now
    restarts it once more after it has caught up, unless the key was never replaced. If that would cost the quorum, or
    with ``holdfast_restart=false`` or key holders, it prints the command instead. So does ``unseal``.
  - >-
    build, rolling_restart, unseal - a server of OpenBao or Vault that has missed a rekey refuses the new unseal keys.
    It now gets the old ones from ``holdfast_old_keys_dir``.
  - >-
    rolling_restart - begin with the servers that are sealed or stopped. The run used to time out if another server came
    first, and the cluster had no quorum without both.
minor_changes:
  - >-
    rekey, raft_rekey - on OpenBao and Vault, warn of the members that are sealed or away, also in check mode. The
    module has the new option ``members``, and returns ``absent_members``.
  - >-
    raft_unseal - add the option ``old_keys_dir``, for a server that has missed a rekey.
  - raft_info - each entry of ``nodes`` has ``lacks_data_key``.
breaking_changes:
  - >-
    build, grow, upgrade, rolling_restart - on OpenBao and Vault, a server that the run finds sealed or stopped may be
    restarted once more, after the restart check. With ``holdfast_restart=false``, ``build`` only prints the command. If
    you have ever replaced the data key while a server was away, run ``rolling_restart`` once.
  - >-
    status, raft_info - the new problem ``data_key_missing`` names a server whose responses or log show that it has
    missed a data key. That server no longer counts towards the failure tolerance, and ``status`` fails.
