---
minor_changes:
  - >-
    playbooks, holdfast_pki, raft_rekey - the keys of the CA, hosts and clients, and saved old keys, may be encrypted
    with Ansible Vault. ``rekey``, ``restore`` and ``rotate_certificates`` encrypt a replacement with the same vault ID.
    See ``docs/operate/keys-in-git.md``.
  - >-
    playbooks - the file ``env`` works unchanged in every clone of a repository, and reads an encrypted token with
    ``ansible-vault``. The next ``build`` rewrites it once.
bugfixes:
  - >-
    modules - key files are read whole if a key has a note, if other lines surround the JSON, or if they have the YAML
    of ``operator init``.
  - playbooks - ``env`` no longer puts the whole text of ``operator init``, with the unseal keys, into ``BAO_TOKEN``.
breaking_changes:
  - modules - a damaged key with a note after it used to be skipped. Now the error names its line. Correct it, or start
    it with ``#``.
