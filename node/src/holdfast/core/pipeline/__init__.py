# SPDX-License-Identifier: Apache-2.0
"""The stages that every request passes through."""
