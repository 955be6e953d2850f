# SPDX-License-Identifier: Apache-2.0
"""The PKI secrets engine: certificate authorities, roles, certificates and their revocation (docs/use/pki.md)."""
