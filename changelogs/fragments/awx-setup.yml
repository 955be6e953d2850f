# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - awx - ``configure.yml`` assigns the image ``holdfast_awx_image`` and the credentials ``holdfast_awx_credentials``, and warns about an
    incomplete setup. ``holdfast_awx_drill=false`` removes the nightly drill.
  - awx - new job templates renew and rotate certificates, write policies, export the configuration and decommission a cluster. New
    schedules run ``status`` every hour and renew certificates every week.
breaking_changes:
  - awx - surveys have no defaults, because those overrode the inventory. An unanswered question now takes the inventory's value. Check
    yours for variables such as ``holdfast_force`` and ``holdfast_remove``, and run ``configure.yml`` again.
  - awx - a variable that you delete in git now disappears from AWX, except in the group ``all``. Variables that you entered for groups
    or hosts in AWX disappear too, so move them to git before you run ``configure.yml``.
  - awx - jobs get the collection only from the image. Move your entry from ``collections/requirements.yml`` to
    ``execution-environment.yml``, or AWX may install a version that overrides the image's.
security_fixes:
  - awx - a path that is exposed to isolated jobs, as the manual advised for ``holdfast_home``, is readable by every job on that node.
    Use ``holdfast_awx_volume_claim`` or ``holdfast_awx_instance_group``, and move the files there.
bugfixes:
  - awx - ``configure.yml`` keeps the credentials that you have added to job templates.
