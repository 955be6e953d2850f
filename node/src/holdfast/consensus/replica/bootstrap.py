# SPDX-License-Identifier: Apache-2.0
"""The initial contents of a new server's Raft directory."""

from __future__ import annotations

from pathlib import Path

from cryptography import x509

from holdfast.consensus import types as t
from holdfast.consensus.transport.hello import certificate_key_fingerprint
from holdfast.consensus.types import Configuration, Member, Role
from holdfast.consensus.wal import writer
from holdfast.consensus.wal.disk import FileDisk

SEGMENT = 16 * 1024 * 1024  # size of a write-ahead log segment in bytes


def create(path: Path, node_id: str, cluster_id: str, configuration: Configuration | None) -> None:
    """Create the write-ahead log for a new cluster, or for a joining server if `configuration` is None.

    Raises OSError.
    """
    disk = FileDisk(path / "raft")
    entries = []
    if configuration is not None:
        entries = [t.Entry(bytes([t.MEMBERSHIP]) + configuration.pack(), 2, 1)]
    writer.create(disk, cluster_id, node_id, SEGMENT, entries, 1 if entries else 0)
    disk.close()


def new_configuration(cluster_id: str, node_id: str, address: str, ca_pem: str, cert_pem: str) -> Configuration:
    """Return the configuration of a new cluster with one voter, in the newest data format."""
    key = certificate_key_fingerprint(x509.load_pem_x509_certificate(cert_pem.encode()))
    first = Member(node_id, address, Role.VOTER, t.FORMAT, key=key, since=1)
    return Configuration(cluster_id, (first,), (ca_pem,), format=t.FORMAT)
