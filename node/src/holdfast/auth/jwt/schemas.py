# SPDX-License-Identifier: Apache-2.0
"""The settings and roles of the JWT and OIDC auth method. This module does no I/O."""

from __future__ import annotations

from holdfast.auth.signatures import ALGORITHMS
from holdfast.framework.records import Record
from holdfast.framework.schema import Field, Schema
from holdfast.logical.numbers import Number
from holdfast.logical.path_spec import MAX_PEM_CHARS, Parameter
from holdfast.logical.response import ApiError
from holdfast.remote.service import is_url

_OPENBAO = "the same playbooks can deploy OpenBao, which has it"
_LEEWAY = "0 means {} seconds, and -1 none."
KEY_SOURCES = ("jwt_validation_pubkeys", "jwks_url", "oidc_discovery_url")
CONFIG = Schema(
    Field(Parameter("oidc_discovery_url", help="The provider's issuer URL, without /.well-known/.")),
    Field(Parameter("oidc_discovery_ca_pem", help="The CAs for that URL.", longest=MAX_PEM_CHARS)),
    Field(Parameter("oidc_client_id", help="The client ID for browser logins.")),
    Field(Parameter("oidc_client_secret", help="The client secret. It is never shown."), secret=True),
    Field(Parameter("jwks_url", help="The URL of a JSON Web Key Set.")),
    Field(Parameter("jwks_ca_pem", help="The CAs for that URL.", longest=MAX_PEM_CHARS)),
    Field(Parameter("jwt_validation_pubkeys", "[]string", "Public keys in PEM.", longest=MAX_PEM_CHARS)),
    Field(Parameter("jwt_supported_algs", "[]string", "The accepted algorithms. OIDC roles default to RS256.")),
    Field(Parameter("bound_issuer", help="The iss claim that the tokens of JWT roles must have.")),
    Field(Parameter("default_role", help="The role for a login that names none.")),
    Field(Parameter("oidc_response_mode", help="query or form_post. It has no effect on the code flow.")),
    Field(Parameter("oidc_response_types", "[]string", "Only code is supported.")),
    Field(Parameter("namespace_in_state", "bool", "Stored, but has no effect."), default=True),
    Field(Parameter("provider_config", "map", "Not supported."), unsupported=_OPENBAO),
    Field(Parameter("override_allowed_server_names", "[]string", "Not supported."), unsupported=_OPENBAO),
    Field(Parameter("jwks_pairs", "[]string", "Not supported."), unsupported="use one mount for each", secret=True),
    Field(Parameter("skip_jwks_validation", "bool", "Do not contact the provider now."), secret=True),
)
ROLE = Schema(
    Field(Parameter("role_type", help="oidc for browser logins, or jwt."), choices=("oidc", "jwt")),
    Field(Parameter("user_claim", help="The claim that identifies the client.")),
    Field(Parameter("user_claim_json_pointer", "bool", "Whether user_claim is a JSON pointer.")),
    Field(Parameter("groups_claim", help="The claim with the client's groups; a JSON pointer if it starts with /.")),
    Field(Parameter("claim_mappings", "map", "The metadata name for each claim that is copied.")),
    Field(Parameter("bound_audiences", "[]string", "The aud claim must have one of these.")),
    Field(Parameter("bound_subject", help="The sub claim that tokens must have.")),
    Field(Parameter("bound_claims", "map", "The value, or one of the values, that each claim must have.")),
    Field(Parameter("bound_claims_type", help="string, or glob for patterns with *."), choices=("string", "glob")),
    Field(Parameter("allowed_redirect_uris", "[]string", "The addresses to which the provider may send a browser.")),
    Field(Parameter("oidc_scopes", "[]string", "Scopes to request besides openid.")),
    Field(Parameter("max_age", "duration", "How long ago the user may have signed in at the provider.")),
    Field(Parameter("clock_skew_leeway", "duration", "Tolerance for all times. " + _LEEWAY.format(60))),
    Field(Parameter("expiration_leeway", "duration", "Lifetime of a token without exp. " + _LEEWAY.format(150))),
    Field(Parameter("not_before_leeway", "duration", "The same for one without nbf and iat. " + _LEEWAY.format(150))),
    Field(Parameter("callback_mode", help="Only client is supported."), choices=("client",)),
    Field(Parameter("oidc_disable_confirmation", "bool", "Stored, but has no effect.")),
    Field(Parameter("verbose_oidc_logging", "bool", "Stored, but tokens are never logged.")),
    Field(Parameter("oauth2_metadata", "[]string", "Not supported."), unsupported=_OPENBAO),
    Field(Parameter("token_policies_template_claims", "bool", "Not supported."), unsupported=_OPENBAO),
)


def config_problem(config: Record) -> str:
    """Return why the settings cannot be used, or ""."""
    urls = [name for name in KEY_SOURCES[1:] if config.get(name) and not is_url(config[name])]
    cases = (
        (
            sum(bool(config.get(name)) for name in KEY_SOURCES) != 1,
            "exactly one of 'jwt_validation_pubkeys', 'jwks_url' or 'oidc_discovery_url' must be set",
        ),
        (urls, f"'{''.join(urls)}' must be a URL such as https://login.example"),
        (
            config.get("oidc_client_secret") and not config.get("oidc_client_id"),
            "'oidc_client_secret' needs 'oidc_client_id'",
        ),
        (
            config.get("oidc_client_id") and not config.get("oidc_discovery_url"),
            "'oidc_discovery_url' must be set for OIDC",
        ),
        (
            set(config.get("jwt_supported_algs") or ()) - set(ALGORITHMS),
            f"invalid jwt_supported_algs: choose from {', '.join(ALGORITHMS)}",
        ),
        (
            config.get("oidc_response_mode") not in (None, "", "query", "form_post"),
            "invalid oidc_response_mode: it must be query or form_post",
        ),
        (
            set(config.get("oidc_response_types") or ()) - {"code"},
            "only the code flow is supported: leave oidc_response_types out",
        ),
    )
    return CONFIG.problem(config) or next((message for applies, message in cases if applies), "")


def check_role(role: Record) -> None:
    """Raise ApiError 400 if a role is incomplete, or would admit every token of its issuer."""
    bound, targets = role["bound_claims"] or {}, list((role["claim_mappings"] or {}).values())
    values = [one for value in bound.values() for one in (value if isinstance(value, list) else [value])]
    kinds = str if role["bound_claims_type"] == "glob" else str | bool | int | float | Number
    binds = role["bound_audiences"] or role["bound_subject"] or bound
    binds = binds or role.get("token_bound_cidrs") or role.get("bound_cidrs")
    cases = (
        (not role["user_claim"], "a user claim must be defined on the role"),
        (
            role["role_type"] == "oidc" and not role["allowed_redirect_uris"],
            "'allowed_redirect_uris' must be set if 'role_type' is 'oidc' or unspecified.",
        ),
        (
            role["role_type"] == "jwt" and not binds,
            "must have at least one bound constraint when creating/updating a role",
        ),
        (
            not all(isinstance(value, kinds) for value in values),
            "each of bound_claims must be a string or a list of strings; without globs, numbers and booleans work too",
        ),
        (not all(isinstance(name, str) and name for name in targets), "claim_mappings must map claims to names"),
        ("role" in targets, 'metadata key "role" is reserved and may not be a mapping destination'),
        (len(set(map(str, targets))) < len(targets), "multiple keys are mapped to one metadata key in claim_mappings"),
        (role["max_age"] < 0, "max_age must not be negative"),
    )
    for applies, message in cases:
        if applies:
            raise ApiError(400, message)
