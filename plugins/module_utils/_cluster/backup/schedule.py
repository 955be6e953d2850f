# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The settings of scheduled snapshots, and their validation."""

from __future__ import annotations

import dataclasses
import difflib
import re
import typing as t

from ..._base.duration import seconds
from ..._base.errors import RaftError

KEYS = ("to", "every", "keep", "environment", "metrics_dir")
SHORTEST_INTERVAL_S = 10
# A smaller number probably means hours or minutes. As seconds, it would soon delete all older snapshots.
SHORTEST_WITHOUT_UNIT_S = 300
LONGEST_TICK_S = 300
METRICS_DIR = "/var/lib/prometheus/node-exporter"  # The textfile directory of Debian's and Ubuntu's node exporter.
EXAMPLE = "{to: ':s3:backups/production', every: 1h, keep: 48}"


@dataclasses.dataclass(frozen=True)
class Schedule:
    """The settings of scheduled snapshots.

    `to` is a directory or an rclone remote, and `environment` holds rclone's settings. `every` is in seconds. With a
    `keep` of 0, nothing is deleted.
    """

    to: str
    every: int = 3600
    keep: int = 0
    environment: t.Mapping[str, str] = dataclasses.field(default_factory=dict, repr=False)
    metrics_dir: str = ""

    @classmethod
    def parse(cls, setting: t.Any) -> Schedule:
        """Return the settings in a dictionary.

        Raise RaftError for an invalid one, without quoting a value that may be secret.
        """
        if not isinstance(setting, dict):
            raise RaftError(f"it must be a dictionary such as {EXAMPLE}, or false")
        values = {name: value for name, value in setting.items() if value is not None}
        for key in sorted(set(map(str, setting)) - set(KEYS)):
            name = key.partition(":")[0]  # Without a space after the colon, the value is a part of the key.
            similar_keys = difflib.get_close_matches(name, KEYS, n=1)
            if name != key:
                hint = "put a space after its colon"
            elif similar_keys:
                hint = f"did you mean {similar_keys[0]}?"
            else:
                hint = "its keys are " + ", ".join(KEYS)
            raise RaftError(f"it has the unknown key {name}; {hint}")
        interval = str(values.get("every", cls.every)).strip()
        every = int(seconds(interval))
        has_unit = interval[-1].isalpha()
        shortest = SHORTEST_INTERVAL_S if has_unit else SHORTEST_WITHOUT_UNIT_S
        if every < shortest:
            raise RaftError(f"every must be at least {SHORTEST_INTERVAL_S}s, and needs a unit, as in 1h")
        keep = str(values.get("keep", cls.keep))
        if not keep.isdecimal():
            raise RaftError("keep must be the number of snapshots to keep, or 0 to keep all")
        metrics_dir = str(values.get("metrics_dir") or "")
        if metrics_dir and not metrics_dir.startswith("/"):
            raise RaftError("metrics_dir must be an absolute path")
        target = _target(values.get("to"))
        environment = _environment(values.get("environment") or {})
        return cls(target, every, int(keep), environment, metrics_dir)

    @property
    def directory(self) -> str:
        """Return the target if it is a directory on the host, or else an empty string."""
        return self.to if self.to.startswith("/") else ""

    @property
    def host_directory(self) -> str:
        """Return the target's directory on a host, also if it is written as a local remote, or else an empty string."""
        if self.directory:
            return self.directory
        remote, separator, path = self.to.partition(":/")
        is_local = remote == ":local" or self.environment.get(f"RCLONE_CONFIG_{remote.upper()}_TYPE") == "local"
        return f"/{path}" if is_local and separator else ""

    @property
    def tick(self) -> int:
        """Return the seconds between two checks of whether a snapshot is due."""
        return max(2, min(LONGEST_TICK_S, self.every // 6))


def _target(setting: t.Any) -> str:
    to = setting.strip() if isinstance(setting, str) else ""
    if not to or not to.isprintable():
        raise RaftError(f"it needs `to`, which is a directory or an rclone remote, as in {EXAMPLE}")
    if to.startswith("/"):
        if not to.rstrip("/"):
            raise RaftError("`to` must be a directory of its own, not /")
        return to.rstrip("/")
    if re.match(r":?[\w. -]+,", to):
        raise RaftError(
            "`to` has options, which would appear in the process list. Move them to `environment`, as in "
            "RCLONE_S3_ENDPOINT"
        )
    if "://" in to:
        raise RaftError(
            "`to` is a URL. Write it as rclone does, such as :s3:BUCKET/PATH, with the endpoint in `environment`"
        )
    if not re.match(r":?\w[\w. -]*:", to):
        raise RaftError("`to` must be an absolute path, or an rclone remote such as :s3:BUCKET/PATH")
    return to if to.endswith(":/") else to.rstrip("/")


def _environment(setting: t.Any) -> dict[str, str]:
    if not isinstance(setting, dict) or not all(re.fullmatch(r"[A-Za-z_]\w*", str(name), re.ASCII) for name in setting):
        raise RaftError("environment must be a dictionary of environment variables, such as {RCLONE_S3_PROVIDER: AWS}")
    environment = {}
    for name, value in setting.items():
        if not isinstance(value, (str, int, float)) or "\0" in str(value):
            raise RaftError(f"the value of {name} in environment must be text")
        environment[str(name)] = str(value).lower() if isinstance(value, bool) else str(value)
    return environment
