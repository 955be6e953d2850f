# SPDX-License-Identifier: Apache-2.0
"""The JWT and OIDC auth method, for CI jobs and for people with a browser (docs/use/single-sign-on.md)."""
