# SPDX-License-Identifier: Apache-2.0
"""The server's API. Each module covers one group of endpoints, with their handlers and their routes."""
