# SPDX-License-Identifier: GPL-3.0-or-later
"""The replay of recorded requests, and the comparison of their responses with the recorded ones."""

from __future__ import annotations

import json
import re
from pathlib import Path
from typing import Any

from servers import Server
from sets import difference

Exchange = dict[str, Any]  # A line of a recording: title, method, path, headers, body, status and response.

ROOT_TOKEN = "@ROOT_TOKEN@"
# Strings that differ on each server: IDs, tokens, accessors of mounts, times, ciphertexts, serial numbers and keys.
GENERATED_VALUE = re.compile(
    r"[0-9a-f]{8}-[0-9a-f]{4}-|(hv)?[sb]\.[\w-]{20}|\w+_[0-9a-f]{8}|\d{4}-\d\d-\d\dT"
    r"|vault:v\d|(\w\w:){8}|-----BEGIN|ssh-"
)
GENERATED_FIELDS = ("accessor", "wrapped_accessor", "serial_number")
MIN_UNIX_TIME = 1_700_000_000
MAX_ELAPSED_SECONDS = 300  # By this much, the remaining `ttl` of a token may differ.


def load(path: Path) -> list[Exchange]:
    """Read a recording."""
    return [json.loads(line) for line in path.read_text().splitlines()]


class Replay:
    """A client that sends recorded requests, with this server's IDs and tokens in place of the recorded ones."""

    def __init__(self, server: Server) -> None:
        self.server = server
        self.replacements = {ROOT_TOKEN: server.token}

    def send(self, exchange: Exchange) -> tuple[int, str]:
        """Send a request. Return the status, and how the response differs from the recorded one, if it does."""
        path, body, headers = (self._translate(exchange[part]) for part in ("path", "body", "headers"))
        response = self.server.ask(exchange["method"], path, body, token="", headers=headers)
        if response.status != exchange["status"]:
            return response.status, f"status {response.status} instead of {exchange['status']}"
        expected = self.expect(exchange["response"], response.json)
        error = difference(expected, response.json, "response")
        for recorded, actual in self.replacements.items():  # A fault must read the same in every run.
            error = error.replace(actual, recorded)
        return response.status, error

    def expect(self, recorded: Any, actual: Any, field: str = "") -> Any:
        """Return the value that this server must respond with, and remember the values that it has generated."""
        if type(recorded) is not type(actual):
            return recorded
        if isinstance(recorded, dict):
            fields = {self._translate(name): value for name, value in recorded.items()}
            return {name: self.expect(value, actual.get(name), name) for name, value in fields.items()}
        if isinstance(recorded, list) and len(recorded) == len(actual):
            return [self.expect(old, new, field) for old, new in zip(recorded, actual)]
        if isinstance(recorded, str) and recorded and actual:
            if field in GENERATED_FIELDS or GENERATED_VALUE.match(recorded):
                is_time = recorded[4:5] == "-" and recorded[:4].isdigit()
                return actual if is_time else self.replacements.setdefault(recorded, actual)
        elif isinstance(recorded, int):
            is_countdown = field == "ttl" and min(recorded, actual) > 0 and abs(recorded - actual) < MAX_ELAPSED_SECONDS
            if is_countdown or min(recorded, actual) > MIN_UNIX_TIME:
                return actual
        return self._translate(recorded) if isinstance(recorded, str) else recorded

    def _translate(self, value: Any) -> Any:
        if isinstance(value, dict):
            return {name: self._translate(item) for name, item in value.items()}
        if isinstance(value, list):
            return [self._translate(item) for item in value]
        if isinstance(value, str):
            for recorded, actual in self.replacements.items():
                value = value.replace(recorded, actual)
        return value
