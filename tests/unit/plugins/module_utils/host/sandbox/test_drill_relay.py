# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the relay between a sandbox and its key service, with services on loopback."""

from __future__ import annotations

import contextlib
import datetime
import json

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import NotPossible, RaftError, Refused
from ansible_collections.holdfast.raft.plugins.module_utils._host.configuration.settings import Settings
from ansible_collections.holdfast.raft.plugins.module_utils._host.sandbox import relay
from ansible_collections.holdfast.raft.plugins.module_utils._host.seal import aws
from ansible_collections.holdfast.raft.plugins.module_utils._host.seal.key_service import Rejected, key_service
from ansible_collections.holdfast.raft.tests.unit.plugins.http_stub import HttpStub

ENCRYPTED = '{"data": {"ciphertext": "vault:v1:YQ=="}, "CiphertextBlob": "YQ=="}'
KEYS = {"access_key": "AKIA1", "secret_key": "s3cret"}


@pytest.fixture(autouse=True)
def not_on_ec2(monkeypatch):
    monkeypatch.setattr(aws, "EC2_SIGNS", {})


@pytest.fixture
def service():
    """Provide a server that records its requests in `asked`.

    It gives the `answers` by path, or else `answers[None]`.
    """

    def respond(request):
        server.asked.append((request.path, request.headers))
        status, body = server.answers.get(request.path, server.answers[None])
        return status, body.encode(), {"Connection": "close"}

    with HttpStub(respond) as server:
        server.asked = []
        server.answers = {None: (200, ENCRYPTED)}
        yield server


def transit(url, environment=None, **values):
    given = {"address": url, "mount_path": "/team/transit/", "key_name": "unseal", "token": "s3cret", **values}
    return key_service("transit", Settings.of_files("bao", [], environment or {}), {"transit": given})


def kms(url, environment=None, **values):
    given = {"endpoint": url, "region": "eu-west-1", "kms_key_id": "alias/a", **values}
    return key_service("awskms", Settings.of_files("bao", [], environment or {}), {"awskms": given})


@pytest.mark.parametrize(
    ("path", "forwarded"),
    [
        ("/v1/transit/decrypt/unseal", "/v1/team/transit/decrypt/unseal"),
        ("/v1/transit/encrypt/unseal", "/v1/team/transit/encrypt/unseal"),
        ("/v1/transit/decrypt/other", ""),
        ("/v1/transit/decrypt/unseal/../../keys/unseal/rotate", ""),
        ("/v1/auth/token/revoke-self", ""),
        ("http://127.0.0.1:1/v1/transit/decrypt/unseal", ""),
    ],
)
def test_only_the_seals_own_requests_reach_transit(service, path, forwarded):
    status = relay.Relay(transit(service.url, namespace="a")).respond(path, "", b"{}").status
    sent = [(path, headers["X-Vault-Token"], headers["X-Vault-Namespace"]) for path, headers in service.asked]
    assert (status, sent) == ((200, [(forwarded, "s3cret", "a")]) if forwarded else (403, []))


@pytest.mark.parametrize(
    ("action", "status"), [("TrentService.Decrypt", 200), ("TrentService.ScheduleKeyDeletion", 403), ("", 403)]
)
def test_only_the_seals_own_requests_reach_kms(service, action, status):
    assert (relay.Relay(kms(service.url, **KEYS)).respond("/", action, b"{}").status, len(service.asked)) == (
        status,
        int(status == 200),
    )


def test_the_sandbox_gets_no_credentials(service):
    assert "s3cret" not in json.dumps([one.seal(relay.URL) for one in (transit(service.url), kms(service.url, **KEYS))])


@pytest.mark.parametrize(
    ("answer", "status", "failure"),
    [
        (
            (400, '{"errors": ["cipher: message authentication failed"], "__type": "InvalidCiphertextException"}'),
            400,
            "",
        ),
        ((403, '{"errors": ["permission denied"]}'), 502, "answered 403 (permission denied)"),
        ((503, "<html>"), 502, "answered 503"),
    ],
)
def test_a_wrong_key_is_no_failure_of_the_service(service, answer, status, failure):
    service.answers[None] = answer
    for one in (transit(service.url), kms(service.url, **KEYS)):
        way_out = relay.Relay(one)
        assert way_out.respond("/v1/transit/decrypt/unseal", "TrentService.Decrypt", b"{}").status == status
        assert (str(way_out.failure).endswith(failure), bool(way_out.failure)) == (True, bool(failure))


@pytest.mark.parametrize(
    ("token", "environment"),
    [
        ("file://{}/token", {}),
        ("env://OWN", {"OWN": "right"}),
        ("", {"VAULT_TOKEN": "right"}),
        ("right", {"VAULT_TOKEN": "wrong"}),
        ("wrong", {"BAO_TRANSIT_SEAL_TOKEN": "right"}),
    ],
)
def test_the_token_is_the_one_that_the_server_would_use(service, tmp_path, token, environment):
    (tmp_path / "token").write_text("right\n")
    transit(service.url, environment, token=token.format(tmp_path)).encrypt()
    assert service.asked[0][1]["X-Vault-Token"] == "right"


@pytest.mark.parametrize(
    ("client", "environment", "values", "answer", "error"),
    [
        (transit, {}, {}, (403, "{}"), Rejected),
        (transit, {}, {}, (307, ""), NotPossible),
        (transit, {}, {}, (429, "{}"), NotPossible),
        (transit, {}, {}, (400, '{"errors": ["encryption key not found"]}'), Rejected),
        (transit, {}, {}, (200, "<html>"), Rejected),
        (transit, {}, {"token": ""}, (403, "{}"), NotPossible),
        (transit, {}, {"address": "unix:///nonexistent/socket"}, None, Refused),
        (transit, {"https_proxy": "a"}, {"address": "unix:///nonexistent/socket"}, None, NotPossible),
        (kms, {}, KEYS, (400, '{"__type": "AccessDeniedException"}'), Rejected),
        (kms, {}, {**KEYS, "role_arn": "a"}, (400, '{"__type": "AccessDeniedException"}'), NotPossible),
        (kms, {}, {**KEYS, "role_arn": "a"}, (400, '{"__type": "DisabledException"}'), Rejected),
    ],
)
def test_only_the_servers_own_credentials_count_as_rejected(service, client, environment, values, answer, error):
    service.answers[None] = answer
    with pytest.raises(RaftError) as raised:
        client(service.url, environment, **values).encrypt()
    assert raised.type is error


def test_an_invalid_token_is_not_quoted(service):
    with pytest.raises(Refused, match="the token is invalid") as raised:
        transit(service.url, token="s3cret\nx").encrypt()
    assert "s3cret" not in str(raised.value)


def test_the_hosts_seal_counts_before_the_inventorys(service, tmp_path):
    (tmp_path / "a.hcl").write_text(
        f'seal "transit" {{\n address = "{service.url}"\n mount_path = "host"\n key_name = "k"\n}}'
    )
    key_service(
        "transit", Settings.of_files("bao", [str(tmp_path / "a.hcl")], {}), {"transit": {"mount_path": "inventory"}}
    ).encrypt()
    assert service.asked[0][0] == "/v1/host/encrypt/k"


@pytest.mark.parametrize("source", ["environment", "file", "role", "disabled role", "none"])
def test_where_aws_credentials_come_from(service, tmp_path, source):
    (tmp_path / "credentials").write_text("[own]\naws_access_key_id = AKIA2\naws_secret_access_key = b%\n")
    roles = "/latest/meta-data/iam/security-credentials/"
    service.answers.update(
        {roles: (200, "a\n"), f"{roles}a": (200, '{"AccessKeyId": "AKIA2", "SecretAccessKey": "b", "Token": "c"}')}
    )
    environment = {
        "environment": {"AWS_ACCESS_KEY_ID": "AKIA2", "AWS_SECRET_ACCESS_KEY": "b"},
        "file": {"AWS_SHARED_CREDENTIALS_FILE": str(tmp_path / "credentials"), "AWS_PROFILE": "own"},
        "role": {"AWS_EC2_METADATA_SERVICE_ENDPOINT": service.url},
        "disabled role": {"AWS_EC2_METADATA_SERVICE_ENDPOINT": service.url, "AWS_EC2_METADATA_DISABLED": "true"},
    }.get(source)
    with (
        pytest.raises(Refused, match="no AWS credentials")
        if source in ("disabled role", "none")
        else contextlib.nullcontext()
    ):
        kms(service.url, environment).encrypt()
        assert "Credential=AKIA2/" in service.asked[-1][1]["Authorization"]


@pytest.mark.parametrize("session_token", ["", "temporary"])
def test_the_signature_is_that_of_botocore(session_token):
    auth, awsrequest, credentials = (
        pytest.importorskip(f"botocore.{name}") for name in ("auth", "awsrequest", "credentials")
    )
    headers = {
        "host": "kms.eu-west-1.amazonaws.com",
        "content-type": "application/x-amz-json-1.1",
        "x-amz-target": "TrentService.Decrypt",
    }
    request = awsrequest.AWSRequest("POST", f"https://{headers['host']}/", headers, b'{"a": 1}')
    auth.SigV4Auth(credentials.Credentials("AKIA1", "s3cret", session_token), "kms", "eu-west-1").add_auth(request)
    now = datetime.datetime.strptime(request.headers["X-Amz-Date"], "%Y%m%dT%H%M%S%z").timestamp()
    ours = aws.signed(headers, "/", b'{"a": 1}', "eu-west-1", aws.Credentials("AKIA1", "s3cret", session_token), now)
    assert ours["authorization"] == request.headers["Authorization"]
