# SPDX-License-Identifier: Apache-2.0
"""KV version 2: recorded answers, versions, check-and-set, races."""

from __future__ import annotations

import asyncio
import datetime
import time
from collections.abc import Callable, Collection, Mapping
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from holdfast.engines import kv2, kv2_model
from holdfast.engines.kv2 import Kv2
from holdfast.framework.routes import MountRequest
from holdfast.logical.response import ApiError, Operation
from holdfast.storage.inmem import InmemStorage
from holdfast.storage.types import Item, PreconditionFailed, Storage, Version
from tests.mounts import request_for
from tests.stores import keys_of, view_of
from tests.strategies import CHARACTERS


async def test_as_recorded(kv2: Any) -> None:
    status, data = await kv2("update", "data/a", data={"x": 1})
    assert status == 200
    assert data.pop("created_time").endswith("Z")
    assert data == {"custom_metadata": None, "deletion_time": "", "destroyed": False, "version": 1}
    assert await kv2("update", "data/a", data={"x": 2}, options={"cas": 0}) == (
        400,
        ["check-and-set parameter did not match the current version"],
    )
    status, data = await kv2("read", "data/a")
    assert (status, data["data"], data["metadata"]["version"]) == (200, {"x": 1}, 1)
    assert await kv2("read", "data/none") == (404, None)
    assert await kv2("list", "metadata/") == (200, {"keys": ["a"]})
    status, data = await kv2("read", "metadata/a")
    assert {**data, "created_time": "", "updated_time": "", "versions": {}} == {
        "cas_required": False,
        "created_time": "",
        "current_metadata_version": 0,
        "current_version": 1,
        "custom_metadata": None,
        "delete_version_after": "0s",
        "max_versions": 0,
        "metadata_cas_required": False,
        "oldest_version": 0,
        "updated_time": "",
        "versions": {},
    }
    assert set(data["versions"]["1"]) == {"created_time", "deletion_time", "destroyed"}
    assert await kv2("delete", "data/a") == (204, None)
    status, data = await kv2("read", "data/a")
    assert (status, data["data"], data["metadata"]["version"]) == (404, None, 1)
    assert data["metadata"]["deletion_time"]
    assert await kv2("update", "undelete/a", versions=[1]) == (204, None)
    assert (await kv2("read", "data/a"))[0] == 200


async def test_version_one_paths_get_a_hint(storage: Storage) -> None:
    answer = await Kv2(view_of(storage)).handle(request_for(Kv2, Operation.READ, "a"))
    assert answer is not None
    assert (answer.status, answer.data) == (404, None)
    assert answer.warnings == [
        "Invalid path for a versioned K/V secrets engine. See the API docs for the appropriate API endpoints to use. "
        "If using the OpenBao CLI, use 'bao kv get' for this operation."
    ]


@pytest.mark.parametrize(
    ("operation", "path", "data", "status", "text"),
    [
        ("update", "data/a", {}, 400, "no data provided"),
        ("update", "data/a", {"data": "x"}, 400, "Field validation failed"),
        ("update", "data/a", {"data": {}, "options": {"cas": "x"}}, 400, "error parsing check-and-set parameter"),
        ("update", "delete/a", {}, 400, "No version number provided"),
        ("update", "undelete/a", {"versions": []}, 400, "No version number provided"),
        ("update", "destroy/a", {}, 400, "no version number provided"),
        ("update", "destroy/a", {"versions": ["x"]}, 400, "Field validation failed"),
        ("read", "data/a", {"version": "x"}, 400, "Field validation failed"),
        ("update", "metadata/a", {"max_versions": -1}, 400, "must not be negative"),
        ("update", "metadata/a", {"custom_metadata": {"a": {}}}, 400, "Field validation failed"),
        ("update", "metadata/a", {"custom_metadata": {"a": "x" * 513}}, 400, "custom_metadata"),
        ("update", "metadata/a", {"delete_version_after": "-1s"}, 400, "cannot provide negative value"),
        ("update", "metadata/a", {"max_versions": 1, "metadata_cas": 7}, 400, "does not match the current version"),
        ("read", "detailed-metadata/a", {}, 405, "unsupported operation"),
        ("update", "config", {"delete_version_after": "x"}, 400, "Field validation failed"),
        ("list", "data/", {}, 405, "unsupported operation"),
        ("delete", "config", {}, 405, "unsupported operation"),
    ],
)
async def test_invalid_requests_change_nothing(
    kv2: Any, operation: str, path: str, data: dict[str, Any], status: int, text: str
) -> None:
    await kv2("update", "data/a", data={"x": 1})
    before = await kv2("read", "metadata/a")
    got, errors = await kv2(operation, path, **data)
    assert got == status
    assert text in errors[0]
    assert await kv2("read", "metadata/a") == before


async def test_check_and_set(kv2: Any) -> None:
    assert (await kv2("update", "data/a", data={}, options={"cas": 1}))[0] == 400
    assert (await kv2("update", "data/a", data={}, options={"cas": 0}))[0] == 200
    assert (await kv2("update", "data/a", data={}, options={"cas": None}))[0] == 400  # null is 0, not "any"
    assert (await kv2("update", "data/a", data={}, options={"cas": "1"}))[1]["version"] == 2
    await kv2("update", "metadata/a", cas_required=True)
    assert await kv2("update", "data/a", data={}) == (400, ["check-and-set parameter required for this call"])
    await kv2("update", "config", cas_required=True)
    assert (await kv2("update", "data/b", data={}))[0] == 400
    assert (await kv2("patch", "data/a", data={"y": 1}, options={"cas": 1}))[0] == 400
    assert (await kv2("patch", "data/a", data={"y": 1}, options={"cas": 2}))[0] == 200


async def test_old_versions_are_pruned(kv2: Any, storage: Storage) -> None:
    for number in range(1, 13):
        await kv2("update", "data/a", data={"n": number})
    _, data = await kv2("read", "metadata/a")
    assert (data["current_version"], data["oldest_version"]) == (12, 3)
    assert sorted(map(int, data["versions"])) == list(range(3, 13))
    assert len(await keys_of(storage, "versions/a/")) == 10
    assert await kv2("read", "data/a", version=2) == (404, None)
    assert (await kv2("read", "data/a", version="3"))[1]["data"] == {"n": 3}
    await kv2("update", "config", max_versions=2)
    await kv2("update", "data/a", data={})
    assert len(await keys_of(storage, "versions/a/")) == 2


async def test_destroy_and_delete_everything(kv2: Any, storage: Storage) -> None:
    for number in range(3):
        await kv2("update", "data/a", data={"n": number})
    await kv2("update", "destroy/a", versions=[1, "2", 9])
    assert await keys_of(storage, "versions/") == ["versions/a/3"]
    status, data = await kv2("read", "data/a", version=1)
    assert (status, data["metadata"]["destroyed"], data["data"]) == (404, True, None)
    await kv2("update", "undelete/a", versions=[1])
    assert (await kv2("read", "data/a", version=1))[0] == 404
    await kv2("update", "delete/a", versions="3")
    assert (await kv2("read", "data/a"))[0] == 404
    assert await kv2("delete", "metadata/a") == (204, None)
    assert await keys_of(storage) == []
    assert await kv2("delete", "metadata/a") == (204, None)
    assert await kv2("delete", "data/a") == (204, None)
    assert await kv2("update", "destroy/a", versions=[1]) == (204, None)


async def test_patch(kv2: Any) -> None:
    assert await kv2("patch", "data/a", data={"x": 1}) == (404, None)
    await kv2("update", "data/a", data={"keep": 1, "drop": 2, "deep": {"a": 1, "b": 2}})
    status, data = await kv2("patch", "data/a", data={"drop": None, "deep": {"b": 3}, "new": [1]})
    assert (status, data["version"]) == (200, 2)
    assert (await kv2("read", "data/a"))[1]["data"] == {"keep": 1, "deep": {"a": 1, "b": 3}, "new": [1]}
    await kv2("delete", "data/a")
    status, data = await kv2("patch", "data/a", data={"x": 1})
    assert (status, data["version"], data["destroyed"]) == (404, 2, False)


async def test_metadata(kv2: Any) -> None:
    assert await kv2("patch", "metadata/a", max_versions=3) == (404, None)
    assert (await kv2("update", "metadata/a", custom_metadata={"o": "me", "p": "q"}, max_versions=3))[0] == 204
    assert await kv2("read", "data/a") == (404, None)
    assert (await kv2("update", "data/a", data={}))[1]["custom_metadata"] == {"o": "me", "p": "q"}
    await kv2("patch", "metadata/a", custom_metadata={"p": None, "r": "s"})
    _, data = await kv2("read", "metadata/a")
    assert (data["custom_metadata"], data["max_versions"]) == ({"o": "me", "r": "s"}, 3)
    await kv2("patch", "metadata/a", custom_metadata=None)
    assert (await kv2("read", "metadata/a"))[1]["custom_metadata"] is None


async def test_check_and_set_of_metadata(kv2: Any) -> None:
    required = (400, ["metadata check-and-set parameter required for this call"])
    assert await kv2("update", "metadata/a", max_versions=1, metadata_cas=1) == (
        400, ["metadata_cas must be 0 when creating new metadata"],
    )  # fmt: skip
    assert (await kv2("update", "metadata/a", metadata_cas_required=True, metadata_cas=0))[0] == 204
    assert await kv2("update", "metadata/a", max_versions=2) == required
    assert await kv2("patch", "metadata/a", max_versions=2) == required
    assert (await kv2("patch", "metadata/a", max_versions=2, metadata_cas=1))[0] == 204
    assert (await kv2("update", "data/a", data={}))[0] == 200
    _, data = await kv2("read", "metadata/a")
    assert (data["current_metadata_version"], data["metadata_cas_required"], data["max_versions"]) == (2, True, 2)
    assert await kv2("update", "metadata/a", metadata_cas=99) == (204, None)  # nothing to set
    await kv2("update", "config", metadata_cas_required=True)
    assert await kv2("update", "metadata/b", max_versions=2) == required
    assert (await kv2("update", "metadata/a", max_versions=3, metadata_cas=None))[0] == 400
    status, _ = await kv2("update", "metadata/b", metadata_cas_required=False, metadata_cas=0)
    assert status == 200  # with a warning that the mount's setting stays


async def test_listings_with_metadata(kv2: Any) -> None:
    for path in ("a", "b/c"):
        await kv2("update", f"data/{path}", data={})
    about = (await kv2("read", "metadata/a"))[1]
    below = (await kv2("read", "metadata/b/c"))[1]
    assert await kv2("list", "detailed-metadata/") == (200, {"keys": ["a", "b/"], "key_info": {"a": about, "b/": {}}})
    assert await kv2("scan", "detailed-metadata/") == (
        200,
        {"keys": ["a", "b/c"], "key_info": {"a": about, "b/c": below}},
    )
    assert await kv2("list", "detailed-metadata/none/") == (404, [])
    assert await kv2("scan", "detailed-metadata/none/") == (200, {})


async def test_no_data_and_no_path(kv2: Any) -> None:
    assert (await kv2("update", "data/a", data=None))[0] == 200
    assert (await kv2("read", "data/a", version="-1"))[1]["data"] is None
    assert (await kv2("patch", "data/a", data={"x": 1}))[0] == 200
    assert (await kv2("read", "data/a"))[1]["data"] == {"x": 1}
    assert await kv2("read", "data/") == (404, None)
    assert await kv2("delete", "metadata/") == (204, None)
    status, data = await kv2("read", "data")
    assert (status, data) == (404, None)


async def test_an_undeleted_version_is_deleted_automatically_later(kv2: Any) -> None:
    await kv2("update", "metadata/a", delete_version_after="1h")
    await kv2("update", "data/a", data={})
    await kv2("delete", "data/a")
    await kv2("update", "undelete/a", versions=[1])
    status, data = await kv2("read", "data/a")
    assert status == 200
    assert data["metadata"]["deletion_time"] > data["metadata"]["created_time"]


@pytest.fixture
def set_clock(monkeypatch: pytest.MonkeyPatch) -> Callable[[float], None]:
    """Return a function that shifts the leader's clock by a number of hours."""

    def move(hours: float) -> None:
        class Moved(datetime.datetime):
            @classmethod
            def now(cls, tz: datetime.tzinfo | None = None) -> Moved:
                return cls.fromtimestamp(time.time() + hours * 3600, tz)

        for module in (kv2, kv2_model):
            monkeypatch.setattr(module, "datetime", Moved)

    return move


async def test_delete_version_after(kv2: Any, set_clock: Callable[[float], None]) -> None:
    await kv2("update", "metadata/a", delete_version_after="1h")
    _, data = await kv2("update", "data/a", data={"x": 1})
    assert data["deletion_time"] > data["created_time"]
    assert (await kv2("read", "data/a"))[0] == 200
    set_clock(2)
    assert (await kv2("read", "data/a"))[0] == 404


async def test_deleted_versions_stay_deleted_under_a_leader_whose_clock_is_behind(
    kv2: Any, set_clock: Callable[[float], None]
) -> None:
    await kv2("update", "metadata/b", delete_version_after="1h")
    for path in ("a", "b", "c"):
        await kv2("update", f"data/{path}", data={"x": 1})
    set_clock(2)  # b has been deleted automatically by now
    assert await kv2("delete", "data/a") == (204, None)
    assert await kv2("delete", "data/b") == (204, None)
    assert await kv2("update", "destroy/c", versions=[1]) == (204, None)
    set_clock(0)
    for path in ("a", "b", "c"):
        status, data = await kv2("read", f"data/{path}")
        assert (status, data["data"]) == (404, None)
        assert (await kv2("patch", f"data/{path}", data={"y": 1}))[0] == 404
        assert (await kv2("read", f"subkeys/{path}"))[0] == 404
    assert (await kv2("read", "data/c"))[1]["metadata"]["destroyed"] is True
    for path in ("a", "b", "c"):
        assert await kv2("update", f"undelete/{path}", versions=[1]) == (204, None)
    assert [(await kv2("read", f"data/{path}"))[0] for path in ("a", "b", "c")] == [200, 200, 404]


async def test_config_and_subkeys(kv2: Any) -> None:
    assert (await kv2("read", "config"))[1] == {
        "cas_required": False, "delete_version_after": "0s", "max_versions": 0, "metadata_cas_required": False,
    }  # fmt: skip
    await kv2("update", "config", max_versions=5, delete_version_after="90m")
    assert (await kv2("read", "config"))[1]["delete_version_after"] == "1h30m0s"
    await kv2("update", "data/a", data={"x": 1, "deep": {"y": {"z": 1}}, "empty": {}})
    assert (await kv2("read", "subkeys/a"))[1]["subkeys"] == {"x": None, "deep": {"y": {"z": None}}, "empty": None}
    assert (await kv2("read", "subkeys/a", depth=2))[1]["subkeys"] == {"x": None, "deep": {"y": None}, "empty": None}
    await kv2("delete", "data/a")
    assert (await kv2("read", "subkeys/a"))[0] == 404


async def test_paths_that_contain_each_other(kv2: Any) -> None:
    await kv2("update", "data/a", data={"n": 0})
    await kv2("update", "data/a/1", data={"n": 1})
    await kv2("update", "data/a/1/1", data={"n": 2})
    await kv2("delete", "metadata/a")
    assert (await kv2("read", "data/a/1"))[1]["data"] == {"n": 1}
    assert (await kv2("read", "data/a/1/1"))[1]["data"] == {"n": 2}
    assert await kv2("scan", "metadata/") == (200, {"keys": ["a/1", "a/1/1"]})


class Contended(InmemStorage):
    """A storage in which another writer, such as a second leader, wins the race for the first `times` writes."""

    def __init__(self, times: int) -> None:
        super().__init__()
        self.times = times
        self.keys: list[list[str]] = []

    async def transaction(
        self, preconditions: Mapping[str, Version], puts: Mapping[str, bytes], deletes: Collection[str] = ()
    ) -> Version:
        if self.times:
            self.times, times = 0, self.times
            other = Kv2(view_of(self))
            await other.handle(request_for(Kv2, Operation.UPDATE, "data/a", {"data": {"by": "other"}}))
            self.times = times - 1
        self.keys.append([*puts, *deletes])
        return await super().transaction(preconditions, puts, deletes)


class Deposed(InmemStorage):
    """The storage of a deposed leader, which sees the new leader's write only once it checks that it is current."""

    def __init__(self, call: MountRequest) -> None:
        super().__init__()
        self._unseen: list[MountRequest] = [call]
        self.written = 0

    async def transaction(
        self, preconditions: Mapping[str, Version], puts: Mapping[str, bytes], deletes: Collection[str] = ()
    ) -> Version:
        self.written += 1
        return await super().transaction(preconditions, puts, deletes)

    async def read_barrier(self) -> None:
        while self._unseen:
            await Kv2(view_of(self)).handle(self._unseen.pop())


def request_of(operation: str, path: str, data: dict[str, Any]) -> MountRequest:
    return request_for(Kv2, Operation(operation), path, data)


@pytest.mark.parametrize(
    ("asked", "unseen"),
    [
        (("update", "data/a", {"data": {}, "options": {"cas": 2}}), ("update", "data/a", {"data": {"x": 2}})),
        (("delete", "data/b", {}), ("update", "data/b", {"data": {"x": 1}})),
        (("delete", "metadata/b", {}), ("update", "data/b", {"data": {"x": 1}})),
        (("update", "undelete/a", {"versions": [1]}), ("delete", "data/a", {})),
        (("update", "destroy/a", {"versions": [2]}), ("update", "data/a", {"data": {"x": 2}})),
        (("patch", "data/b", {"data": {"y": 1}}), ("update", "data/b", {"data": {"x": 1}})),
        (("patch", "metadata/b", {"max_versions": 3}), ("update", "data/b", {"data": {"x": 1}})),
    ],
)
async def test_a_deposed_leader_does_not_refuse_or_skip_a_write_based_on_stale_state(
    asked: tuple[str, str, dict[str, Any]], unseen: tuple[str, str, dict[str, Any]]
) -> None:
    storage = Deposed(request_of(*unseen))
    await Kv2(view_of(storage)).handle(request_for(Kv2, Operation.UPDATE, "data/a", {"data": {"x": 1}}))
    written = storage.written
    await Kv2(view_of(storage)).handle(request_of(*asked))
    assert storage.written == written + 2, "the request was not carried out"


async def test_a_write_that_commits_needs_no_read_barrier() -> None:
    storage = Deposed(request_for(Kv2, Operation.UPDATE, "data/a", {"data": {"x": 1}}))
    await Kv2(view_of(storage)).handle(
        request_for(Kv2, Operation.UPDATE, "data/a", {"data": {}, "options": {"cas": 0}})
    )
    assert await storage.get("versions/a/1") is not None
    assert await storage.get("versions/a/2") is None


async def test_a_conflicting_write_is_retried() -> None:
    storage = Contended(2)
    answer = await Kv2(view_of(storage)).handle(request_for(Kv2, Operation.UPDATE, "data/a", {"data": {"by": "us"}}))
    assert answer is not None
    assert answer.data is not None
    assert answer.data["version"] == 3


class Rewritten(InmemStorage):
    """A storage that deletes and rewrites the path between the two reads of a secret, `times` times."""

    steady = False

    def __init__(self, times: int) -> None:
        super().__init__()
        self.times = times

    async def get(self, key: str) -> Item | None:
        if key.startswith("versions/") and self.times:
            times, self.times = self.times, 0
            other = Kv2(view_of(self))
            await other.handle(request_for(Kv2, Operation.DELETE, "metadata/a", {}))
            await other.handle(
                request_for(Kv2, Operation.UPDATE, "metadata/a", {"custom_metadata": {"of": str(times)}})
            )
            await other.handle(request_for(Kv2, Operation.UPDATE, "data/a", {"data": {"of": str(times)}}))
            self.times = times - 1
        return await super().get(key)


async def test_a_secret_is_read_with_its_own_metadata() -> None:
    storage = Rewritten(0)
    engine = Kv2(view_of(storage))
    await engine.handle(request_for(Kv2, Operation.UPDATE, "data/a", {"data": {"of": "nobody"}}))
    storage.times = 3
    for family in ("data", "subkeys"):
        answer = await engine.handle(request_for(Kv2, Operation.READ, f"{family}/a", {}))
        assert answer is not None
        assert answer.data is not None
        last = answer.data["metadata"]
    assert last["custom_metadata"] == {"of": "1"}
    storage.times = 99
    with pytest.raises(ApiError, match="kept changing while it was being read") as error:
        await engine.handle(request_for(Kv2, Operation.READ, "data/a", {}))
    assert error.value.status == 503


async def test_a_write_is_validated_against_the_configuration_at_commit_time() -> None:
    class Reconfigured(InmemStorage):
        """A storage in which check-and-set becomes mandatory after the write has read the configuration."""

        done = False

        async def transaction(
            self, preconditions: Mapping[str, Version], puts: Mapping[str, bytes], deletes: Collection[str] = ()
        ) -> Version:
            if not self.done:
                self.done = True
                await Kv2(view_of(self)).handle(request_for(Kv2, Operation.UPDATE, "config", {"cas_required": True}))
            return await super().transaction(preconditions, puts, deletes)

    with pytest.raises(ApiError, match="check-and-set parameter required"):
        await Kv2(view_of(Reconfigured())).handle(request_for(Kv2, Operation.UPDATE, "data/a", {"data": {"x": 1}}))


async def test_settings_that_are_written_at_once_are_all_kept(kv2: Any) -> None:
    changes: list[dict[str, Any]] = [{"max_versions": 3}, {"cas_required": True}, {"delete_version_after": "5m"}]
    await asyncio.gather(*(kv2("update", "config", **change) for change in changes))
    assert await kv2("read", "config") == (
        200,
        {"max_versions": 3, "cas_required": True, "delete_version_after": "5m0s", "metadata_cas_required": False},
    )


async def test_a_conflicting_check_and_set_fails() -> None:
    with pytest.raises(ApiError, match="did not match the current version"):
        await Kv2(view_of(Contended(1))).handle(
            request_for(Kv2, Operation.UPDATE, "data/a", {"data": {}, "options": {"cas": 0}})
        )


async def test_endless_contention_ends_in_a_clear_error() -> None:
    with pytest.raises(ApiError, match="kept changing") as error:
        await Kv2(view_of(Contended(99))).handle(request_for(Kv2, Operation.UPDATE, "data/a", {"data": {}}))
    assert error.value.status == 409


async def test_one_write_is_one_transaction() -> None:
    storage = Contended(0)
    await Kv2(view_of(storage)).handle(request_for(Kv2, Operation.UPDATE, "data/a", {"data": {}}))
    assert storage.keys == [["metadata/a", "versions/a/1"]]


async def test_concurrent_writers_make_every_version_once(kv2: Any) -> None:
    answers = await asyncio.gather(*(kv2("update", "data/a", data={"n": n}) for n in range(30)))
    assert sorted(data["version"] for _, data in answers) == list(range(1, 31))


async def test_concurrent_check_and_set_has_one_winner(kv2: Any) -> None:
    answers = await asyncio.gather(*(kv2("update", "data/a", data={"n": n}, options={"cas": 0}) for n in range(10)))
    assert sorted(status for status, _ in answers) == [200] + [400] * 9


async def test_a_lost_precondition_never_leaves_half_a_write(storage: Storage) -> None:
    version = await storage.transaction({}, {})
    with pytest.raises(PreconditionFailed):
        await storage.transaction({"metadata/a": version}, {"metadata/a": b"", "versions/a/1": b""})
    assert await keys_of(storage) == []


json_values = st.recursive(
    st.none() | st.booleans() | st.integers() | st.text(CHARACTERS),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(st.text(CHARACTERS, max_size=3), inner, max_size=3),
    max_leaves=8,
)


@given(json_values, json_values)
def test_merge_patch_laws(target: Any, patch: Any) -> None:
    merged = kv2_model.merge_patch(target, patch)
    assert kv2_model.merge_patch(merged, patch) == merged
    if isinstance(target, dict):
        assert kv2_model.merge_patch(target, {}) == target
