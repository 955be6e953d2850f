# SPDX-License-Identifier: GPL-3.0-or-later
---
# With -e @emergency.yml, a playbook logs in as the administrator.
holdfast_token_command: ["{{ ansible_playbook_python }}", "{{ repository }}/ci/emergency.py"]
