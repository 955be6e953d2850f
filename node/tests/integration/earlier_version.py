# SPDX-License-Identifier: Apache-2.0
"""`python -m tests.integration.earlier_version`: holdfast as it was before standbys answered reads."""

from __future__ import annotations

import msgpack

from holdfast.consensus import types as t
from holdfast.consensus.replica.replica import Replica
from holdfast.consensus.transport import codec
from holdfast.consensus.transport.hello import Hello

_pack = Hello.pack


def pack(self: Hello) -> bytes:
    """Pack the hello in the earlier format, which ends with the process number."""
    earlier: bytes = msgpack.packb(msgpack.unpackb(_pack(self))[:8])
    return earlier


for kind in (t.ReadIndex, t.ReadIndexReply):
    number = codec._NUMBERS.pop(kind)
    del codec._KINDS[number]
Hello.pack = pack
Replica.leader_answers = property(lambda _self: False)

if __name__ == "__main__":
    from holdfast.__main__ import main

    main()
