# SPDX-License-Identifier: Apache-2.0
"""The aws provider, which finds running EC2 instances by a tag (reference/auto-join.md: aws)."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any, ClassVar
from urllib.parse import urlsplit

import boto3.session
import botocore.session
from botocore.config import Config
from botocore.exceptions import (
    BotoCoreError,
    ClientError,
    ConnectionError,
    HTTPClientError,
    NoCredentialsError,
    PartialCredentialsError,
)
from botocore.parsers import ResponseParserError
from botocore.utils import IMDSRegionProvider

from holdfast.discovery.threads import Check, in_thread
from holdfast.discovery.types import DiscoveryError, Finder, Provider

PAGE_SIZE = 500  # instances in one response

_TYPES = ("private_v4", "public_v4", "public_v6")
_CREDENTIALS = frozenset(
    {
        "AuthFailure",
        "ExpiredToken",
        "IncompleteSignature",
        "InvalidClientTokenId",
        "RequestExpired",
        "SignatureDoesNotMatch",
        "UnrecognizedClientException",
    }
)


@dataclass(frozen=True, slots=True)
class Instances:
    """A search for running instances whose tag `tag_key` is `tag_value`. boto3's defaults apply to empty settings."""

    tag_key: str
    tag_value: str
    addr_type: str
    region: str
    endpoint: str
    access_key_id: str = field(repr=False)
    secret_access_key: str = field(repr=False)
    session_token: str = field(repr=False)

    async def addresses(self) -> list[str]:
        """Return the instances' addresses of the configured type, in the order that AWS lists them.

        Raise DiscoveryError on failure.
        """
        return await in_thread(self._ask, "AWS")

    def _ask(self, check: Check) -> list[str]:
        # botocore's error messages may quote the request, so they are never shown.
        region = self.region
        try:
            core = botocore.session.get_session()
            session = boto3.session.Session(
                botocore_session=core,
                aws_access_key_id=self.access_key_id or None,
                aws_secret_access_key=self.secret_access_key or None,
                aws_session_token=self.session_token or None,
            )
            region = (
                region
                or os.environ.get("AWS_REGION")
                or session.region_name
                or IMDSRegionProvider(core).provide()
                or ""
            )
            if not region:
                raise DiscoveryError(
                    "the AWS region cannot be determined: set region, for instance region=eu-central-1"
                )
            check()
            client = session.client(
                "ec2",
                region_name=region,
                endpoint_url=self.endpoint or None,
                config=Config(connect_timeout=3, read_timeout=6, retries={"total_max_attempts": 1}),
            )
            found: dict[str, None] = {}
            for page in client.get_paginator("describe_instances").paginate(
                Filters=[
                    {"Name": f"tag:{self.tag_key}", "Values": [self.tag_value]},
                    {"Name": "instance-state-name", "Values": ["running"]},
                ],
                PaginationConfig={"PageSize": PAGE_SIZE},
            ):
                check()
                found |= dict.fromkeys(self._of_page(page))
            return list(found)
        except ClientError as error:
            raise DiscoveryError(_error_message(str(error.response.get("Error", {}).get("Code", "")))) from None
        except (NoCredentialsError, PartialCredentialsError):
            raise DiscoveryError(
                "there are no AWS credentials here: give the instance a role, or give access_key_id and "
                "secret_access_key"
            ) from None
        except (ConnectionError, HTTPClientError) as error:
            where = self.endpoint or f"EC2 in the region {region}"
            raise DiscoveryError(
                f"{where} does not respond ({type(error).__name__}): check region, endpoint and the network"
            ) from None
        except ResponseParserError:
            raise DiscoveryError(
                f"{self.endpoint or 'EC2'} does not respond like the EC2 API: check endpoint"
            ) from None
        except (BotoCoreError, ValueError) as error:
            raise DiscoveryError(
                f"the request to AWS failed ({type(error).__name__}): check the settings of the AWS provider"
            ) from None

    def _of_page(self, page: Mapping[str, Any]) -> Iterator[str]:
        for reservation in page.get("Reservations", []):
            for instance in reservation.get("Instances", []):
                yield from self._of_instance(instance)

    def _of_instance(self, instance: Mapping[str, Any]) -> Iterator[str]:
        if self.addr_type == "public_v6":
            for interface in instance.get("NetworkInterfaces", []):
                for address in interface.get("Ipv6Addresses", []):
                    yield address["Ipv6Address"]
            return
        address = instance.get("PublicIpAddress" if self.addr_type == "public_v4" else "PrivateIpAddress")
        if address:
            yield address


def _error_message(code: str) -> str:
    if code in ("UnauthorizedOperation", "AccessDenied"):
        return f"AWS refuses DescribeInstances ({code}): allow the account ec2:DescribeInstances"
    if code in _CREDENTIALS:
        return (
            f"AWS does not accept the credentials ({code}): check access_key_id, secret_access_key, session_token and "
            "the clock"
        )
    shown = code if re.fullmatch(r"[A-Za-z.]{1,64}", code) else "an error"
    return f"AWS responded with {shown} to DescribeInstances: check region, endpoint and tag_key"


class Aws:
    """The provider for `provider=aws region=eu-central-1 tag_key=cluster tag_value=secrets`."""

    # A hostile endpoint could block a thread and fill the memory, and join requests are unauthenticated.
    guarded: ClassVar[tuple[str, ...]] = ("endpoint",)
    keys: ClassVar[Mapping[str, bool]] = {
        "region": False,
        "tag_key": False,
        "tag_value": False,
        "addr_type": False,
        "access_key_id": True,
        "secret_access_key": True,
        "session_token": True,
        "service": False,
        "endpoint": False,
    }

    def parse(self, settings: Mapping[str, str]) -> Finder:
        """Return the search for EC2 instances that these `auto_join` settings describe.

        Raise DiscoveryError if a key is missing or a value is unsupported.
        """
        get = {key: settings.get(key, "") for key in self.keys}
        if get["service"] == "ecs":
            raise DiscoveryError(
                "service=ecs is not supported: leave service out to find EC2 instances, or use the provider srv"
            )
        if get["service"] not in ("", "ec2"):
            raise DiscoveryError("for the provider aws, service must be ec2, or be left out")
        missing = [key for key in ("tag_key", "tag_value") if not get[key]]
        if missing:
            raise DiscoveryError(f"the provider aws needs {' and '.join(missing)}")
        addr_type = get["addr_type"] or "private_v4"
        if addr_type not in _TYPES:
            raise DiscoveryError(f"addr_type must be one of {', '.join(_TYPES)}")
        if bool(get["access_key_id"]) != bool(get["secret_access_key"]):
            raise DiscoveryError("access_key_id and secret_access_key must be given together")
        if get["session_token"] and not get["access_key_id"]:
            raise DiscoveryError(
                "session_token works only together with access_key_id and secret_access_key: give them too"
            )
        if get["endpoint"] and not get["access_key_id"]:
            # Join requests are unauthenticated, so they must not send the host's own credentials to an address of their
            # choice.
            raise DiscoveryError(
                "endpoint needs access_key_id and secret_access_key beside it: "
                "to use the host's own credentials, set AWS_ENDPOINT_URL_EC2 in its environment instead"
            )
        if get["endpoint"] and not _is_url(get["endpoint"]):
            raise DiscoveryError(
                "endpoint must be a URL like https://ec2.eu-central-1.amazonaws.com, without user and password"
            )
        if get["region"] and not re.fullmatch(r"[a-z0-9-]{1,63}", get["region"]):
            raise DiscoveryError("region must be the name of an AWS region, for instance eu-central-1")
        return Instances(
            get["tag_key"],
            get["tag_value"],
            addr_type,
            get["region"],
            get["endpoint"],
            get["access_key_id"],
            get["secret_access_key"],
            get["session_token"],
        )


def _is_url(text: str) -> bool:
    try:
        parts = urlsplit(text)
        return parts.scheme in ("http", "https") and bool(parts.hostname) and parts.username is None and parts.port != 0
    except ValueError:
        return False


PROVIDER: Provider = Aws()
