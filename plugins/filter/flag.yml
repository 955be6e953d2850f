# SPDX-License-Identifier: GPL-3.0-or-later
---
DOCUMENTATION:
  name: flag
  short_description: Convert a value to a boolean, with a default for an empty value
  version_added: 0.1.0
  author:
    - The holdfast developers (@holdfast)
  description: Treats an empty value as not set. Surveys and extra variables such as C(name=$UNSET) produce empty
    values, which the C(bool) filter would turn into false.
  positional: _input, default
  options:
    _input:
      description: A boolean value, or an empty string.
      type: raw
      required: true
    default:
      description: The result for an empty value.
      type: bool
      required: true

EXAMPLES: |
  when: holdfast_backup | default('') | holdfast.raft.flag(true)

RETURN:
  _value:
    description: The value.
    type: bool
