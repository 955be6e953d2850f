---
release_summary: >-
  **If you have used an earlier version, check five things now.**
  OpenBao's standbys may serve old secrets and withdrawn permissions until you set ``disable_standby_reads``.
  A retired host may still run, with all its data.
  Two clusters in one inventory group may have been joined into one.
  After a ``rebuild``, ``latest`` may have restored old data.
  The policy ``holdfast-root-token`` does not work on Vault 2 until you run ``policies`` again.
  ``docs/operate/upgrade-notes.md`` says what to do about each.
  This version is the candidate for 1.0, and the README says what stays compatible.
  It checks policies and roles before an upgrade of OpenBao or Vault, and its servers can listen on port 443.
