# SPDX-License-Identifier: Apache-2.0
"""The cert auth method, in which a client logs in with the certificate of its TLS connection."""
