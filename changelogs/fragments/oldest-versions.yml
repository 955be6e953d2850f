---
breaking_changes:
  - The controller needs Python 3.11 and ansible-core 2.18, and hosts need Python 3.9, because older versions get no
    security fixes. Install Ansible with a newer Python, and name a host's newer Python in
    ``ansible_python_interpreter``.
