# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the judgement of what clients do during a move."""

from __future__ import annotations

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._features.migrate import logins
from ansible_collections.holdfast.raft.plugins.module_utils._features.migrate.comparison import Comparison, Expected
from ansible_collections.holdfast.raft.plugins.module_utils._features.migrate.record import WHOLE, Inventory, Item
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.migrate import activity

NOW = 1000
ENTITY = Item("entity", "e", {}, from_login=True)
LOGIN_ENTITY = {"name": "entity_0123abcd", "aliases": [{"name": "job"}]}


def token(expires=2000, created=1, uses="none"):
    fields = {"expire_time": str(expires), "num_uses": uses}
    return Item("token", "t", fields, {WHOLE: expires}, "auth/ci/login", created=created)


def group(*members, policies="none"):
    return Item("group", "g", {"member_entity_ids": "+".join(members), "policies": policies}, members=members)


def refusal(before, after, *accepted, product="vault"):
    earlier = Inventory(product, "", items=before, began=NOW - 20)
    later = Inventory(product, "", items=after, ended=NOW)
    logins.mark(later, earlier)
    return activity.refusal(earlier, later, {"to": "openbao", "accepted": accepted}, accepted)


@pytest.mark.parametrize(
    ("before", "after", "consent"),
    [
        ([], [token()], "new-logins"),
        ([], [ENTITY], "new-logins"),
        ([group("a")], [group("a", "e"), ENTITY], "new-logins"),
        ([group("a")], [group("a", "newer than the list of entities")], "new-logins"),
        ([token()], [token(3000)], "token-renewals"),
    ],
)
def test_logins_need_their_consent(before, after, consent):
    (other,) = set(activity.LOSSES) - {consent}
    assert f"holdfast_leave_behind={other},{consent})" in refusal(before, after, other)
    assert refusal(before, after, consent) == ""


@pytest.mark.parametrize(
    ("before", "after", "message"),
    [
        ([token()], [], "the token t was deleted or revoked"),
        ([token()], [token(1500)], "has changed in expire_time"),
        ([token(uses="2")], [token(3000, uses="1")], "the token t has changed"),
        ([], [ENTITY._replace(from_login=False)], "the entity e was created"),
        ([ENTITY], [], "the entity e was deleted"),
        ([ENTITY], [ENTITY._replace(fields={"aliases": "other"})], "has changed in aliases"),
        ([group("a")], [group("e"), ENTITY], "the group g"),
        ([group("a"), ENTITY], [group("a", "e"), ENTITY], "the group g"),
        ([group("a")], [group("a", "e", policies="admin"), ENTITY], "the group g"),
        ([Item("secret ID", "s", {"uses": "2"})], [Item("secret ID", "s", {"uses": "1"})], "the secret ID s"),
        ([], [Item("secret", "kv/a", {})], "the secret kv/a was created"),
    ],
)
def test_no_consent_excuses_another_write(before, after, message):
    assert message in refusal(before, after, *activity.LOSSES)


def test_what_loses_nothing_needs_no_consent():
    assert refusal([token(NOW - 5)], []) == ""
    assert refusal([token(created=NOW - 10)], []) == ""  # The proof revokes it.
    assert refusal([], [token()], product="holdfast") == ""
    assert refusal([], [token()], "auth/ci/") == ""


@pytest.mark.parametrize(
    "change",
    [
        {"name": "ann"},
        {"policies": ["a"]},
        {"metadata": {"a": "b"}},
        {"disabled": True},
        {"merged_entity_ids": ["a"]},
        {"aliases": []},
        {"aliases": [{"custom_metadata": {"a": "b"}}]},
    ],
)
def test_an_edited_entity_is_not_from_a_login(change):
    assert logins.is_from_login(LOGIN_ENTITY)
    assert not logins.is_from_login({**LOGIN_ENTITY, **change})


def test_the_report_names_logins_and_limited_secret_ids():
    report = {"to": "openbao", "accepted": []}
    assert activity.notes(Inventory("vault", "", items=[token()], ended=NOW), report) == []
    busy = Inventory("vault", "", items=[token(created=NOW)], ended=NOW, limited_roles=["auth/ci/role/once"])
    about_logins, about_roles = activity.notes(busy, report)
    assert "auth/ci/login: 1" in about_logins
    assert about_roles.startswith("must pause: the clients of auth/ci/role/once")


def proof(before, after, restored):
    """Return the comparison after the stop, for a move that was not refused."""
    assert refusal(before, after, *activity.LOSSES) == ""
    later = Inventory("vault", "", items=after, ended=NOW)
    logins.mark(later, Inventory("vault", "", items=before, began=NOW - 20))
    expected = Expected(accepted=frozenset(activity.LOSSES))
    return Comparison(later, Inventory("openbao", "", items=restored), expected, NOW + 60)


def parent(expires):
    return token(expires)._replace(entity="job")


def child(**attributes):
    return token(created=2)._replace(**{"name": "child", "entity": "job", "has_parent": True, **attributes})


def test_a_new_token_that_a_renewal_has_shortened_is_revoked():
    comparison = proof([], [token(1500)], [token(2000)])
    assert (comparison.differences, comparison.stale_tokens) == ([], ["t"])


def test_a_child_token_may_end_with_its_parent_at_any_stage():
    for before, after in (
        (parent(NOW - 5), []),
        (parent(NOW - 5), [child()]),
        (parent(NOW + 30), [parent(NOW + 30), child()]),
        (parent(NOW + 30), [parent(NOW + 300), child()]),
    ):
        assert proof([before, child()], after, []).differences == []


def test_an_expired_token_hides_no_revocation_and_no_login():
    expired = parent(NOW - 5)
    assert proof([expired, child()], [], [child()]).stale_tokens == ["child"]
    for unrelated in (child(has_parent=False), child(entity="other"), child(created=0), child(created=NOW - 30)):
        assert "child was deleted or revoked" in refusal([parent(NOW - 40), unrelated], [])
    assert "child was deleted or revoked" in refusal([token(NOW - 5), child(entity="")], [])
    assert "child was deleted or revoked" in refusal([expired, child()], [parent(3000)])
    assert "new-logins" in refusal([expired], [expired, child()])


@pytest.mark.parametrize("own_token", ["t", "another"])
def test_the_run_may_renew_its_own_token(own_token):
    earlier = Inventory("vault", "", items=[token()], began=NOW - 20, own_token=own_token)
    later = Inventory("vault", "", items=[token(3000)], ended=NOW, own_token=own_token)
    logins.mark(later, earlier)
    refused = activity.refusal(earlier, later, {"to": "openbao", "accepted": []}, [])
    differences = Comparison(later, Inventory("openbao", "", items=[token(4000)]), Expected(), NOW).differences
    assert bool(refused) == bool(differences) == (own_token != "t")
