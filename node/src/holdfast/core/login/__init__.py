# SPDX-License-Identifier: Apache-2.0
"""Turns a successful login into a token, and locks users out after failed ones."""
