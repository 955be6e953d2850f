# SPDX-License-Identifier: Apache-2.0
"""The write-ahead log on disk, and its replay after a restart."""
