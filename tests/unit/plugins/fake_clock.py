# SPDX-License-Identifier: GPL-3.0-or-later
"""A clock for the plugins that moves only when they sleep, so that no result depends on the machine's load."""

from __future__ import annotations

import functools
import sys
import threading
import time

PLUGINS = "ansible_collections.holdfast.raft.plugins."


@functools.lru_cache(maxsize=1)
def _plugins_with_time(module_names):
    return [name for name in module_names if name.startswith(PLUGINS) and "time" in vars(sys.modules[name])]


class Clock:
    """A replacement for the module `time`. A sleep in another thread moves only that thread's time."""

    def __init__(self):
        self.shortest_pause = 0.25  # Polling more often would only repeat the same requests.
        self.pauses = []
        self.elapsed = 0.0
        self._start = float(int(time.monotonic()))
        self._owner = threading.current_thread()
        self._thread = threading.local()
        self._timers = []

    def __getattr__(self, name):
        return getattr(time, name)

    def install(self, monkeypatch):
        """Replace `time` in all plugins that are loaded."""
        for name in _plugins_with_time(tuple(sys.modules)):
            module = sys.modules[name]
            if module.time is time:
                monkeypatch.setattr(module, "time", self)

    def monotonic(self):
        return self._start + self.elapsed + getattr(self._thread, "slept", 0.0)

    def sleep(self, seconds):
        self.pauses.append(seconds)
        seconds = max(seconds, self.shortest_pause)
        if threading.current_thread() is not self._owner:
            self._thread.slept = getattr(self._thread, "slept", 0.0) + seconds
            return
        self.elapsed += seconds
        while self._timers and self._timers[0][0] <= self.elapsed:
            _due, function = self._timers.pop(0)
            function()

    def after(self, seconds, function):
        """Call `function` when that many seconds have passed."""
        self._timers.append((self.elapsed + seconds, function))
        self._timers.sort(key=lambda timer: timer[0])
