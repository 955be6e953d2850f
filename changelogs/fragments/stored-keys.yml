# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - playbooks - ``build``, ``grow``, ``upgrade``, ``rekey`` and ``restore`` verify the stored keys against the cluster, and fail if they
    are wrong. The summary lists every file to back up.
  - playbooks - keys for old snapshots are saved in ``holdfast_old_keys_dir`` instead of next to the snapshots. ``clean`` saves the keys
    for any snapshots that remain.
  - playbooks - ``holdfast_release_checksum`` verifies the release file. A new cluster needs at least OpenBao 2.4 or Vault 1.10.
  - modules - key files and token files can be encrypted with Ansible Vault.
  - holdfast_node - the OpenBao and Vault units set ``MemorySwapMax=0``. The next ``build`` restarts these servers one at a time.
  - playbooks - with ``holdfast_rotate_seal_key=true``, ``rekey`` rotates the static seal key that ``build`` generated.
  - policies - ``holdfast-members`` can read ``sys/audit`` and its own capabilities, and ``holdfast-rekey`` can rotate the root key. Run
    the ``policies`` playbook again.
bugfixes:
  - raft_snapshot - with auto-unseal, reject a snapshot from before a rekey unless its recovery keys are supplied. The restore used to
    invalidate the stored keys silently.
  - raft_snapshot - refuse to restore a holdfast snapshot into OpenBao or Vault, an OpenBao snapshot into Vault, or a snapshot that cannot
    be identified.
  - raft_rekey - the key file keeps its format, owner and other content, and a symbolic link stays a link.
  - modules - OpenBao before 2.6 is no longer mistaken for Vault.
  - playbooks - a variable that is set but cannot be templated fails the run. It used to be treated as unset.
  - playbooks - a change to an enabled OpenBao or Vault audit device is rejected before any restart.
  - playbooks - seal mistakes are rejected before any restart. These are a removed seal, a wrong seal key, a missing setting, a seal that
    needs a plugin in OpenBao 2.7, and a new seal before an upgrade is finished. A stopped server's seal key is no longer overwritten with
    a wrong one.
  - playbooks - ``build`` applies ``holdfast_secret_shares`` and ``holdfast_secret_threshold`` to the recovery keys of a new cluster. It
    also generates the static seal key when a cluster migrates from another automatic seal.
  - playbooks - a rollback keeps a static seal key that the restart added. ``build`` restarts a server immediately if auto-unseal has failed
    and its configuration has changed.
  - playbooks - OpenBao can migrate from one automatic seal to another. The last server used to stay sealed, waiting for recovery keys.
  - playbooks - ``shrink`` names each removed server that it did not stop. A first ``build`` with ``--limit`` is rejected immediately.
  - playbooks - fix three regressions from 0.1.0. Restarts work with that version's ``holdfast-members`` policy, each host can have its own
    ``holdfast_wait_timeout``, and ``make cluster`` installs ``.venv/bin/holdfast``.
  - holdfast_node - booleans accept every spelling that Ansible accepts, and strings reach the server's configuration unchanged.
