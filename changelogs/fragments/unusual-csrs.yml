# SPDX-License-Identifier: GPL-3.0-or-later
---
bugfixes:
  - node - PKI accepts CSRs and CAs that are not in strict DER, and CSRs with SHA-1. A refusal names the faulty part.
    Such a CA needs data format 6.
  - node - a common name may have a no-break or ideographic space, or the form ``Name (address)``.
