# SPDX-License-Identifier: Apache-2.0
"""What a server's Raft directory holds before it runs for the first time."""

from __future__ import annotations

from pathlib import Path

from cryptography import x509

from holdfast.consensus import types as t
from holdfast.consensus.transport.hello import mark_of
from holdfast.consensus.types import Configuration, Member, Role
from holdfast.consensus.wal import writer
from holdfast.consensus.wal.disk import FileDisk

SEGMENT = 16 * 1024 * 1024  # bytes of one file of the journal


def create(path: Path, node_id: str, cluster_id: str, configuration: Configuration | None) -> None:
    """Make the journal of a new cluster (`configuration` given) or of a joiner (None). Raises OSError."""
    disk = FileDisk(path / "raft")
    entries = []
    if configuration is not None:
        entries = [t.Entry(bytes([t.MEMBERSHIP]) + configuration.pack(), 2, 1)]
    writer.create(disk, cluster_id, node_id, SEGMENT, entries, 1 if entries else 0)
    disk.close()


def new_configuration(cluster_id: str, node_id: str, address: str, ca_pem: str, cert_pem: str) -> Configuration:
    """A cluster of one voter, which has no earlier version to wait for."""
    key = mark_of(x509.load_pem_x509_certificate(cert_pem.encode()))
    first = Member(node_id, address, Role.VOTER, t.FORMAT, key=key, since=1)
    return Configuration(cluster_id, (first,), (ca_pem,), format=t.FORMAT)
