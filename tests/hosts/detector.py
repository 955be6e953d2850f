# SPDX-License-Identifier: GPL-3.0-or-later
"""Clients that continuously write and read new keys through every server.

They record which writes were acknowledged and when.
"""

from __future__ import annotations

import itertools
import json
import pathlib
import threading
import time
import typing as t

import requests
from framework.single_server import Api

from .ledger import Ledger, Write

MOUNT = "detector"
KEYS = f"{MOUNT}/metadata/"
PAUSE = 0.1  # Seconds between a client's writes.
SLOW_POLL = 2.0  # Seconds between polls if the clients need the CPU for their rate.
RECONNECT = 2.0  # Seconds for which the polls share their connections. TLS handshakes take much CPU time.


class Detector:
    """A set of clients: one for each server passed to `follow`, and one that polls for unavailable servers.

    They use the token and CA passed to `login`. With `fresh`, a server must immediately return a write that it has
    acknowledged. An OpenBao standby may return stale data.
    """

    def __init__(self, fresh: bool = True) -> None:
        self.ledger = Ledger()
        self.fresh = fresh
        self.rate = 0.0  # The writes per second that all clients together aim at. With 0, each pauses for PAUSE.
        self._urls: dict[str, str] = {}
        self._numbers = itertools.count()
        self._clients: dict[str, threading.Event] = {}
        self._poller = threading.Thread(target=self._look, daemon=True)
        self._keys: list[pathlib.Path] = []
        self._ca = pathlib.Path()

    def login(self, keys: pathlib.Path, ca: pathlib.Path) -> None:
        """Use the key file that raft_bootstrap wrote, and this CA.

        Both files are read again for each new connection.
        """
        self._keys, self._ca = [keys], ca

    def expect(self, keys: pathlib.Path) -> None:
        """Announce the keys that a restore will activate.

        Until the next `login`, rejected clients try both the old and the new keys.
        """
        self._keys.append(keys)

    def follow(self, urls: dict[str, str]) -> None:
        """Send requests only to these servers (name -> URL) from now on."""
        if self._urls and not self._poller.is_alive():
            raise RuntimeError(
                "the polling of the servers ended with the error above, so unavailable servers went unnoticed"
            )
        before, self._urls = self._urls, urls
        if urls and not before:
            self._poller = threading.Thread(target=self._look, daemon=True)
            self._poller.start()
        for name in set(self._clients) - set(urls):
            self._clients.pop(name).set()
        if before and not urls:
            self._poller.join()  # The next step may delete the keys or the CA.
        if set(urls) - set(self._clients):
            self._mount(next(iter(urls.values())))
        for name in set(urls) - set(self._clients):
            stopped = self._clients[name] = threading.Event()
            threading.Thread(target=self._client, args=(name, urls[name], stopped), daemon=True).start()

    def wait(self, names: t.Collection[str], timeout: float = 60) -> None:
        """Wait until each server in `names` accepts a write that began after this call.

        Otherwise raise TimeoutError with their last responses.
        """
        now = time.monotonic()
        waiting = set(names)
        while waiting := {name for name in waiting if self.ledger.last_write(name) <= now}:
            if time.monotonic() > now + timeout:
                raise TimeoutError(
                    "; ".join(f"{name} takes no write: {self.ledger.last_answer(name)}" for name in sorted(waiting))
                )
            time.sleep(PAUSE)

    def leader(self, url: str) -> str:
        """Return the leader's address, as reported by the server at `url`, or "" during an election."""
        return str(self._session().get(f"{url}/v1/sys/leader", timeout=30).json().get("leader_address", ""))

    def stored(self, url: str) -> set[str]:
        """Return the keys that are stored in the cluster of the server at `url`, as listed by its leader."""
        answer = self._session().request("LIST", f"{self.leader(url)}/v1/{KEYS}", timeout=30)
        answer.raise_for_status()
        return set(answer.json()["data"]["keys"])

    def api(self, url: str, refused: int = 0) -> Api:
        """Return a client with the detector's token and CA. Each refusal selects the next key file."""
        keys = self._keys[refused % len(self._keys)]
        return Api(url, json.loads(keys.read_text())["root_token"], self._ca)

    def _mount(self, url: str, timeout: float = 60) -> None:
        """Create the mount. Retry, because a newly unsealed cluster has no leader at first."""
        began = time.monotonic()
        while True:
            answer = self._session().post(
                f"{url}/v1/sys/mounts/{MOUNT}", json={"type": "kv", "options": {"version": "2"}}, timeout=30
            )
            if "already in use" in answer.text:
                return
            if answer.status_code < 500 or time.monotonic() > began + timeout:
                answer.raise_for_status()
                return
            time.sleep(PAUSE)

    def _session(self, refused: int = 0) -> requests.Session:
        return self.api("", refused).session()

    def _look(self) -> None:
        while self._urls:
            reconnect_at = time.monotonic() + RECONNECT
            with self._session() as session:
                while (urls := self._urls) and time.monotonic() < reconnect_at:
                    self.ledger.looked([name for name, url in urls.items() if self._is_away(session, url)])
                    time.sleep(SLOW_POLL if self.rate else PAUSE)

    def _is_away(self, session: requests.Session, url: str) -> bool:
        """Return whether the server is sealed or down. A server that is only slow does not count."""
        try:
            return bool(session.get(f"{url}/v1/sys/seal-status", timeout=2).json()["sealed"])
        except requests.ConnectionError:
            return True
        except (requests.RequestException, KeyError):
            return False

    def _pause(self, began: float) -> float:
        """Return the seconds until the next write of a client whose last one began at this time."""
        return began + len(self._urls) / self.rate - time.monotonic() if self.rate else PAUSE

    def _client(self, name: str, url: str, stopped: threading.Event) -> None:
        session, refused = self._session(), 0
        began = time.monotonic()
        while not stopped.wait(self._pause(began)):
            key, began = f"{name}-{next(self._numbers)}", time.monotonic()
            path = f"{url}/v1/{MOUNT}/data/{key}"
            try:
                answer = session.post(path, json={"data": {"key": key}}, timeout=5)
                if answer.ok:
                    self.ledger.written(Write(key, name, began, time.monotonic()))
                    answer = session.get(path, timeout=5)
                    if (answer.status_code == 404 and self.fresh) or (
                        answer.ok and answer.json()["data"]["data"] != {"key": key}
                    ):
                        self.ledger.unread(key)
                if answer.ok:
                    continue
                self.ledger.refused(name, f"{answer.status_code} {answer.text.strip()}", sealed="sealed" in answer.text)
            except requests.RequestException as exc:
                self.ledger.refused(name, str(exc), sealed=True)
            session.close()
            refused += 1
            session = self._session(refused)
            began = time.monotonic()
