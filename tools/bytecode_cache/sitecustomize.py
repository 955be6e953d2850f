# SPDX-License-Identifier: GPL-3.0-or-later
"""Caches the bytecode of Ansible modules for `make test-slow`, which puts this directory on PYTHONPATH.

Ansible ships each module with its libraries as source in a zip file, and Python compiles them again for every task. The cache is keyed by
a hash of the source, so a stale entry is never used. Every Python process loads this file, so it imports only built-in modules.
"""

import _imp
import marshal
import os
import sys
import zipimport

CACHE = os.environ.get("HOLDFAST_BYTECODE_CACHE", "")
compile_source = getattr(zipimport, "_compile_source", None)


def compile_cached(path: str, source: bytes) -> object:
    """Return the code of a source file in a zip file. Without a usable cache, compile it as usual."""
    entry = f"{CACHE}/{_imp.source_hash(sys.hexversion, source).hex()}-{len(source)}"
    try:
        with open(entry, "rb") as stream:
            code = marshal.loads(stream.read())
        _imp._fix_co_filename(code, path)
        return code
    except OSError:
        code = compile_source(path, source)
    try:
        os.makedirs(CACHE, exist_ok=True)
        with open(f"{entry}.{os.getpid()}", "wb") as stream:
            stream.write(marshal.dumps(code))
        os.replace(stream.name, entry)
    except OSError:
        pass
    return code


if CACHE and compile_source:
    zipimport._compile_source = compile_cached
