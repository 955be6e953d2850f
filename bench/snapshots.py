# SPDX-License-Identifier: Apache-2.0
"""Snapshot files for the benchmarks: timed saves and restores, and generated snapshots with any number of secrets."""

from __future__ import annotations

import asyncio
import contextlib
import dataclasses
import http.client
import shutil
import ssl
import subprocess
import time
from collections.abc import Callable, Iterator, Mapping
from itertools import islice
from pathlib import Path

from bench.bench import ServerGroup, Server, accepted, secret, wait_for  # isort: skip  # knows where the tests are

from holdfast.barrier.keyring import KEYRING_KEY, Keyring, encrypt_value
from holdfast.barrier.shamir import combine_key
from holdfast.seals.registry import seal_of_shares
from holdfast.seals.types import UNSEAL_KEYS_KEY, open_root_key
from holdfast.snapshot.archive import ArchiveReader, ArchiveWriter
from holdfast.state.records import EntryDecoder, encode_entry, encoded_size

_PIECE = 1024 * 1024
_TIMEOUT_S = 300.0
_MODEL = "model-secret"  # The name of the secret that `generate` copies.


@contextlib.contextmanager
def _request(cluster: ServerGroup, server: Server, upload: Path | None) -> Iterator[http.client.HTTPResponse]:
    """Download a snapshot, or stream `upload` to the server, and yield the successful response."""
    assert cluster.tls is not None
    trust = ssl.create_default_context(cafile=cluster.tls[0])
    connection = http.client.HTTPSConnection(
        "127.0.0.1", server.api_port, timeout=_TIMEOUT_S, context=trust, blocksize=_PIECE
    )
    headers = {"X-Vault-Token": cluster.token, **({"Content-Length": str(upload.stat().st_size)} if upload else {})}
    with contextlib.closing(connection), upload.open("rb") if upload else contextlib.nullcontext() as body:
        connection.request("POST" if upload else "GET", "/v1/sys/storage/raft/snapshot", body, headers)
        response = connection.getresponse()
        if response.status not in (200, 204):
            raise RuntimeError(f"the snapshot request was answered with {response.status}: {response.read(200)!r}")
        yield response


def save(cluster: ServerGroup, file: Path) -> float:
    """Save a snapshot in `file`, and return the seconds that it took."""
    leader = cluster.leader()
    file.unlink(missing_ok=True)
    started = time.monotonic()
    with _request(cluster, leader, None) as response, file.open("wb") as out:
        shutil.copyfileobj(response, out, _PIECE)
    return time.monotonic() - started


def restore(cluster: ServerGroup, file: Path, path: str) -> float:
    """Restore `file`, and return the seconds until the leader serves its secret `path`, which is deleted first.

    OpenBao responds before it has restored anything, so the response alone would not do.
    """
    leader = cluster.leader()
    accepted(leader, path, method="DELETE")
    started = time.monotonic()
    with _request(cluster, leader, file):
        pass
    wait_for(lambda: cluster.leader().get(path).status == 200, "the restored secrets are visible", _TIMEOUT_S)
    return time.monotonic() - started


def copy_and_hash(file: Path) -> float:
    """Return the seconds that `cp` and `sha256sum` take for `file`."""
    copy = file.with_name("copy")
    started = time.monotonic()
    subprocess.run(["cp", "--reflink=never", file, copy], check=True)
    subprocess.run(["sha256sum", copy], check=True, stdout=subprocess.DEVNULL)
    took = time.monotonic() - started
    copy.unlink()
    return took


def generate(cluster: ServerGroup, path: str, count: int, file: Path) -> None:
    """Write a snapshot of `cluster` to `file`, with the readable secrets 0 to `count` - 1 under `path`.

    It writes one secret through the API, and copies its stored entries under each name. OpenBao encrypts the names in
    KV v2, so only KV v1 works there.
    """

    def copies(stored: Mapping[str, bytes]) -> dict[str, bytes]:
        return {
            key.replace(_MODEL, str(number)): stored[key] for key in stored if _MODEL in key for number in range(count)
        }

    accepted(cluster.leader(), path + _MODEL, secret(path))
    extended(cluster, file, copies)


def extended(cluster: ServerGroup, file: Path, more: Callable[[Mapping[str, bytes]], Mapping[str, bytes]]) -> None:
    """Write a snapshot of `cluster` to `file`, with the entries that `more` returns for the decrypted existing ones."""
    save(cluster, file)
    decoder, stored = EntryDecoder(), {}
    reader = ArchiveReader(lambda piece: stored.update(decoder.feed(piece)))
    reader.feed(file.read_bytes())
    meta = reader.finish().meta
    seal = seal_of_shares(combine_key([bytes.fromhex(key) for key in cluster.keys], cluster.threshold))
    keyring = Keyring.open(asyncio.run(open_root_key(seal, stored[UNSEAL_KEYS_KEY])), stored[KEYRING_KEY])
    term, cipher = keyring.active_term, keyring.ciphers[keyring.active_term]

    added = more({key: keyring.decrypt(key, value) for key, value in stored.items() if not key.startswith("core/")})
    overhead = len(encrypt_value(cipher, term, "", b""))
    stored = {key: value for key, value in stored.items() if key not in added}
    size = sum(encoded_size(key, value) for key, value in stored.items())
    size += sum(encoded_size(key, bytes(len(plain) + overhead)) for key, plain in added.items())

    def record(key: str) -> bytes:
        return encode_entry(key, stored[key] if key in stored else encrypt_value(cipher, term, key, added[key]))

    writer = ArchiveWriter(dataclasses.replace(meta, size=size), 0)
    records = map(record, sorted([*stored, *added]))
    with file.open("wb") as out:
        out.write(writer.start())
        while piece := b"".join(islice(records, 512)):
            out.write(writer.state(piece))
        out.write(writer.finish(asyncio.run(seal.wrap(writer.sums()))))
