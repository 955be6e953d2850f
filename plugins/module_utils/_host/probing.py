# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The record of the probes that did not pass. No I/O."""

from __future__ import annotations

import contextlib
import dataclasses
import typing as t

from .._base import server_texts
from .._base.errors import ApiError, Forbidden, MissingLibrary, NotPossible, RaftError
from .._base.results import HostInfo

RATE_LIMITED = "a rate limit denies the request"
# The probes that some decision depends on. All others have the kind "".
Kind = t.Literal["", "host", "next_start", "audit_devices", "key_service", "hidden_files", "data_key", "namespace_seal"]


class HiddenFiles(NotPossible):
    """The files that a server has open cannot be seen. The server's own verification of them is as good."""


@dataclasses.dataclass(frozen=True)
class Check:
    """A probe that has failed or was not possible.

    - `of`: the server or path that `subject` belongs to, as in "the log of n1".
    - `denied_path`: the API path that the token may not read.
    """

    subject: str
    reason: str
    of: str = ""
    kind: Kind = ""
    denied_path: str = ""

    def __str__(self) -> str:
        subject = f"{self.subject} of {self.of}" if self.of else self.subject
        return f"{subject}: {self.reason}"


def denied(subject: str, path: str, of: str = "") -> Check:
    """Return a check that was not possible because the token may not read a path."""
    return Check(subject, f"the token may not read {path}", of, denied_path=path)


class Probes:
    """The probes that have failed, and those that were not possible."""

    def __init__(self) -> None:
        self.failed: list[Check] = []
        self.not_checked: list[Check] = []

    @contextlib.contextmanager
    def attempt(self, subject: str, of: str = "", kind: Kind = "") -> t.Iterator[None]:
        """Record any error of the block, and continue after it."""
        try:
            yield
        except Forbidden as exc:
            path = exc.url.partition("/v1/")[2].partition("?")[0]
            self.not_checked.append(dataclasses.replace(denied(subject, path, of), kind=kind))
        except HiddenFiles as exc:
            self.not_checked.append(Check(subject, str(exc), of, "hidden_files"))
        except (PermissionError, MissingLibrary, NotPossible) as exc:
            self.not_checked.append(Check(subject, _reason(exc), of, kind))
        except Exception as exc:
            if is_rate_limit(exc):
                self.not_checked.append(Check(subject, RATE_LIMITED, of, kind))
            else:
                self.failed.append(Check(subject, _reason(exc), of, kind))

    def as_result(self) -> HostInfo:
        """Return the part of the result of raft_host_info that lists these probes."""
        return HostInfo(
            failed_probes=[str(check) for check in self.failed],
            not_checked=[str(check) for check in self.not_checked],
            probes={
                "failed": [dataclasses.asdict(check) for check in self.failed],
                "not_checked": [dataclasses.asdict(check) for check in self.not_checked],
            },
        )

    @classmethod
    def from_result(cls, result: HostInfo) -> Probes:
        """Return the probes in a result of raft_host_info. A task that was skipped has none."""
        listed = result.get("probes", {})
        probes = cls()
        probes.failed = [Check(**fields) for fields in listed.get("failed", ())]
        probes.not_checked = [Check(**fields) for fields in listed.get("not_checked", ())]
        return probes


def is_rate_limit(error: Exception) -> bool:
    """Return whether a quota has denied this client access, which says nothing about the cluster's health."""
    return isinstance(error, ApiError) and error.says(server_texts.RATE_LIMITED)


def _reason(error: Exception) -> str:
    """Describe an error. The message of an unexpected one is left out, because it may quote a secret."""
    if isinstance(error, OSError) and error.strerror:
        return f"{error.strerror} ({error.filename})" if error.filename else error.strerror
    if isinstance(error, RaftError):
        return str(error)
    return f"unexpected {type(error).__name__}"
