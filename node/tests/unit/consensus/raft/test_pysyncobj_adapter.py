# SPDX-License-Identifier: Apache-2.0
"""Tests that only the verified pysyncobj source is loaded and that nothing is ever unpickled."""

from __future__ import annotations

import hashlib
import importlib.util
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from holdfast.consensus.raft import pysyncobj_adapter

SOURCE = Path(__file__).parents[4] / "src"


@pytest.mark.parametrize("name", sorted(pysyncobj_adapter._SOURCES))
def test_a_source_that_differs_in_one_byte_is_refused(
    name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    spec = importlib.util.find_spec("pysyncobj")
    assert spec is not None
    assert spec.origin is not None
    copy = tmp_path / "pysyncobj"
    shutil.copytree(Path(spec.origin).parent, copy)
    other = importlib.util.spec_from_file_location("pysyncobj", copy / "__init__.py")
    monkeypatch.setattr(importlib.util, "find_spec", lambda _name: other)
    pysyncobj_adapter._verify()
    target = copy / f"{name}.py"
    target.write_bytes(target.read_bytes() + b"\n")
    with pytest.raises(ImportError, match=rf"pysyncobj/{name}\.py differs from the release 0\.3\.17"):
        pysyncobj_adapter._verify()
    changed = dict(pysyncobj_adapter._SOURCES) | {name: hashlib.sha256(target.read_bytes()).hexdigest()}
    pysyncobj_adapter._verify(changed)  # it is the hash that decides
    target.unlink()
    with pytest.raises(ImportError, match=r"install exactly pysyncobj==0\.3\.17"):
        pysyncobj_adapter._verify()


def test_a_missing_package_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(importlib.util, "find_spec", lambda _name: None)
    with pytest.raises(ImportError, match="not installed"):
        pysyncobj_adapter._verify()


def test_every_module_with_code_that_runs_is_verified() -> None:
    """Every loaded pysyncobj module that contains code is either in the hash table or never used."""
    loaded = {n.partition(".")[2] for n in sys.modules if n.startswith("pysyncobj.")}
    inert = {"atomic_replace", "dns_resolver", "encryptor", "fast_queue", "monotonic", "pipe_notifier", "poller"}
    inert |= {"tcp_connection", "tcp_server", "utility", "version", "win_inet_pton", "revision", "debug_utils"}
    assert loaded - inert - set(pysyncobj_adapter._SOURCES) == set()


def test_no_name_of_pickle_is_left_in_pysyncobj() -> None:
    found = 0
    for name, module in sorted(sys.modules.items()):
        if name != "pysyncobj" and not name.startswith("pysyncobj."):
            continue
        for attribute in ("pickle", "cPickle"):
            if hasattr(module, attribute) and name != "pysyncobj":
                value = getattr(module, attribute)
                found += 1
                with pytest.raises(RuntimeError, match="pickle is switched off"):
                    value.loads(b"x")
                with pytest.raises(RuntimeError, match="pickle is switched off"):
                    value.dumps(1)
        for attribute in ("loads", "load", "dumps", "dump", "Unpickler", "Pickler"):
            if hasattr(module, attribute):
                found += 1
                with pytest.raises(RuntimeError, match="pickle is switched off"):
                    getattr(module, attribute)(b"x")
    assert found >= 4


@pytest.mark.slow
def test_the_node_works_where_unpickling_raises(tmp_path: Path) -> None:
    """Import `holdfast.node` and run a server's full lifecycle in a process where any unpickling raises."""
    code = f"""
import pickle, _pickle
def no(*args, **kwargs):
    raise RuntimeError("something was unpickled")
for module in (pickle, _pickle):
    for name in ("load", "loads", "Unpickler"):
        setattr(module, name, no)
pickle._loads = pickle._load = no
pickle._Unpickler.load = no  # the class itself is named when pysyncobj is imported
import asyncio, pathlib
import holdfast.node
from holdfast.cluster.ca import ClusterCa, new_request
from holdfast.storage.raft.backend import RaftStorage
from holdfast.storage.raft.settings import RaftSettings
from holdfast.storage.types import Identity
async def main():
    key, csr = new_request("n1")
    ca = ClusterCa.generate("cl")
    settings = RaftSettings(pathlib.Path({str(tmp_path)!r}), "n1", (("127.0.0.1", 0),), "127.0.0.1:1", "http://x", "1")
    storage = RaftStorage(settings)
    await storage.membership.bootstrap(Identity("cl", "n1", ca.cert_pem, ca.sign(csr, "n1"), key))
    await storage.transaction(dict(), dict(a=b"1"))
    await storage.stop()
    storage = RaftStorage(settings)
    await storage.start()
    print((await storage.get("a")).value)
    await storage.stop()
asyncio.run(main())
"""
    run = subprocess.run(
        [sys.executable, "-c", code], env={"PYTHONPATH": str(SOURCE)}, capture_output=True, text=True, timeout=60
    )
    assert run.returncode == 0, run.stderr
    assert run.stdout == "b'1'\n"
