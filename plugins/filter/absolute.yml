# SPDX-License-Identifier: GPL-3.0-or-later
---
DOCUMENTATION:
  name: absolute
  short_description: Resolve a path against the directory where ansible-playbook was started
  version_added: 0.1.0
  author:
    - The holdfast developers (@holdfast)
  description:
    - Modules on the controller run in the playbook's directory, so a relative path would refer to a different file
      there.
    - A leading C(~) expands to the user's home directory. An empty path stays empty.
  options:
    _input:
      description: A path on the controller.
      type: path
      required: true

EXAMPLES: |
  file: "{{ 'monday.snap' | holdfast.raft.absolute }}"

RETURN:
  _value:
    description: The absolute path.
    type: path
