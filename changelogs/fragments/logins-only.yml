---
minor_changes:
  - restore, recover_quorum, rebuild - finish in one run with a ``holdfast_token_command`` that logs in. With another
    token that the recovered data lacks, they stop once the cluster serves, and print the finishing command.
  - restore - a token from a login needs no ``holdfast_override=newer_token``.
  - playbooks - the tasks of a run share the token from ``holdfast_token_command`` while the cluster accepts it.
  - recover_quorum - a dry run ends with the real run's command, or with one for each fence. ``status``
    prints the dry run.
breaking_changes:
  - rebuild - a dry run installs rclone on one of the empty hosts if the schedule's target needs it. To prevent that,
    give ``holdfast_snapshot_file``.
  - recover_quorum - a dry run without ``holdfast_confirm`` passes without a fence. Give that variable to have
    it refused.
bugfixes:
  - upgrade - a dry run names the new version.
  - playbooks - deleted files that git has never tracked are not listed as to be committed.
