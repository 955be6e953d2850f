# SPDX-License-Identifier: Apache-2.0
"""The building blocks of secrets engines and auth methods: a `BackendType` with routes, and a storage `View`."""
