# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""CA rotation without interrupting clients. Both CAs are trusted from the first stage until the last.

All certificates in ca.pem are trusted. The first is the signing CA, and ca.key is its key. Each stage can be
interrupted and run again.
"""

from __future__ import annotations

import datetime
import os
import typing as t

from ..._base import durable, pem, secret_files
from ..._base.durable import write_credential
from ..._base.errors import RaftError
from . import certificate

BEGIN = "begin"
SWITCH = "switch"
FINISH = "finish"
FINISHED = "the previous CA is no longer trusted"


def next_stage(directory: str) -> str:
    """Return the stage that continues the rotation in `directory`, or BEGIN if none is under way."""
    if os.path.exists(os.path.join(directory, "ca-next.pem")):
        return SWITCH
    has_previous_ca = len(pem.blocks(pem.read(os.path.join(directory, "ca.pem")))) > 1
    return FINISH if has_previous_ca else BEGIN


class Rotation:
    """The three stages that replace the API's CA.

    `directory` holds the files of both the current CA and the next one.
    """

    def __init__(self, directory: str, wanted: certificate.CertificateSpec, check_mode: bool) -> None:
        self._wanted = wanted
        self._check_mode = check_mode
        self._ca = os.path.join(directory, "ca.pem")
        self._key = os.path.join(directory, "ca.key")
        self._next = os.path.join(directory, "ca-next.pem")
        self._next_key = os.path.join(directory, "ca-next.key")

    def take(self, stage: str, now: datetime.datetime) -> list[str]:
        """Run one stage of the CA rotation (`begin`, `switch` or `finish`), and describe its changes.

        Return [] if it is already done.

        Raises RaftError if an earlier stage has not run.
        """
        trusted = self._trusted()
        if not trusted:
            raise RaftError(f"there is no CA in {self._ca} to replace; build the cluster first")
        if stage == BEGIN:
            return self._begin(now)
        if stage == SWITCH:
            return self._switch(trusted)
        if os.path.exists(self._next):
            raise RaftError("the old CA is still in use: switch to the next CA first, with holdfast_rotate=ca_switch")
        if len(trusted) == 1:
            return []
        self._do(lambda: write_credential(self._ca, certificate.pem_of(trusted[:1]), 0o644))
        return [FINISHED]

    def _begin(self, now: datetime.datetime) -> list[str]:
        changes = []
        if not os.path.exists(self._next):
            if len(self._trusted()) > 1:
                return []  # the new CA is already signing
            changes.append("a next CA")
            paths = certificate.CertificatePaths(self._next, self._next_key, "", self._key)
            # A key without a certificate is left over from an interrupted switch. It is the current CA's key, so do not
            # reuse it.
            self._do(lambda: certificate.issue(paths, self._wanted, now, new_key=True))
            if self._check_mode:
                return [*changes, "the next CA is trusted"]
        next_ca = self._read(self._next)[0]
        if next_ca not in self._trusted():
            changes.append("the next CA is trusted")
            self._do(lambda: write_credential(self._ca, certificate.pem_of([*self._trusted(), next_ca]), 0o644))
        return changes

    def _switch(self, trusted: list[t.Any]) -> list[str]:
        if not os.path.exists(self._next):
            if len(trusted) > 1:
                return []
            raise RaftError(
                "there is no next CA to switch to: make it first, with holdfast_rotate=ca_begin, and give ca.pem to "
                "all clients"
            )
        next_ca = self._read(self._next)[0]
        if next_ca not in trusted:
            raise RaftError(
                "the next CA is not trusted yet, because it is missing from ca.pem: "
                "run holdfast_rotate=ca_begin again, and give ca.pem to all clients"
            )
        self._do(lambda: self._take_over(next_ca, trusted))
        return ["the next CA signs from now on"]

    def _take_over(self, next_ca: t.Any, trusted: list[t.Any]) -> None:
        """Make `next_ca` the signing CA, by putting it first in ca.pem and its key into ca.key.

        Its own files are deleted last, so that an interrupted switch can be repeated.
        """
        other_cas = [ca for ca in trusted if ca != next_ca]
        write_credential(self._ca, certificate.pem_of([next_ca, *other_cas]), 0o644)
        secret_files.copy(self._next_key, self._key)
        durable.remove(self._next)
        durable.remove(self._next_key)

    def _trusted(self) -> list[t.Any]:
        return self._read(self._ca)

    @staticmethod
    def _read(path: str) -> list[t.Any]:
        try:
            with open(path, "rb") as stream:
                return certificate.certificates_in(stream.read())
        except FileNotFoundError:
            return []

    def _do(self, action: t.Callable[[], t.Any]) -> None:
        if not self._check_mode:
            action()
