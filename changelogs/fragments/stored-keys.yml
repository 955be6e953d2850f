# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - playbooks - C(build), C(grow), C(upgrade), C(rekey) and C(restore) prove the stored keys against the cluster, and fail if they are wrong.
    The summary names every file to back up.
  - playbooks - keys for old snapshots are saved in C(holdfast_old_keys_dir), no longer beside the snapshots. C(clean) saves the keys of
    snapshots that stay.
  - playbooks - C(holdfast_release_checksum) verifies the release file. A new cluster needs OpenBao 2.4 or Vault 1.10 at least.
  - modules - files of keys and tokens may be encrypted with Ansible Vault.
  - holdfast_node - the unit of OpenBao and Vault has C(MemorySwapMax=0). The next C(build) restarts these servers one by one.
  - playbooks - C(rekey) rotates the static seal key that C(build) made, if C(holdfast_rotate_seal_key=true) is set.
  - policies - C(holdfast-members) may read C(sys/audit) and ask for its own capabilities, and C(holdfast-rekey) may rotate the root key. Run
    the playbook C(policies) again.
bugfixes:
  - raft_snapshot - under an automatic seal, a snapshot from before a rekey is refused without its recovery keys. The restore used to leave the
    stored keys invalid without a word.
  - raft_snapshot - refuses a snapshot of holdfast for OpenBao or Vault, one of OpenBao for Vault, and one that cannot be identified.
  - raft_rekey - the key file keeps its format, its other content and its owner, and a symbolic link stays a link.
  - modules - OpenBao before 2.6 is no longer taken for Vault.
  - playbooks - a variable that is set but cannot be templated stops the run. It used to count as not given.
  - playbooks - a changed audit device of OpenBao or Vault is refused before any restart.
  - playbooks - a removed seal, a wrong seal key, a missing setting, a seal that OpenBao 2.7 has only as a plugin, and a seal before the
    upgrade is finished are refused before any restart. A stopped server no longer gets a wrong seal key in the place of its own.
  - playbooks - C(build) heeds C(holdfast_secret_shares) and C(holdfast_secret_threshold) for the recovery keys of a new cluster, and makes
    the static seal key for a cluster that leaves another automatic seal.
  - playbooks - a rollback keeps a static seal key that the restart has added. C(build) restarts a server at once if its automatic seal has
    not opened it and its configuration has changed.
  - playbooks - OpenBao moves from one automatic seal to another. The last server used to stay sealed, since it waits for recovery keys.
  - playbooks - C(shrink) names each removed server that it did not stop, and a first C(build) with C(--limit) is refused at once.
  - playbooks - as in 0.1.0, a restart works with that version's policy C(holdfast-members), each host may have its own
    C(holdfast_wait_timeout), and C(make cluster) installs C(.venv/bin/holdfast).
  - holdfast_node - booleans take every word that Ansible takes, and every string reaches the server's configuration unchanged.
