# SPDX-License-Identifier: Apache-2.0
"""Snapshots: the archive format, and saving, inspecting and restoring an archive.

This package may import `storage` and the record format of `state`. It reaches the seal only through `sealer.Sealer`,
which the core implements. Its entry points are `save.archive_stream`, `restore.Restorer` and `inspect`.
"""
