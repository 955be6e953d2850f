# SPDX-License-Identifier: GPL-3.0-or-later
---
DOCUMENTATION:
  name: names
  short_description: Convert a list or a string to a list of names
  version_added: 0.1.0
  author:
    - The holdfast developers (@holdfast)
  description: Extra variables and AWX surveys pass lists as strings. A string is split at commas and spaces. An empty
    string gives an empty list.
  options:
    _input:
      description: A list or a string.
      type: raw
      required: true

EXAMPLES: |
  leaving: "{{ 'n4, n5' | holdfast.raft.names }}"

RETURN:
  _value:
    description: The names.
    type: list
    elements: str
