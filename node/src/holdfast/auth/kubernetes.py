# SPDX-License-Identifier: Apache-2.0
"""The Kubernetes auth method, in which a pod logs in with its service account token (docs/use/single-sign-on.md).

Every login asks the Kubernetes API, so a deleted account is refused in seconds. Files of a pod are never read.
"""

from __future__ import annotations

import asyncio
import json
import logging
import re
from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from holdfast.auth import signatures
from holdfast.auth.role_method import SETTINGS, RoleMethod, shared_routes
from holdfast.auth.signatures import ALGORITHMS, InvalidToken
from holdfast.auth.types import AuthRequest, LoginResponse
from holdfast.framework.records import Record
from holdfast.framework.routes import LOGIN_LIMITS, UPDATE, MountRoute, Routes
from holdfast.framework.schema import Field, Schema
from holdfast.logical import fields, globs
from holdfast.logical.path_spec import MAX_JWT_CHARS, MAX_PEM_CHARS, Parameter
from holdfast.logical.response import ApiError, Response
from holdfast.remote.client import RemoteError, TlsMaterial, TlsMaterialError
from holdfast.remote.service import Service, is_url
from holdfast.telemetry.rate_limit import RateLimitedLog
from holdfast.telemetry.redact import MASK

_LOG = RateLimitedLog(logging.getLogger("holdfast.auth"))
_MAX_REASON_CHARS = 300
_REVIEWS = "/apis/authentication.k8s.io/v1/tokenreviews"
_ACCOUNT = re.compile(r"system:serviceaccount:([^:]+):([^:]+)")
_BEARER_TOKEN = re.compile(r"[!-~]*")
_LEGACY = "kubernetes.io/serviceaccount/"  # The prefix of the claims in a token from a Secret.
_NAMES, _NAMESPACES = "bound_service_account_names", "bound_service_account_namespaces"
CONFIG = Schema(
    Field(Parameter("kubernetes_host", help="The URL of the Kubernetes API."), key="host"),
    Field(Parameter("kubernetes_ca_cert", help="The CAs for that URL.", longest=MAX_PEM_CHARS), key="ca_cert"),
    Field(Parameter("token_reviewer_jwt", help="A token that may review tokens; else the client's."), secret=True),
    Field(Parameter("pem_keys", "[]string", "Keys, one of which must have signed a token.", longest=MAX_PEM_CHARS)),
    Field(Parameter("issuer", help="The iss claim that tokens must have, unless disable_iss_validation is set.")),
    Field(Parameter("disable_iss_validation", "bool", "True by default."), default=True),
    Field(Parameter("disable_local_ca_jwt", "bool", "Demands kubernetes_ca_cert. The files of a pod are never used.")),
    Field(
        Parameter("use_annotations_as_alias_metadata", "bool", "Not supported."),
        unsupported="put the values into the custom_metadata of the entity's alias",
        secret=True,
    ),
)
ROLE = Schema(
    Field(Parameter(_NAMES, "[]string", "The service accounts that may log in, as patterns with *.")),
    Field(Parameter(_NAMESPACES, "[]string", "Their namespaces, as patterns with *.")),
    Field(Parameter("audience", help="The audience that a token must be valid for."), sparse=True),
    Field(
        Parameter("alias_name_source", help="serviceaccount_uid, or serviceaccount_name for NAMESPACE/NAME."),
        choices=("serviceaccount_uid", "serviceaccount_name"),
    ),
    Field(
        Parameter("bound_service_account_namespace_selector", help="Not supported."),
        unsupported=f"list the namespaces in {_NAMESPACES}",
    ),
)


def _refused(text: str) -> ApiError:
    return ApiError(403, text, cause="invalid credentials")


def _base_url(config: Record) -> str:
    host = config["host"].rstrip("/")
    return str(host if "://" in host else f"https://{host}")


def _local_checks(token: str, config: Record) -> dict[str, Any]:
    """Return a token's claims, after the checks that need no request. Raises InvalidToken and ValueError."""
    claims = signatures.unverified(token)[1]
    if config["pem_keys"]:
        signatures.verified(token, signatures.from_pem(config["pem_keys"]), ALGORITHMS)
    if not config["disable_iss_validation"] and claims.get("iss") != (config["issuer"] or "kubernetes/serviceaccount"):
        raise InvalidToken("invalid issuer (iss) claim")
    return claims


def _object(value: object) -> Mapping[str, Any]:
    return value if isinstance(value, dict) else {}


def _reviewed_account(review: Mapping[str, Any], claims: Mapping[str, Any]) -> tuple[str, str, str]:
    """Return the namespace, name and UID of the account that a review confirms for a token. Raises InvalidToken."""
    if review.get("error") or review.get("authenticated") is not True:
        raise InvalidToken(str(review.get("error") or "the token was not authenticated"))
    user = _object(review.get("user"))
    named, uid = _ACCOUNT.fullmatch(str(user.get("username"))), user.get("uid")
    if named is None or not uid or not isinstance(uid, str):
        raise InvalidToken("no service account was authenticated")
    projected = _object(claims.get("kubernetes.io"))
    account = _object(projected.get("serviceaccount"))
    claimed = (
        projected.get("namespace") or claims.get(_LEGACY + "namespace"),
        account.get("name") or claims.get(_LEGACY + "service-account.name"),
        account.get("uid") or claims.get(_LEGACY + "service-account.uid"),
    )
    found = named[1], named[2], uid
    if any(own and own != reviewed for own, reviewed in zip(claimed, found, strict=True)):
        raise InvalidToken("the review is of another service account than the token names")
    return found


class Kubernetes(RoleMethod):
    """The Kubernetes auth method."""

    kind = "kubernetes"
    case_sensitive_alias = True
    config_schema, role_schema = CONFIG, ROLE
    _known: tuple[str, Service] | None = None  # The client, with the CAs that it trusts.

    async def check_config(self, config: Record, data: Mapping[str, Any]) -> list[str]:
        """Check the settings without contacting Kubernetes. Raises ApiError 400."""
        if not is_url(_base_url(config)):
            raise ApiError(400, "no host provided; set kubernetes_host to a URL such as https://k8s.example:6443")
        if config["disable_local_ca_jwt"] and not config["ca_cert"]:  # As in OpenBao.
            raise ApiError(400, "kubernetes_ca_cert must be given when disable_local_ca_jwt is true")
        config["token_reviewer_jwt"] = config["token_reviewer_jwt"].strip()
        if not _BEARER_TOKEN.fullmatch(config["token_reviewer_jwt"]):
            raise ApiError(
                400, "token_reviewer_jwt cannot be sent in a header: it must be printable ASCII without spaces"
            )
        try:
            warnings = await asyncio.to_thread(signatures.pem_warnings, "pem_keys", config["pem_keys"] or ())
        except ValueError:
            raise ApiError(400, "pem_keys must have public keys or certificates in PEM") from None
        try:
            await asyncio.to_thread(TlsMaterial(ca=config["ca_cert"], prefix="kubernetes_").context)
        except TlsMaterialError as error:  # OpenBao stores such settings too.
            warnings.append(f"no login can succeed: {error}")
        return warnings

    def check_role(self, role: Record) -> list[str]:
        """Check a role, and warn if it accepts any audience. Raises ApiError 400."""
        for name in (_NAMES, _NAMESPACES):
            if not role[name]:
                raise ApiError(400, f'"{name}" can not be empty')
            if "*" in role[name] and len(role[name]) > 1:
                raise ApiError(400, 'can not mix "*" with values')
        anyone = "the role has no audience, so any service to which a pod shows its token can log in with it"
        return [] if role["audience"] else [anyone]

    def shown_config(self, config: Record) -> dict[str, Any]:
        """Return the settings, and whether there is a reviewer's token."""
        shown = super().shown_config(config)
        reviewer = bool(config.get("token_reviewer_jwt"))
        return shown | {"pem_keys": shown["pem_keys"] or [], "token_reviewer_jwt_set": reviewer}

    async def _review(self, config: Record, token: str, audiences: list[Any]) -> dict[str, Any]:
        """Return what Kubernetes says about a token. Raises ApiError."""
        if self._known is None or self._known[0] != config["ca_cert"]:
            self._known = config["ca_cert"], Service(config["ca_cert"], "kubernetes_ca_cert")
        spec = {"token": token, **({"audiences": audiences} if audiences else {})}
        body = json.dumps({"apiVersion": "authentication.k8s.io/v1", "kind": "TokenReview", "spec": spec}).encode()
        reviewer = config["token_reviewer_jwt"].strip() or token
        headers = {"Authorization": f"Bearer {reviewer}", "Content-Type": "application/json"}
        try:
            status, answer = await self._known[1].call(_base_url(config) + _REVIEWS, body, headers)
        except RemoteError as error:
            raise ApiError(503, f"Kubernetes cannot review the token: {error}", cause="provider failed") from None
        if status in (401, 403):
            who = "token_reviewer_jwt" if config["token_reviewer_jwt"] else "the token itself"
            raise _refused(f"permission denied: {who} must be valid and have the cluster role system:auth-delegator")
        if status not in (200, 201) or not isinstance(answer.get("status"), dict):
            raise ApiError(503, f"Kubernetes responded to the review with status {status}", cause="provider failed")
        return dict(answer["status"])

    async def _login(self, request: AuthRequest) -> Response:
        name, token = fields.string(request.data, "role").lower(), fields.string(request.data, "jwt").strip()
        if not (name and token):
            raise ApiError(400, f"missing {'jwt' if name else 'role'}", cause="missing credentials")
        role = await self.role(name)
        if role is None:
            raise ApiError(400, f'invalid role name "{name}"', cause="invalid credentials")
        SETTINGS.check_address(role, request.address)
        config, _ = await self.config()
        try:
            claims = await asyncio.to_thread(_local_checks, token, config)
        except (InvalidToken, ValueError) as error:
            raise _refused(f"permission denied: {error}") from None
        audience = role["audience"] or claims.get("aud") or []
        audiences = audience if isinstance(audience, list) else [audience]
        review = await self._review(config, token, audiences)
        try:
            namespace, account, uid = _reviewed_account(review, claims)
        except InvalidToken as error:
            reason = str(error).replace(token, MASK)
            _LOG.line("Kubernetes refused a token", {"role": name, "reason": reason[:_MAX_REASON_CHARS]})
            raise _refused("permission denied") from None
        confirmed = review.get("audiences")
        if audiences and not (isinstance(confirmed, list) and any(one in confirmed for one in audiences)):
            raise _refused("invalid audience (aud) claim")
        if await self.role(name) != role:  # Kubernetes may have taken seconds.
            raise ApiError(400, "the role has changed during the login; log in again", cause="role changed")
        for label, value, key in (("namespace", namespace, _NAMESPACES), ("service account name", account, _NAMES)):
            if not any(globs.matches(value, pattern.split("*")) for pattern in role[key] or ()):
                raise _refused(f"{label} not authorized")
        metadata = {
            "service_account_name": account,
            "service_account_namespace": namespace,
            "service_account_secret_name": str(claims.get(_LEGACY + "secret.name") or ""),
            "service_account_uid": uid,
        }
        alias = f"{namespace}/{account}" if role["alias_name_source"] == "serviceaccount_name" else uid
        who = SETTINGS.authentication(role, request.address, f"{namespace}-{account}", metadata | {"role": name}, alias)
        return LoginResponse(who=replace(who, alias_metadata=metadata))

    routes = Routes(
        *shared_routes(CONFIG, ROLE),
        MountRoute(
            "login",
            {UPDATE: _login},
            "Log in with a service account token.",
            parameters=(
                Parameter("role", help="The role."),
                Parameter("jwt", help="The token.", longest=MAX_JWT_CHARS),
            ),
            login=True,
            limits_advice=LOGIN_LIMITS,
        ),
    )
