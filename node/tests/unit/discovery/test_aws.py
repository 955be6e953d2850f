# SPDX-License-Identifier: Apache-2.0
"""Tests of the aws provider against moto's EC2 API on loopback, with stubs for responses that moto never sends."""

from __future__ import annotations

import functools
import uuid
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import boto3.session
import botocore.session
import pytest

from holdfast.discovery import aws, threads
from holdfast.discovery.registry import provider, search
from holdfast.discovery.types import DiscoveryError
from tests.threaded_stub import Reply, Request, ThreadedStub

pytestmark = pytest.mark.slow

KEY_ID, SECRET, SESSION = "AKIAPLANTEDPLANTED00", "planted/secret+access=key", "planted-session-token"
IMAGE = "ami-12c6146b"


@pytest.fixture(scope="module", autouse=True)
def one_loader() -> Iterator[None]:
    """Share the EC2 API description among all clients, because loading it takes a quarter of a second."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(botocore.session, "create_loader", functools.cache(botocore.session.create_loader))
        yield


@pytest.fixture(scope="module")
def moto() -> Iterator[str]:
    """Yield the URL of a moto server that is already warmed up."""
    from moto.moto_server.threaded_moto_server import ThreadedMotoServer  # It is too slow to import for every run.

    server = ThreadedMotoServer(ip_address="127.0.0.1", port=0, verbose=False)
    server.start()
    host, port = server.get_host_and_port()
    url = f"http://{host}:{port}"
    client(url).describe_instances()
    yield url
    server.stop()


@pytest.fixture(autouse=True)
def elsewhere(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """Isolate the test from this machine's AWS configuration and from the instance metadata service."""
    for name in (
        "REGION",
        "DEFAULT_REGION",
        "ACCESS_KEY_ID",
        "SECRET_ACCESS_KEY",
        "SESSION_TOKEN",
        "PROFILE",
        "ENDPOINT_URL",
        "ENDPOINT_URL_EC2",
    ):
        monkeypatch.delenv(f"AWS_{name}", raising=False)
    monkeypatch.setenv("AWS_CONFIG_FILE", str(tmp_path / "config"))
    monkeypatch.setenv("AWS_SHARED_CREDENTIALS_FILE", str(tmp_path / "credentials"))
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")
    monkeypatch.setattr(threads, "SEARCH_TIMEOUT_S", 60.0)  # moto shares the processor with the tests


@pytest.fixture
def ec2(moto: str) -> Any:
    """Return the test's own client for the same EC2 API."""
    return client(moto)


def client(url: str) -> Any:
    session = boto3.session.Session(aws_access_key_id="test", aws_secret_access_key="test")
    return session.client("ec2", region_name="eu-central-1", endpoint_url=url)


def started(ec2: Any, tag: str, count: int = 1, **options: Any) -> list[dict[str, Any]]:
    """Start and return instances tagged cluster=`tag`."""
    tags = [
        {"ResourceType": "instance", "Tags": [{"Key": "cluster", "Value": tag}, {"Key": "Name", "Value": "server"}]}
    ]
    answer = ec2.run_instances(ImageId=IMAGE, MinCount=count, MaxCount=count, TagSpecifications=tags, **options)
    names = [instance["InstanceId"] for instance in answer["Instances"]]
    described = ec2.describe_instances(InstanceIds=names)
    return [instance for reservation in described["Reservations"] for instance in reservation["Instances"]]


@pytest.fixture
def tag() -> str:
    return uuid.uuid4().hex


@pytest.fixture
def settings(moto: str, tag: str) -> dict[str, str]:
    return {
        "region": "eu-central-1",
        "tag_key": "cluster",
        "tag_value": tag,
        "endpoint": moto,
        "access_key_id": KEY_ID,
        "secret_access_key": SECRET,
    }


async def test_running_instances_with_the_tag(ec2: Any, settings: dict[str, str], tag: str) -> None:
    instances = started(ec2, tag, 3)
    started(ec2, f"{tag}-other")
    finder = provider("aws").parse(settings)
    private = [instance["PrivateIpAddress"] for instance in instances]
    assert await finder.addresses() == private
    assert await provider("aws").parse(settings | {"addr_type": "private_v4", "service": "ec2"}).addresses() == private
    public = [instance["PublicIpAddress"] for instance in instances]
    assert await provider("aws").parse(settings | {"addr_type": "public_v4"}).addresses() == public
    ec2.stop_instances(InstanceIds=[instances[0]["InstanceId"]])
    ec2.terminate_instances(InstanceIds=[instances[1]["InstanceId"]])
    assert await finder.addresses() == private[2:]


async def test_ipv6(ec2: Any, settings: dict[str, str], tag: str) -> None:
    network = ec2.create_vpc(CidrBlock="10.8.0.0/16", AmazonProvidedIpv6CidrBlock=True)["Vpc"]
    block = network["Ipv6CidrBlockAssociationSet"][0]["Ipv6CidrBlock"].replace("/56", "/64")
    subnet = ec2.create_subnet(VpcId=network["VpcId"], CidrBlock="10.8.0.0/24", Ipv6CidrBlock=block)["Subnet"]
    started(ec2, tag, SubnetId=subnet["SubnetId"])  # without one
    instance = started(ec2, tag, SubnetId=subnet["SubnetId"], Ipv6AddressCount=2)[0]
    expected = [
        each["Ipv6Address"] for interface in instance["NetworkInterfaces"] for each in interface["Ipv6Addresses"]
    ]
    assert len(expected) == 2
    assert await provider("aws").parse(settings | {"addr_type": "public_v6"}).addresses() == expected


async def test_all_pages_are_read(
    ec2: Any, settings: dict[str, str], tag: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(aws, "PAGE_SIZE", 5)
    for _ in range(6):
        started(ec2, tag, 2)
    found = await provider("aws").parse(settings).addresses()
    assert len(found) == 12


async def test_nothing_is_found(settings: dict[str, str]) -> None:
    assert await provider("aws").parse(settings).addresses() == []


async def test_region_and_credentials_of_the_environment(
    ec2: Any, settings: dict[str, str], tag: str, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    addresses = [instance["PrivateIpAddress"] for instance in started(ec2, tag)]
    bare = {key: settings[key] for key in ("tag_key", "tag_value")}
    monkeypatch.setenv("AWS_ENDPOINT_URL_EC2", settings["endpoint"])
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "test")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "test")
    with pytest.raises(
        DiscoveryError, match="the AWS region cannot be determined: set region, for instance region=eu-central-1"
    ):
        await provider("aws").parse(bare).addresses()
    monkeypatch.setenv("AWS_REGION", "eu-central-1")
    assert await provider("aws").parse(bare).addresses() == addresses
    monkeypatch.delenv("AWS_REGION")
    (tmp_path / "config").write_text("[default]\nregion = eu-central-1\n")
    assert await provider("aws").parse(bare).addresses() == addresses
    monkeypatch.delenv("AWS_SECRET_ACCESS_KEY")
    monkeypatch.delenv("AWS_ACCESS_KEY_ID")
    with pytest.raises(
        DiscoveryError, match="there are no AWS credentials here: give the instance a role, or give access_key_id"
    ):
        await provider("aws").parse(bare).addresses()


Answers = Callable[[Callable[[str, str], tuple[int, str]]], str]


@pytest.fixture
def answers() -> Iterator[Answers]:
    """Yield a function that starts an HTTP server and returns its URL.

    A callback maps method and path to a response.
    """
    servers: list[ThreadedStub] = []

    def start(reply: Callable[[str, str], tuple[int, str]]) -> str:
        def respond(request: Request) -> Reply:
            status, text = reply(request.command, request.path)
            return status, text.encode(), {}

        servers.append(ThreadedStub(respond))
        return servers[-1].address

    yield start
    for server in servers:
        server.stop()


async def test_region_and_role_of_the_instance(
    ec2: Any, settings: dict[str, str], tag: str, answers: Answers, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Both come from the instance's metadata, as on a server with an IAM role."""
    addresses = [instance["PrivateIpAddress"] for instance in started(ec2, tag)]
    role = (
        f'{{"Code": "Success", "Type": "AWS-HMAC", "AccessKeyId": "{KEY_ID}", "SecretAccessKey": "{SECRET}", "Token": '
        f'"{SESSION}",'
        ' "LastUpdated": "2026-11-01T00:00:00Z", "Expiration": "2099-01-01T00:00:00Z"}'
    )
    known = {
        "/latest/api/token": "metadata-token",
        "/latest/meta-data/placement/availability-zone/": "eu-central-1b",
        "/latest/meta-data/iam/security-credentials/": "a-role",
        "/latest/meta-data/iam/security-credentials/a-role": role,
    }
    asked: list[str] = []

    def metadata(_method: str, path: str) -> tuple[int, str]:
        asked.append(path)
        return (200, known[path]) if path in known else (404, "")

    monkeypatch.delenv("AWS_EC2_METADATA_DISABLED")
    monkeypatch.setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", answers(metadata))
    monkeypatch.setenv("AWS_ENDPOINT_URL_EC2", settings["endpoint"])
    bare = {key: settings[key] for key in ("tag_key", "tag_value")}
    assert await provider("aws").parse(bare).addresses() == addresses
    assert "/latest/meta-data/iam/security-credentials/a-role" in asked


def refusal(code: str) -> str:
    return (
        f"<Response><Errors><Error><Code>{code}</Code><Message>{KEY_ID} {SECRET} {SESSION}</Message></Error></Errors>"
        "<RequestID>1</RequestID></Response>"
    )


@pytest.mark.parametrize(
    ("status", "text", "reason"),
    [
        (
            403,
            refusal("UnauthorizedOperation"),
            r"AWS refuses DescribeInstances \(UnauthorizedOperation\): allow the account ec2:Desc",
        ),
        (401, refusal("AuthFailure"), r"AWS does not accept the credentials \(AuthFailure\): check access_key_id"),
        (400, refusal("RequestExpired"), r"AWS does not accept the credentials \(RequestExpired\): .* and the clock"),
        (
            400,
            refusal("InvalidParameterValue"),
            "AWS responded with InvalidParameterValue to DescribeInstances: check region, endpoint",
        ),
        (400, refusal(f"{SECRET}"), "AWS responded with an error to DescribeInstances"),
        (503, refusal("RequestLimitExceeded"), "AWS responded with RequestLimitExceeded to DescribeInstances"),
        (200, f"<broken {SECRET}", r"http://127\.0\.0\.1:\d+ does not respond like the EC2 API: check endpoint"),
        (500, f"<broken {SECRET}", r"http://127\.0\.0\.1:\d+ does not respond like the EC2 API: check endpoint"),
    ],
)
async def test_aws_errors_show_no_secret(
    settings: dict[str, str], answers: Answers, status: int, text: str, reason: str, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level("WARNING")
    caplog.set_level("DEBUG", logger="holdfast")
    asked: list[str] = []

    def reply(method: str, _path: str) -> tuple[int, str]:
        asked.append(method)
        return status, text

    finder = provider("aws").parse(settings | {"endpoint": answers(reply), "session_token": SESSION})
    with pytest.raises(DiscoveryError, match=reason) as refused:
        await finder.addresses()
    shown = str(refused.value) + repr(refused.value) + repr(finder) + caplog.text
    assert not [secret for secret in (KEY_ID, SECRET, SESSION) if secret in shown]
    assert refused.value.__cause__ is None
    assert refused.value.__suppress_context__
    assert asked == ["POST"]


async def test_an_unreachable_endpoint_is_reported(settings: dict[str, str], answers: Answers) -> None:
    url = answers(lambda _method, _path: (200, ""))
    free = url.replace(url.rpartition(":")[2], "1")
    with pytest.raises(
        DiscoveryError, match=rf"{free} does not respond \(EndpointConnectionError\): check region, endpoint"
    ):
        await provider("aws").parse(settings | {"endpoint": free}).addresses()


async def test_no_secret_is_shown_by_the_expression(settings: dict[str, str]) -> None:
    words = " ".join(f'{key}="{value}"' for key, value in (settings | {"session_token": SESSION}).items())
    found = await search(f"provider=aws {words}")
    assert "access_key_id=<hidden> secret_access_key=<hidden> session_token=<hidden>" in found.shown
    assert "region=eu-central-1" in found.shown
    assert not [secret for secret in (KEY_ID, SECRET, SESSION) if secret in found.shown]


@pytest.mark.parametrize(
    ("changes", "text"),
    [
        (
            {"service": "ecs"},
            "service=ecs is not supported: leave service out to find EC2 instances, or use the provider srv",
        ),
        ({"service": "eks"}, "service must be ec2, or be left out"),
        ({"tag_key": ""}, "the provider aws needs tag_key"),
        ({"tag_key": "", "tag_value": ""}, "the provider aws needs tag_key and tag_value"),
        ({"addr_type": "private_v6"}, "addr_type must be one of private_v4, public_v4, public_v6"),
        ({"secret_access_key": ""}, "access_key_id and secret_access_key must be given together"),
        ({"access_key_id": ""}, "access_key_id and secret_access_key must be given together"),
        (
            {"access_key_id": "", "secret_access_key": "", "session_token": SESSION},
            "session_token works only together with access_key_id and secret_access_key: give them too",
        ),
        (
            {"access_key_id": "", "secret_access_key": ""},
            "endpoint needs access_key_id and secret_access_key beside it: "
            "to use the host's own credentials, set AWS_ENDPOINT_URL_EC2",
        ),
        ({"endpoint": "ec2.example.test"}, "endpoint must be a URL like"),
        ({"endpoint": "ftp://ec2.example.test"}, "endpoint must be a URL like"),
        ({"endpoint": "https://a:b@ec2.example.test"}, "endpoint must be a URL like .*, without user and password"),
        ({"endpoint": "https://[::1"}, "endpoint must be a URL like"),
        ({"region": "eu central/1"}, "region must be the name of an AWS region"),
    ],
)
def test_invalid_settings_are_refused(settings: dict[str, str], changes: dict[str, str], text: str) -> None:
    changed = {key: value for key, value in (settings | changes).items() if value}
    with pytest.raises(DiscoveryError, match=text) as refused:
        provider("aws").parse(changed)
    assert SECRET not in str(refused.value)


def test_credentials_are_marked_as_secret() -> None:
    assert {key for key, secret in provider("aws").keys.items() if secret} == {
        "access_key_id",
        "secret_access_key",
        "session_token",
    }
