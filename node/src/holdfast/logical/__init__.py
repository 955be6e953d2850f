# SPDX-License-Identifier: Apache-2.0
"""Basic types for API requests and responses. This is a low layer that imports none of the layers above it."""
