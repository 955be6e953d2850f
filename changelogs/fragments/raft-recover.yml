# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - node - ``holdfast operator raft recover`` makes a stopped server the only voter after quorum loss, and keeps its whole log. Former
    members that return stop serving as soon as they hear from the recovered cluster. Those that run 0.1 or 0.2 must be wiped first.
bugfixes:
  - node - a wiped server that joined again under its old ID could elect itself while it was catching up, if that ID had once been the
    only voter.
