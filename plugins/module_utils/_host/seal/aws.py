# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""AWS credentials and request signatures (Signature Version 4), with only the standard library, as on every host."""

from __future__ import annotations

import configparser
import contextlib
import hashlib
import hmac
import http
import json
import os
import time
import typing as t
from urllib.parse import urlsplit

from ..._base.errors import NotPossible
from ..._base.products import KINDS
from ..._http.host_client import CONNECTION_ERRORS, send
from ..facts import text_of

METADATA = "http://169.254.169.254"
METADATA_TIMEOUT_S = 2
# The files that identify an EC2 instance, with the beginning of their content.
EC2_SIGNS = {"/sys/devices/virtual/dmi/id/sys_vendor": "Amazon EC2", "/sys/hypervisor/uuid": "ec2"}
ROLE_VARIABLES = ("AWS_ROLE_", "AWS_WEB_IDENTITY_", "AWS_CONTAINER_", "AWS_CONFIG_FILE")  # the beginnings of names


class Credentials(t.NamedTuple):
    """An access key, with its session token if it is temporary."""

    access_key: str
    secret_key: str
    session_token: str = ""


def credentials(settings: t.Mapping[str, str], environment: t.Mapping[str, str]) -> Credentials:
    """Return the credentials in a seal's settings, its environment, its credentials file or the instance's role.

    Raise NotPossible.
    """
    profiles = configparser.ConfigParser(interpolation=None)
    with contextlib.suppress(configparser.Error):
        file = settings.get("shared_creds_filename") or environment.get("AWS_SHARED_CREDENTIALS_FILE", "")
        profiles.read_string(text_of(file))
    profile = settings.get("shared_creds_profile") or environment.get("AWS_PROFILE") or "default"
    key_names = ("aws_access_key_id", "aws_secret_access_key", "aws_session_token")
    for candidate in (
        Credentials(*(settings.get(name, "") for name in Credentials._fields)),
        Credentials(*(environment.get(name.upper(), "") for name in key_names)),
        Credentials(*(profiles.get(profile, name, fallback="") for name in key_names)),
    ):
        if candidate.access_key and candidate.secret_key:
            return candidate
    roles = "iam/security-credentials/"
    with contextlib.suppress(ValueError, KeyError, IndexError):
        role_name = metadata(roles, environment).split()[0]
        role = json.loads(metadata(roles + role_name, environment))
        return Credentials(role["AccessKeyId"], role["SecretAccessKey"], role["Token"])
    raise NotPossible(
        "there are no AWS credentials in the seal's settings, in the server's environment, or in a role of the instance"
    )


def has_other_source(settings: t.Mapping[str, str], environment: t.Mapping[str, str], keys: Credentials) -> bool:
    """Return whether the server may use other credentials than `keys`, from a source that is not supported here."""
    if settings.get("role_arn") or any(name.startswith(ROLE_VARIABLES) for name in environment):
        return True
    # A file in the home of the server's account takes precedence over the temporary keys of the instance's role.
    homes = [environment.get("HOME", "~"), *(f"~{product.word}" for product in KINDS.values())]
    return bool(keys.session_token) and any(os.path.isdir(os.path.expanduser(f"{home}/.aws")) for home in homes)


def metadata(path: str, environment: t.Mapping[str, str]) -> str:
    """Return a value of the instance's metadata, or "".

    Outside EC2, only an endpoint that the server's environment names is asked.
    """
    on_ec2 = any(text_of(file).startswith(begin) for file, begin in EC2_SIGNS.items())
    endpoint = environment.get("AWS_EC2_METADATA_SERVICE_ENDPOINT", "")
    if not endpoint and on_ec2:
        endpoint = METADATA
    if not endpoint or environment.get("AWS_EC2_METADATA_DISABLED", "").lower() == "true":
        return ""

    def ask(method: str, target: str, headers: dict[str, str]) -> str:
        response = send(f"http://{urlsplit(endpoint).netloc}", method, f"/latest/{target}", headers, METADATA_TIMEOUT_S)
        return response.content.decode() if response.status == http.HTTPStatus.OK else ""

    with contextlib.suppress(ValueError, *CONNECTION_ERRORS):
        token = ask("PUT", "api/token", {"X-aws-ec2-metadata-token-ttl-seconds": "60"})
        return ask("GET", f"meta-data/{path}", {"X-aws-ec2-metadata-token": token})
    return ""


def signed(
    headers: t.Mapping[str, str], path: str, body: bytes, region: str, keys: Credentials, now: float
) -> dict[str, str]:
    """Return the headers of a POST request to KMS, with its signature.

    `headers` has names in lower case, and includes `host`.
    """
    moment = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(now))
    all_headers = {**headers, "x-amz-date": moment}
    if keys.session_token:
        all_headers["x-amz-security-token"] = keys.session_token
    names = sorted(all_headers)
    signed_names = ";".join(names)
    header_lines = [f"{name}:{all_headers[name]}" for name in names]
    body_hash = hashlib.sha256(body).hexdigest()
    canonical_request = "\n".join(["POST", path, "", *header_lines, "", signed_names, body_hash])
    request_hash = hashlib.sha256(canonical_request.encode()).hexdigest()

    scope_parts = (moment[:8], region, "kms", "aws4_request")
    scope = "/".join(scope_parts)
    string_to_sign = f"AWS4-HMAC-SHA256\n{moment}\n{scope}\n{request_hash}"
    digest = f"AWS4{keys.secret_key}".encode()
    for part in (*scope_parts, string_to_sign):
        digest = hmac.digest(digest, part.encode(), "sha256")
    fields = f"Credential={keys.access_key}/{scope}, SignedHeaders={signed_names}, Signature={digest.hex()}"
    return {**all_headers, "authorization": f"AWS4-HMAC-SHA256 {fields}"}
