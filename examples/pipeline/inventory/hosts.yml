# SPDX-License-Identifier: GPL-3.0-or-later
---
holdfast:
  hosts:
    vault1: {ansible_host: vault1.example}
    vault2: {ansible_host: vault2.example}
    vault3: {ansible_host: vault3.example}
web:
  hosts:
    web1.example:
