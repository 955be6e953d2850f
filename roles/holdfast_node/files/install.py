# SPDX-License-Identifier: GPL-3.0-or-later
"""A script that installs the node. It needs only Python 3.11 or later: no internet access, pip or ensurepip.

    python3 -I install.py PREFIX VERSION [--archive FILE] [--check] [--repair]

Without --archive, it installs from its own directory (an unpacked archive). It creates the environment
PREFIX/VERSION-SOABI and points PREFIX/current to it. Running it again changes nothing. Older environments are removed,
except the previous one and any that a process is running from. It prints one JSON object.

With --repair, it replaces the files of an environment that is complete already. A server may be running from it.
"""

from __future__ import annotations

import argparse
import base64
import csv
import errno
import fcntl
import hashlib
import json
import os
import pathlib
import platform
import shlex
import shutil
import subprocess
import sys
import sysconfig
import tarfile
import tempfile
import venv
import zipfile
from concurrent.futures import ThreadPoolExecutor

MARK = ".complete"
RECORD = ".record"  # the installed files, in the format of a wheel's RECORD
CONCURRENT_SYNCS = 16  # a file system commits them together
LEAST = (3, 11)
LONGEST_INTERPRETER = 124  # bytes that older kernels accept after #!


class Failed(Exception):
    """An error that ends the script with a one-line message."""


def install(
    prefix: pathlib.Path, version: str, archive: pathlib.Path | None, check: bool, repair: bool = False
) -> bool:
    """Install the version, and return whether anything changed. With `check`, only predict that."""
    if sys.version_info < LEAST:
        raise Failed(f"Python {sys.version.split()[0]} at {sys.executable} is too old: 3.11 or later is needed")
    target = prefix / f"{version}-{sysconfig.get_config_var('SOABI')}"
    current = prefix / "current"
    if check:
        return repair or not ((target / MARK).exists() and current.resolve() == target)
    prefix.mkdir(parents=True, exist_ok=True)
    with open(prefix / ".lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # several instances of one host may install at the same time
        changed = False
        if repair or not (target / MARK).exists():
            fill(target, prefix, archive)
            changed = True
        if current.resolve() != target:
            previous = current.resolve()
            temporary = prefix / ".current"
            temporary.unlink(missing_ok=True)
            temporary.symlink_to(target.name)
            os.replace(temporary, current)
            sync(prefix)
            prune(prefix, [target, previous])
            changed = True
    return changed


def prune(prefix: pathlib.Path, kept: list[pathlib.Path]) -> None:
    """Remove all complete environments except `kept` and those that a process runs from.

    Instances are upgraded one at a time.
    """
    commands = b"\0".join(filter(None, map(command_line, pathlib.Path("/proc").glob("[0-9]*/cmdline"))))
    leaving = prefix / ".removed"
    shutil.rmtree(leaving, ignore_errors=True)  # left over from an interrupted run
    for mark in list(prefix.glob(f"*/{MARK}")):
        environment = mark.parent
        if environment.is_symlink() or environment in kept or os.fsencode(environment) + b"/" in commands:
            continue
        os.replace(environment, leaving)  # rename first, so that a half-deleted environment never looks complete
        shutil.rmtree(leaving, ignore_errors=True)


def command_line(file: pathlib.Path) -> bytes:
    try:
        return file.read_bytes()
    except OSError:  # the process has exited
        return b""


def fill(target: pathlib.Path, prefix: pathlib.Path, archive: pathlib.Path | None) -> None:
    """Create or repair the environment. Its marker file is written after everything else is on disk."""
    for leftover in prefix.glob(".unpack-*"):  # from an interrupted run
        shutil.rmtree(leftover, ignore_errors=True)
    with tempfile.TemporaryDirectory(dir=prefix, prefix=".unpack-") as work:
        source = pathlib.Path(__file__).resolve().parent
        if archive is not None:
            source = pathlib.Path(work, "archive")
            unpack(archive, source)
        staged = pathlib.Path(work, target.name)
        populate(staged, source)
        relocate(staged, target)
        write_record(staged)
        sync_files(staged)
        move(staged, target)
    for directory, _subdirectories, _names in os.walk(target):
        sync(directory)
    sync(prefix)
    (target / MARK).touch()
    sync(target / MARK)
    sync(target)


def unpack(archive: pathlib.Path, directory: pathlib.Path) -> None:
    try:
        with tarfile.open(archive) as tar:
            safe = {"filter": "data"} if hasattr(tarfile, "data_filter") else {}
            tar.extractall(directory, **safe)  # nosec: the archive is the operator's own, copied by the play
    except (OSError, tarfile.TarError) as exc:
        raise Failed(f"{archive} cannot be unpacked: {exc}") from None


def relocate(staged: pathlib.Path, target: pathlib.Path) -> None:
    """Make the scripts of the environment in `staged` name `target`, where it will be."""
    for file in (staged / "pyvenv.cfg", *staged.glob("bin/[aA]ctivate*")):
        file.write_bytes(file.read_bytes().replace(os.fsencode(staged), os.fsencode(target)))
    program = staged / "bin" / "holdfast"
    program.write_text(launcher(str(target / "bin" / "python")))
    program.chmod(0o755)


def regular_files(directory: pathlib.Path) -> list[str]:
    paths = [os.path.join(parent, name) for parent, _subdirectories, names in os.walk(directory) for name in names]
    return sorted(path for path in paths if not os.path.islink(path))


def write_record(environment: pathlib.Path) -> None:
    """List the hash and size of each file, for finding damage later. Python may rewrite bytecode, so omit that."""
    rows = []
    for path in regular_files(environment):
        if not path.endswith(".pyc"):
            content = pathlib.Path(path).read_bytes()
            digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).decode().rstrip("=")
            rows.append((path.removeprefix(f"{environment}/"), f"sha256={digest}", len(content)))
    with open(environment / RECORD, "w", encoding="utf-8", newline="") as stream:
        csv.writer(stream).writerows(rows)


def sync_files(directory: pathlib.Path) -> None:
    with ThreadPoolExecutor(CONCURRENT_SYNCS) as pool:
        list(pool.map(sync, regular_files(directory)))


def sync(path: str | pathlib.Path) -> None:
    """Sync a file or a directory. Some file systems cannot sync the latter."""
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    except OSError as exc:
        if exc.errno not in (errno.EINVAL, errno.ENOTSUP):
            raise
    finally:
        os.close(descriptor)


def move(source: pathlib.Path, target: pathlib.Path) -> None:
    """Make `target` equal to `source`, renaming file by file. A running server never finds one of its files missing."""
    if is_directory(source) and is_directory(target):
        shutil.copymode(source, target)
        names = os.listdir(source)
        for name in names:
            move(source / name, target / name)
        for name in set(os.listdir(target)) - {*names, MARK}:
            delete(target / name)
        return
    if is_directory(source) or is_directory(target):
        delete(target)
    os.replace(source, target)


def is_directory(path: pathlib.Path) -> bool:
    return path.is_dir() and not path.is_symlink()


def delete(path: pathlib.Path) -> None:
    if is_directory(path):
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)


def populate(target: pathlib.Path, source: pathlib.Path) -> None:
    """Create an environment, and unpack the wheels for this machine into it.

    Starting pip would take longer than all of this.
    """
    if not (source / "requirements.lock").exists():
        raise Failed(f"{source} holds no requirements.lock: this is no archive of the node")
    wheels = [choose(line, source / "wheels") for line in (source / "requirements.lock").read_text().splitlines()]
    venv.EnvBuilder(with_pip=False, symlinks=True).create(target)
    packages = next(target.glob("lib/*/site-packages"))
    for wheel in wheels:
        with zipfile.ZipFile(wheel) as content:
            content.extractall(packages)  # nosec: zipfile keeps every name below the directory
    # The server's account cannot write bytecode. The server is about half of the source, so it gets its own process.
    compiling = [sys.executable, "-I", "-m", "compileall", "-qq"]
    with subprocess.Popen([*compiling, str(packages / "holdfast")]):
        subprocess.run(
            [*compiling, *(str(path) for path in packages.iterdir() if path.name != "holdfast")], check=False
        )
    (target / "libexec").mkdir()
    shutil.copy(source / "supervise.py", target / "libexec" / "supervise.py")


def choose(requirement: str, wheels: pathlib.Path) -> pathlib.Path:
    """Return the wheel that this machine can use for a line of the archive's lock file, after checking its hash."""
    pinned, *hashes = requirement.split()
    library, version = platform.libc_ver()
    glibc = int(version.split(".")[1]) if library == "glibc" else None
    here = (sys.version_info.minor, platform.machine(), glibc)
    usable = [wheel for wheel in sorted(wheels.glob(f"{pinned.replace('==', '-')}-*.whl")) if fits(wheel.name, *here)]
    if not usable:
        raise Failed(
            f"the archive has no wheel of {pinned} for Python 3.{here[0]} on {here[1]} with "
            f"{f'glibc {version}' if glibc else 'musl'}: add that platform to TARGETS of `make dist`, or set "
            "holdfast_node_archive to auto"
        )
    if f"--hash=sha256:{hashlib.sha256(usable[0].read_bytes()).hexdigest()}" not in hashes:
        raise Failed(f"{usable[0].name} in the archive is damaged: build or copy the archive again")
    return usable[0]


def fits(name: str, minor: int, machine: str, glibc: int | None) -> bool:
    """Return whether the wheel `name` works with CPython 3.`minor` on `machine`.

    It must also work with glibc 2.`glibc` or, if that is None, with musl.
    """
    pythons, abis, platforms = (set(tags.split(".")) for tags in name.removesuffix(".whl").split("-")[-3:])
    older = range(minor + 1) if "abi3" in abis else [minor]
    systems = ["musllinux_1_1", "musllinux_1_2"]
    if glibc is not None:
        systems = [
            "manylinux1",
            "manylinux2010",
            "manylinux2014",
            *(f"manylinux_2_{least}" for least in range(glibc + 1)),
        ]
    return bool(
        pythons & {"py3", *(f"cp3{number}" for number in older)}
        and abis & {"none", "abi3", f"cp3{minor}"}
        and platforms & {"any", *(f"{system}_{machine}" for system in ("linux", *systems))}
    )


def launcher(python: str) -> str:
    """Return the script bin/holdfast.

    The kernel accepts no long interpreter path and none with spaces, so a shell starts those.
    """
    simple = len(os.fsencode(python)) <= LONGEST_INTERPRETER and shlex.quote(python) == python
    start = f"#!{python}" if simple else f"#!/bin/sh\n'''exec' {shlex.quote(python)} \"$0\" \"$@\"\n' '''"
    return (
        f"{start}\nimport sys\nfrom holdfast.__main__ import main\nif __name__ == '__main__':\n    sys.exit(main())\n"
    )


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("prefix", type=pathlib.Path)
    parser.add_argument("version")
    parser.add_argument("--archive", type=pathlib.Path)
    parser.add_argument("--check", action="store_true")
    parser.add_argument("--repair", action="store_true")
    options = parser.parse_args()
    os.umask(0o022)
    try:
        changed = install(options.prefix.resolve(), options.version, options.archive, options.check, options.repair)
    except (Failed, OSError) as exc:
        sys.exit(f"holdfast was not installed: {exc}")
    print(json.dumps({"changed": changed, "current": str(options.prefix / "current")}))


if __name__ == "__main__":
    main()
