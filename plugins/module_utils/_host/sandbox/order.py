# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The description of one drill.

The controller sends it to the host, and the host to the sandbox, on standard input.
"""

from __future__ import annotations

import dataclasses
import json
import typing as t

DRILL = "_features.drill.inside"


@dataclasses.dataclass(frozen=True)
class Order:
    """The settings and keys of one drill.

    - `product`, `program`: the name of the host's server, and the path of its executable.
    - `places`: the files and directories that the executable and Python need.
    - `schedule`: the fields of the `Schedule` whose target has the snapshot. If it is None, the controller sends the
      file.
    - `snapshot`: the name of that file, or else what to choose at the target, as for `choice.choose`.
    - `before`: if it is not 0, only snapshots from before this Unix time are chosen.
    - `running`: the ID of the running cluster, if it is known. `lineage`: its history, from `history.to_option`.
    - `elsewhere`: the fields of the `Elsewhere` with the snapshots that this host may not see.
    - `package`: the name of the release file or holdfast archive to rehearse an upgrade with, or an empty string.
    - `accepts_differences`: whether objects that stop working or grant more in that version are only warnings.
    - `accepts_possible`: the same, but only for differences that depend on what clients send.
    - `python`: the interpreter with which to install a holdfast archive.
    - `sizes`: the sizes of the `snapshot` and the `package` that follow the order on standard input, in that sequence.
      The executables of holdfast_plugins for that package come last, under their own names.
    - `seal_keys`: the static seal keys by their IDs, the current one first.
    - `seal`: the inventory's seals by type. In the sandbox, it is the seal that uses the relay, and `relay` is the
      relay's channel.
    - `unit`, `files`: the server's systemd unit, if it has one, and its configuration files. Their seal counts before
      that in `seal`.
    - `plugins`, `new_plugins`: the fields of the `PluginSetup` of the host's server, and of the one for `package`.
    - `empty_host_plugins`: for a drill, the names of the files that holdfast_plugins gives an empty host.
    - `progress_name`: the abstract Unix socket on which the controller asks for the progress. In the sandbox,
      `progress` is its descriptor.
    - `key_error`: the reason why the controller could not read the keys, if it could not.
    - `inside`: the module below module_utils whose `main` runs in the sandbox. `task` has its own arguments.
    """

    cluster: str
    product: str
    program: str
    places: t.Sequence[str]
    snapshot: str
    timeout: int
    before: int = 0
    running: str = ""
    lineage: str = ""
    elsewhere: t.Mapping[str, t.Any] = dataclasses.field(default_factory=dict)
    package: str = ""
    accepts_differences: bool = False
    accepts_possible: bool = False
    python: str = ""
    sizes: t.Mapping[str, int] = dataclasses.field(default_factory=dict)
    unit: str = ""
    files: t.Sequence[str] = ()
    relay: int = 0
    progress_name: str = ""
    progress: int = 0
    key_error: str = ""
    inside: str = DRILL
    task: t.Mapping[str, t.Any] = dataclasses.field(default_factory=dict, repr=False)
    plugins: t.Mapping[str, t.Any] = dataclasses.field(default_factory=dict, repr=False)
    new_plugins: t.Mapping[str, t.Any] = dataclasses.field(default_factory=dict, repr=False)
    empty_host_plugins: t.Sequence[str] | None = None
    schedule: t.Mapping[str, t.Any] | None = dataclasses.field(default=None, repr=False)
    shares: t.Sequence[str] = dataclasses.field(default=(), repr=False)
    seal_keys: t.Mapping[str, str] = dataclasses.field(default_factory=dict, repr=False)
    seal: t.Mapping[str, t.Any] = dataclasses.field(default_factory=dict, repr=False)

    @property
    def unseals_itself(self) -> bool:
        """Return whether the server in the sandbox has auto-unseal."""
        return bool(self.seal_keys or self.relay)

    @property
    def sent_plugins(self) -> list[str]:
        """Return the names of the plugins that follow the package."""
        return [name for name in self.sizes if name not in ("snapshot", "package")]

    @classmethod
    def read(cls, stream: t.BinaryIO) -> Order:
        return cls(**json.loads(stream.readline()))

    def line(self) -> bytes:
        return json.dumps(dataclasses.asdict(self)).encode() + b"\n"

    def hidden(self, text: str) -> str:
        """Return a message without any of the keys."""
        for secret in filter(None, (*self.shares, *self.seal_keys.values())):
            text = text.replace(secret, "(hidden)")
        return text
