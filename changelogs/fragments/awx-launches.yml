# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - AWX - surveys ask for each setting that a refusal or a procedure needs for one run, such as ``holdfast_override``.
    Templates accept a limit where their playbook does, and the upgrade workflow has a survey. Copy ``awx/`` again, and
    run ``configure.yml``.
  - AWX - a job's remedy names the template to launch, with its limit and answers. So does a refusal that
    ``holdfast_override`` can override.
  - The new filter ``holdfast.raft.repository`` finds the files of your repository on the command line and in AWX jobs.
breaking_changes:
  - AWX - the workflows for a recovery and a migration require ``holdfast_confirm`` at launch. Without it, their last
    job failed after the approval.
  - AWX - a limit at launch now applies. AWX ignored it, and ran the job on all hosts.
bugfixes:
  - drill, recover_secrets, migrate - a progress line could stop an AWX job forever, with ansible-runner 2.4.0 on the
    node. Jobs now show no progress lines.
  - Printed commands no longer name a path of ``ansible-playbook`` that does not exist.
