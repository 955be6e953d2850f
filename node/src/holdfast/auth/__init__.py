# SPDX-License-Identifier: Apache-2.0
"""Auth methods, one file or folder per kind: they say who somebody is, and the core issues the token.

A new kind is an `AuthMethod` and one line in `registry`. Tokens have a mount too: token.py is their store, token_paths.py the mount.
"""
