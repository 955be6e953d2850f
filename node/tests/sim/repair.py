# SPDX-License-Identifier: Apache-2.0
"""Checks and repairs of a running server's files, with crashes and disk errors in the middle of the repair."""

from __future__ import annotations

import random

from holdfast.consensus.types import Damage, WalError
from holdfast.consensus.wal import replay, tail_marker, verify, writer
from tests.sim.chaos import Chaos
from tests.sim.checks import Violation
from tests.sim.node import NEWER, SEGMENT, Node
from tests.sim.stage import Stage


def check(node: Node) -> list[Damage]:
    """Return the damage that the server's own check finds."""
    damage = verify.check_log(node.disk, node.raft.log.wal, lambda _size: None)
    for file in node.raft.needed_state_files():
        damage += verify.check_state_file(node.disk, file, lambda _size: None)
    return damage


def begin_repair(node: Node) -> None:
    """Have the server replace all its files from memory, as `StoredFiles.repair` does with the damaged ones."""

    def request() -> None:
        node.raft.log.request_rewrite()
        if node.raft.snapshot is not None:
            node.raft.replace_state_file(node.raft.snapshot.file)

    node.run(request)


def damage_and_repair(stage: Stage, chaos: Chaos) -> None:
    """Damage a file of a server under load. It must find that, and come back from a power cut after the repair."""
    rng = stage.rng
    node = stage.world.nodes[rng.choice(stage.names)]
    for _ in range(rng.randint(1, 15)):
        chaos.client()
        stage.run(0.01)
    name = _damage(node, rng)
    if [item.file for item in check(node)] != [name]:
        raise Violation(f"{node.id} finds {check(node)}, but {name} is damaged")
    look = node.disk.before_call
    node.disk.before_call = lambda: _crash_a_copy(node, name, rng)
    begin_repair(node)

    load_ends = stage.world.now + 0.1  # more writes would replace the files by an ordinary compaction

    def is_repaired() -> bool:
        if stage.world.now < load_ends and rng.random() < 0.2:
            chaos.client()
        return not check(node) and node.raft.log.durable_lsn == node.raft.log.wal.lsn

    if not stage.until(is_repaired, 5):
        raise Violation(f"liveness: {node.id} does not repair {check(node)}")
    node.disk.before_call = look
    if name.startswith("snap-") and name != node.raft.snapshot.file:
        node.disk.remove(name)  # it may linger until the next start, but promises.py wants all state files whole
        node.disk.sync_dir()
    node.rotten.clear()
    if rng.random() < 0.5:
        node.crash()
        node.start()


def _damage(node: Node, rng: random.Random) -> str:
    """Flip a byte in one of the files that the next start would read, or truncate it, and return its name."""
    used_bytes = {writer.segment_name(segment.sequence): segment.end for segment in node.raft.log.wal.segments()}
    used_bytes |= {file.file: file.size for file in node.raft.needed_state_files()}
    name = rng.choice([*used_bytes, tail_marker.NAME])
    if name == tail_marker.NAME:
        node.disk.cut(name, 0)
    else:
        rng.choice([node.disk.rot, node.disk.cut])(name, rng.randrange(used_bytes[name]))
    node.rotten.add(name)
    return name


def _crash_a_copy(node: Node, damaged: str, rng: random.Random) -> None:
    """Cut the power of a copy of the disk. Once the damaged file is out of use, nothing else may be missing."""
    left = node.disk.copy(rng)
    left.power_loss()
    is_rewritten = any(replay._holds_whole_log(left, name) and name > damaged for name in _segments(left.list()))
    if damaged.startswith("wal-") and not is_rewritten:
        return
    try:
        _, recovered = replay.recover(left, SEGMENT, NEWER)
    except WalError as error:
        if damaged != tail_marker.NAME or damaged not in str(error):
            raise Violation(f"{node.id} would not start after a power cut in a repair: {error}") from error
        return
    node.promises.compare(recovered)


def _segments(names: list[str]) -> list[str]:
    return [name for name in names if name.startswith("wal-")]


def interrupt_repair(chaos: Chaos, rng: random.Random) -> None:
    """Check a server's intact files, and replace them anyway. A crash or a disk error may interrupt that."""
    node = rng.choice(list(chaos.world.nodes.values()))
    if not node.up or node.paused or node.rotten:
        return
    if damage := check(node):
        raise Violation(f"{node.id} raises a false alarm: {damage}")
    fault = rng.random()
    if fault < 0.3:
        node.disk.crash_after = rng.randint(0, 20)
        chaos.restart_later(node, 0.5)
    elif fault < 0.5:
        node.disk.error_after = rng.randint(0, 12)
    begin_repair(node)
