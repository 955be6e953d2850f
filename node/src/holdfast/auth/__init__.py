# SPDX-License-Identifier: Apache-2.0
"""Auth methods, with one module or package for each type.

A method identifies the client, and the core issues the token.

To add a type, subclass `AuthMethod` and list it in `registry`. The `token` package holds the token store and the
`auth/token/` mount.
"""
