# SPDX-License-Identifier: GPL-3.0-or-later
"""A program that returns each frame to its TAP device after a delay, because not every kernel has netem.

Call it as `python -m hosts.delay DEVICE SECONDS`. It prints a line when it is ready.
"""

from __future__ import annotations

import collections
import fcntl
import os
import select
import struct
import sys
import time

TUNSETIFF = 0x400454CA
IFF_TAP, IFF_NO_PI = 0x0002, 0x1000
LARGEST_FRAME = 65536


def main(device: str, seconds: float) -> None:
    tap = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(tap, TUNSETIFF, struct.pack("16sH22x", device.encode(), IFF_TAP | IFF_NO_PI))
    print("ready", flush=True)
    frames: collections.deque[tuple[float, bytes]] = collections.deque()  # Each with the time when it is due.
    while True:
        timeout = max(frames[0][0] - time.monotonic(), 0) if frames else None
        if select.select([tap], [], [], timeout)[0]:
            frames.append((time.monotonic() + seconds, os.read(tap, LARGEST_FRAME)))
        while frames and frames[0][0] <= time.monotonic():
            os.write(tap, frames.popleft()[1])


if __name__ == "__main__":
    main(sys.argv[1], float(sys.argv[2]))
