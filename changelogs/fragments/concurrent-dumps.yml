---
bugfixes:
  - raft_dump - a slow save no longer replaces a newer dump that another task has saved meanwhile. The file's
    modification time is that of the dump's beginning.
  - build, grow - after a failed join, a corrected cluster address gets the advice to remove that server, not to recover
    the quorum.
breaking_changes:
  - drill - a warning in the report begins with ``WARNING:``, as in the other playbooks. Read ``warnings`` in
    ``holdfast_report_file`` instead of searching the text.
