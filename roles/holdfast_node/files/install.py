# SPDX-License-Identifier: GPL-3.0-or-later
"""A script that installs the node. It needs only Python 3.11 or later: no internet access, pip or ensurepip.

    python3 -I install.py PREFIX VERSION [--archive FILE] [--check]

Without --archive, it installs from its own directory (an unpacked archive). It creates the environment PREFIX/VERSION-SOABI and points
PREFIX/current to it. Running it again changes nothing. Older environments are removed, except the previous one and any that a process is
running from. It prints one JSON object.
"""

from __future__ import annotations

import argparse
import compileall
import fcntl
import json
import os
import pathlib
import shutil
import subprocess
import sys
import sysconfig
import tarfile
import tempfile
import venv

MARK = ".complete"
LEAST = (3, 11)
MOST_COMPILERS = 4


class Failed(Exception):
    """An error that ends the script with a one-line message."""


def install(prefix: pathlib.Path, version: str, archive: pathlib.Path | None, check: bool) -> bool:
    """Install the version, and return whether anything changed. With `check`, only predict that."""
    if sys.version_info < LEAST:
        raise Failed(f"Python {sys.version.split()[0]} at {sys.executable} is too old: 3.11 or later is needed")
    target = prefix / f"{version}-{sysconfig.get_config_var('SOABI')}"
    current = prefix / "current"
    if check:
        return not ((target / MARK).exists() and current.resolve() == target)
    prefix.mkdir(parents=True, exist_ok=True)
    with open(prefix / ".lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # several instances of one host may install at the same time
        changed = False
        if not (target / MARK).exists():
            shutil.rmtree(target, ignore_errors=True)  # left over from an interrupted run
            fill(target, prefix, archive)
            changed = True
        if current.resolve() != target:
            previous = current.resolve()
            temporary = prefix / ".current"
            temporary.unlink(missing_ok=True)
            temporary.symlink_to(target.name)
            os.replace(temporary, current)
            prune(prefix, [target, previous])
            changed = True
    return changed


def prune(prefix: pathlib.Path, kept: list[pathlib.Path]) -> None:
    """Remove all complete environments except `kept` and those that a process runs from. Instances are upgraded one at a time."""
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
    """Create the environment, and write its marker file last."""
    if archive is None:
        populate(target, pathlib.Path(__file__).resolve().parent)
    else:
        with tempfile.TemporaryDirectory(dir=prefix, prefix=".unpack-") as unpacked:
            try:
                with tarfile.open(archive) as tar:
                    safe = {"filter": "data"} if hasattr(tarfile, "data_filter") else {}
                    tar.extractall(unpacked, **safe)  # nosec: the archive is the operator's own, copied by the play
            except (OSError, tarfile.TarError) as exc:
                raise Failed(f"{archive} cannot be unpacked: {exc}") from None
            populate(target, pathlib.Path(unpacked))
    with open(target / MARK, "w") as mark:
        os.fsync(mark.fileno())


def populate(target: pathlib.Path, source: pathlib.Path) -> None:
    """Create an environment without pip, and install the wheels by running pip directly from its own wheel."""
    venv.EnvBuilder(with_pip=False, symlinks=True).create(target)
    pip = next(source.glob("pip-*.whl"), None)
    if pip is None:
        raise Failed(f"{source} holds no wheel of pip: this is no archive of the node")
    command = [str(target / "bin" / "python"), "-I", f"{pip}/pip", "--isolated", "--disable-pip-version-check", "install"]
    command += ["--quiet", "--no-index", "--no-cache-dir", "--no-deps", "--no-compile", "--only-binary=:all:", "--require-hashes"]
    command += ["--find-links", str(source / "wheels"), "-r", str(source / "requirements.lock")]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode:
        reason = done.stderr.strip().splitlines()
        raise Failed(f"pip could not install the wheels: {reason[-1] if reason else done.returncode}")
    # The server's account cannot write bytecode. pip would compile on one core only.
    compileall.compile_dir(target / "lib", quiet=2, workers=min(os.cpu_count() or 1, MOST_COMPILERS))
    (target / "libexec").mkdir()
    shutil.copy(source / "supervise.py", target / "libexec" / "supervise.py")


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("prefix", type=pathlib.Path)
    parser.add_argument("version")
    parser.add_argument("--archive", type=pathlib.Path)
    parser.add_argument("--check", action="store_true")
    options = parser.parse_args()
    os.umask(0o022)
    try:
        changed = install(options.prefix.resolve(), options.version, options.archive, options.check)
    except (Failed, OSError) as exc:
        sys.exit(f"holdfast was not installed: {exc}")
    print(json.dumps({"changed": changed, "current": str(options.prefix / "current")}))


if __name__ == "__main__":
    main()
