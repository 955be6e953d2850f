# SPDX-License-Identifier: GPL-3.0-or-later
---
bugfixes:
  - node - requests that are pipelined before an invalid or oversized request head get their own responses.
    The first of them got the 400 response, even if it was carried out.
