# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The versions that a host has installed. One shell command lists them, which is faster than a module."""

from __future__ import annotations

import os
import re
import shlex
import typing as t
from urllib.parse import unquote

from ....module_utils._base import versions
from ....module_utils._base.errors import RaftError
from ....module_utils._base.products import HOLDFAST, KINDS, Product
from ....module_utils._host.configuration.config import NAMED, named
from ....module_utils._host.installation.release import Release
from ....module_utils._host.installation.system import check_system
from . import download
from .package import Package, extras_among

SCRIPT = r"""processor=$(uname -m) || exit
printf '\nprocessor|%s\n' "$processor"
printf 'system|%s\n' "$(uname -s)"
for prefix; do
  case $prefix in "~/"*) prefix=$HOME/${prefix#??} ;; esac
  for home in "$prefix"/*; do
    [ -r "$home/.complete" ] && [ ! -L "$home" ] || continue
    current= digest= checksum=
    [ "$home" -ef "$prefix/current" ] && current=yes
    read -r digest <"$home/.complete"
    [ -r "$home/.checksum" ] && read -r checksum <"$home/.checksum"
    printf 'installed|%s|%s|%s|%s|' "${home##*/}" "$current" "$digest" "$checksum"
    for file in "$home"/bin/* "$home"/lib/*/site-packages/*.dist-info; do
      [ -x "$file" ] && printf '%s ' "${file##*/}"
    done
    echo
  done
done"""


class Installation(t.NamedTuple):
    """A complete installation. `checksum` is the SHA-256 of its release file, which is recorded since version 0.5."""

    product: Product
    package: Package
    is_current: bool
    checksum: str


def command(prefix: str) -> str:
    """Return the command that lists the host's processor and installations. The default prefix differs by product."""
    prefixes = {named({**NAMED, "prefix": prefix}, product)["prefix"] for product in KINDS.values()}
    return shlex.join(["/bin/sh", "-c", SCRIPT, "sh", *sorted(prefixes)])


def processor_in(listing: str) -> str:
    """Return the kernel's name for the processor, from the command's output. Raise RaftError for a Mac."""
    if system := re.search(r"(?m)^system\|(\S+)", listing):
        check_system(system[1])
    match = re.search(r"(?m)^processor\|(\S+)", listing)
    if not match:
        raise RaftError("this host does not tell its processor with `uname -m`. Nothing was changed")
    return match[1]


def parse(listing: str) -> list[Installation]:
    """Return the installations in the command's output that still have their program."""
    installations = []
    for name, current, digest, checksum, files in re.findall(r"(?m)^installed\|(.*)\|(.*)\|(.*)\|(.*)\|(.*)", listing):
        product, version = identify(name)
        if product.program not in files.split():
            continue
        if product == HOLDFAST:
            package = Package("", version, extras_among(files.split()))
        else:
            package = Package("", version, [], Release(product.name, version, processor_in(listing), digest))
        installations.append(Installation(product, package, bool(current), checksum))
    return installations


def identify(directory_name: str) -> tuple[Product, str]:
    """Return the product and the version in the name of an installation's directory."""
    word, _dash, version = directory_name.partition("-")
    for product in KINDS.values():
        if product.word == word:
            return product, version
    return HOLDFAST, directory_name.partition("-cpython")[0]


def is_named(release: str, product: Product, version: str) -> bool:
    """Return whether a value of holdfast_release stands for this version, without reading the file."""
    if published := download.version_in(release):
        return (published.product, published.number) == (product, version)
    name = os.path.basename(unquote(re.split("[?#]", release)[0]) if "://" in release else release)
    if product == HOLDFAST:
        return bool(re.fullmatch(rf"holdfast-node-{re.escape(version)}(-\w+)?\.tar", name))
    named_products = [kind for kind in KINDS.values() if kind.program in name.lower()]
    if named_products and product not in named_products:
        return False
    return versions.in_file_name(name) == version
