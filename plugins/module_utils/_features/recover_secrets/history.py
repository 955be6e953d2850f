# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The rules for the version numbers of a KV secret, and for the versions that a server keeps. No I/O."""

from __future__ import annotations

import typing as t

from .values import Fields

DEFAULT_MAX_VERSIONS = 10
MAX_GAP = 10_000  # Each skipped number costs two requests.
MAX_GAP_AFTER_VERSIONS = 100  # Clients may be using such a secret, and its metadata grows with each number.


def new_numbers(saved_numbers: t.Sequence[int], current: int, is_copy: bool = False) -> dict[int, int]:
    """Return the saved versions to write after the version `current`, each with its number in the cluster."""
    free_numbers = [number for number in saved_numbers if number > current]
    newest = saved_numbers[-1]
    gap = newest - current - len(free_numbers)
    if not current and gap > MAX_GAP:
        return {old: new for new, old in enumerate(saved_numbers, 1)}
    if current and (is_copy or not free_numbers or gap > MAX_GAP_AFTER_VERSIONS):
        return {newest: current + 1}
    return {number: number for number in free_numbers}


def surviving_numbers(metadata: Fields) -> list[int]:
    """Return the versions that can be read or undeleted, oldest first."""
    versions = metadata.get("versions") or {}
    return sorted(int(number) for number, version in versions.items() if not version.get("destroyed"))


def kept_count(settings: Fields, mount_settings: Fields | None) -> int:
    """Return how many versions a write keeps on every product. `mount_settings` is None if they are unknown.

    OpenBao since 2.7.3 obeys the secret's own limit. The others obey the mount's if that is higher.
    """
    secret_limit: int = settings.get("max_versions", 0)
    mount_limit: int = 1 if mount_settings is None else mount_settings.get("max_versions", 0)
    return secret_limit or mount_limit or DEFAULT_MAX_VERSIONS


def is_kept_count_certain(settings: Fields, mount_settings: Fields | None) -> bool:
    """Return whether no product keeps more versions than `kept_count` says."""
    return mount_settings is not None and mount_settings.get("max_versions", 0) <= kept_count(settings, mount_settings)


def describe(numbers: t.Sequence[int]) -> str:
    """Name ascending numbers, as in "versions 1 to 3, 7"."""
    ranges: list[list[int]] = []
    for number in numbers:
        if ranges and ranges[-1][1] == number - 1:
            ranges[-1][1] = number
        else:
            ranges.append([number, number])
    labels = [str(first) if first == last else f"{first} to {last}" for first, last in ranges]
    noun = "version" if len(numbers) == 1 else "versions"
    return f"{noun} {', '.join(labels)}"
