# SPDX-License-Identifier: GPL-3.0-or-later
---
DOCUMENTATION:
  name: argv
  short_description: Convert a list or a string to a command's arguments
  version_added: 0.1.0
  deprecated:
    removed_at_date: '9999-12-31'
    why: No playbook of this collection uses it. It keeps working in every later version, and the date is only a
      placeholder.
    alternative: Write the command as a list.
  author:
    - The holdfast developers (@holdfast)
  description: Extra variables and AWX pass a command as a string. This filter splits it by the rules of a shell.
  options:
    _input:
      description: A list or a string.
      type: raw
      required: true

EXAMPLES: |
  command: "{{ '/usr/local/bin/keys --of production' | holdfast.raft.argv }}"

RETURN:
  _value:
    description: The program and its arguments.
    type: list
    elements: str
