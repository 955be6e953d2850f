# SPDX-License-Identifier: Apache-2.0
"""What secret engines and auth methods are made of: a `BackendType` with its routes, on a `View` of the storage."""
