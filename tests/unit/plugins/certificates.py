# SPDX-License-Identifier: GPL-3.0-or-later
"""Server certificates with chosen names."""

from __future__ import annotations

import datetime
import pathlib

from ansible_collections.holdfast.raft.plugins.module_utils._host.pki.certificate import (
    CertificatePaths,
    CertificateSpec,
    issue,
)


def issued(directory: pathlib.Path, *names: str, age_days: int = 0, new_key: bool = True) -> dict[str, str]:
    """Issue n1.pem for 30 days with the CA in `directory`, and return the files as options of holdfast_node."""
    now = datetime.datetime.now(datetime.timezone.utc)
    ca = (str(directory / "ca.pem"), str(directory / "ca.key"))
    if not directory.exists():
        directory.mkdir()
        issue(CertificatePaths(*ca, *ca), CertificateSpec("ca", directory.name, (), 30, 1), now)
    paths = CertificatePaths(str(directory / "n1.pem"), str(directory / "n1.key"), *ca)
    issue(paths, CertificateSpec("server", "n1", names, 30, 1), now - datetime.timedelta(days=age_days), new_key)
    files = {"cert": "n1.pem", "key": "n1.key", "ca": "ca.pem"}
    return {f"tls_{name}_content": (directory / file).read_text() for name, file in files.items()}
