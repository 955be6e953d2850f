# SPDX-License-Identifier: Apache-2.0
"""Initialisation, and the state that a server holds while it is unsealed."""
