# SPDX-License-Identifier: Apache-2.0
"""The building blocks of secrets engines and auth methods: a `BackendType` with its routes, and a `View` of the
storage.
"""
