# SPDX-License-Identifier: Apache-2.0
"""The table of settings that all products store alike, but with which holdfast is stricter or laxer than the others.

docs/compatibility.md shows the same table. To add a row, define it, list it in `TABLE`, pass it to `check` where the
setting is converted, and run `make tables`.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from enum import Enum

from holdfast.convert.move import Move
from holdfast.convert.products import OPENBAO, VAULT, Product
from holdfast.framework.records import Record


class Outcome(Enum):
    """The way in which a conversion treats an object that has the setting. The values are the manual's words."""

    NONE = "no change"
    NOTE = "note"
    CONSENT = "needs consent"
    DROP = "does not move"
    REFUSE = "refused"


@dataclass(frozen=True, slots=True)
class Store:
    """A setting that keeps the behaviour in the target. If `copied`, `value` names the field that has the value."""

    field: str
    value: str | bool
    copied: bool = False


@dataclass(frozen=True, slots=True)
class Difference:
    """One row of the table. Its texts are in Markdown.

    - `name`: the name with which the operator accepts it. It has no colon and no slash.
    - `holdfast`, `others`: the behaviour of holdfast and of `products`. A product that is not listed is like holdfast.
    - `inward`, `outward`: the outcome of a move from one of `products`, and of a move to one of them.
    """

    name: str
    setting: str
    holdfast: str
    others: str
    inward: Outcome | Store = Outcome.CONSENT
    outward: Outcome | Store = Outcome.CONSENT
    products: tuple[Product, ...] = (OPENBAO, VAULT)

    def outcome(self, move: Move) -> Outcome | Store:
        """Return the outcome in a conversion."""
        if (move.source in self.products) == (move.target in self.products):
            return Outcome.NONE
        return self.outward if move.target in self.products else self.inward

    def behaviour(self, product: Product) -> str:
        """Return the product's name and its behaviour, as plain text that can follow the word "in"."""
        description = self.others if product in self.products else self.holdfast
        return f"{product.title}, {description}".replace("`", "")


JWT_ISSUER = Difference(
    "jwt-issuer",
    "a JWT mount with `oidc_discovery_url` and no `bound_issuer`",
    "a JWT must have the discovered issuer, because providers can share keys between their tenants",
    "a JWT may have any issuer",
    outward=Store("bound_issuer", "oidc_discovery_url", copied=True),
)
DISCOVERY_URL = Difference(
    "discovery-url",
    "a mount with `oidc_discovery_url`",
    "the URL may differ from the provider's issuer by a final slash",
    "logins fail unless the URL is exactly the provider's issuer",
    Outcome.NONE,
    Outcome.NOTE,
)
PROVIDER_PROXY = Difference(
    "provider-proxy",
    "a mount with `oidc_discovery_url` or `jwks_url`",
    "the servers must reach the provider without a proxy or a redirect",
    "the servers use `HTTPS_PROXY` and follow redirects",
    Outcome.NOTE,
    Outcome.NONE,
)
CLIENT_SECRET = Difference(
    "oidc-client-secret",
    "a mount with `oidc_client_id` and no `oidc_client_secret`",
    "browser logins work",
    "browser logins fail until the secret is set",
    Outcome.NONE,
)
NUMERIC_CLAIMS = Difference(
    "numeric-claims",
    "a JWT or OIDC role with a number in `bound_claims`",
    "the claim must be that number, or a list that contains it",
    "the claim's fraction is ignored, and a list of numbers never matches",
)
KUBERNETES_ISSUER = Difference(
    "kubernetes-issuer",
    "a Kubernetes mount with `disable_iss_validation=false` and no `issuer`",
    "a token must have the issuer `kubernetes/serviceaccount`",
    "a token may have any issuer",
    Store("disable_iss_validation", value=True),
    Store("issuer", "kubernetes/serviceaccount"),
)
KUBERNETES_CA = Difference(
    "kubernetes-ca",
    "a Kubernetes mount without `kubernetes_ca_cert`",
    "the system's CAs must have signed the API's certificate",
    "the server uses the CA of its pod, and logins fail outside a pod",
)
KUBERNETES_REVIEWER = Difference(
    "kubernetes-reviewer",
    "a Kubernetes mount without `token_reviewer_jwt` and `disable_local_ca_jwt`",
    "each client's own token must be allowed to review tokens",
    "a server in a pod reviews tokens with the token of that pod",
    outward=Outcome.NONE,
)
APPROLE_ADDRESS = Difference(
    "approle-bind-ip",
    "an AppRole role with `token_strictly_bind_ip`",
    "a token works only from the address of its login",
    "`token_strictly_bind_ip` has no effect",
    Store("token_strictly_bind_ip", value=False),
    Outcome.DROP,
)
LOGIN_ADDRESS = Difference(
    "bind-ip",
    "a user, or a JWT, OIDC or Kubernetes role, with `token_strictly_bind_ip`",
    APPROLE_ADDRESS.holdfast,
    APPROLE_ADDRESS.others,
    Outcome.NONE,  # Vault cannot store it. A snapshot that has it is from OpenBao 2.0, which has Vault's layout.
    Outcome.DROP,
    (VAULT,),
)
SECRET_ID_NETWORKS = Difference(
    "secret-id-networks",
    "a secret ID whose networks are not within those of its role",
    "it works from the addresses that both allow",
    "a secret ID is rejected if its networks are not within those of its role",
    Outcome.DROP,
)
ALIAS_METADATA = Difference(
    "alias-metadata",
    "a user or role with `alias_metadata` that a policy's template uses",
    "a login does not set that metadata, so the rule may not apply",
    "a login sets that metadata in its alias",
    products=(VAULT,),
)
BATCH_TOKENS = Difference(
    "batch-tokens",
    "a mount, user or role with the `token_type` `batch` or `default-batch`",
    "it issues service tokens, and existing batch tokens stop working",
    "it issues batch tokens",
    outward=Outcome.NONE,
)
NO_DEFAULT_POLICY = Difference(
    "no-default-policy",
    "a token role with `token_no_default_policy` that lists no policies",
    "its tokens lack the policy `default`",
    "`token_no_default_policy` has no effect in a role that lists no policies",
    Store("token_no_default_policy", value=False),
    Outcome.DROP,
)
ROOT_ROLE_NETWORKS = Difference(
    "root-role-networks",
    "a token role with `token_bound_cidrs` that can issue root tokens without a TTL",
    "those tokens work only from these networks",
    "those tokens work from any address",
)
TOKEN_NETWORKS = Difference(
    "token-networks",
    "a token with `bound_cidrs` and no TTL",
    "it works only from these networks",
    "the `bound_cidrs` of a token that does not expire have no effect",
    outward=Outcome.DROP,
)
TOKEN_RENEWAL = Difference(
    "token-renewal",
    "a renewable token of a token role, with its own `period` or `explicit_max_ttl`",
    "a renewal applies the lesser of the token's and the role's value",
    "the renewal of a role's token ignores the token's own `period` and `explicit_max_ttl`",
    outward=Outcome.DROP,
)
STRICT_MATCHING = Difference(
    "strict-matching",
    "a policy that denies a path, or limits a parameter, below `sys/` or `auth/`",
    "the rule applies to every spelling of the path or parameter",
    "a client may avoid the rule with another spelling, such as capitals",
)
RESPELLED_PATH = Difference(
    "respelled-path",
    "a policy whose path holdfast normalises, if the move would grant more with it",
    "the rule applies to the normalised path",
    "the rule applies only to the path as it is written",
    Outcome.REFUSE,
    Outcome.REFUSE,
)
PARAMETER_VALUES = Difference(
    "parameter-values",
    "a policy with values in `allowed_parameters` or `denied_parameters`",
    'a value is compared as the endpoint reads it, so `"1h"` matches `3600`, and a list item by item',
    "a value is compared as it was sent",
)
DENIED_WILDCARDS = Difference(
    "denied-wildcards",
    "a policy with a `*` alone or inside a value of `denied_parameters`",
    "that `*` is a wildcard, so more values are denied",
    "a `*` alone or inside a value of `denied_parameters` is no wildcard",
    outward=Outcome.REFUSE,
)
PAGINATION = Difference(
    "pagination-limit",
    "a policy with `pagination_limit` for `scan` or for a KV version 1 mount",
    "the list is cut off at the limit",
    "the whole list is returned",
    products=(OPENBAO,),
)
TEMPLATE_VALUES = Difference(
    "template-values",
    "a policy with a template whose value is empty or has `/`, `*` or `+`",
    "such a rule grants nothing, except for a `/` with `allow_slashes_in_identity_templates`",
    "such a rule [may apply](migrate.md#templated-policies)",
)
METADATA_CAS = Difference(
    "metadata-cas",
    "a KV mount in which `metadata_cas_required` is set",
    "a write of metadata must name the current version",
    "`metadata_cas_required` has no effect",
    Outcome.NONE,
    products=(VAULT,),
)
CRL_RENEWAL = Difference(
    "crl-renewal",
    "a PKI mount with a CRL",
    "the CRL has each revocation at once, and never expires",
    "the CRL can expire without `auto_rebuild`, and gets revocations late with it, unless a job reads `crl/rotate`",
    Outcome.NONE,
)
AUTO_TIDY = Difference(
    "auto-tidy",
    "a PKI mount without `config/auto-tidy`",
    "expired certificates are removed, because all data is in memory",
    "expired certificates are kept",
    Store("enabled", value=False),
    Store("enabled", value=True),
)
NOT_BEFORE = Difference(
    "not-before",
    "a PKI role without `not_before_bound`",
    "a request may set any `not_before`",
    "a request cannot set `not_before`",
    Store("not_before_bound", "forbid"),
    Outcome.NONE,
    (VAULT,),
)
ROLE_TEMPLATES = Difference(
    "role-templates",
    "a PKI or SSH role with identity templates",
    "a value with `*` (PKI) or a comma (SSH) is refused, unless the role allows it",
    "such a value may allow further names",
    products=(VAULT,),
)
TABLE = (
    JWT_ISSUER,
    DISCOVERY_URL,
    PROVIDER_PROXY,
    CLIENT_SECRET,
    NUMERIC_CLAIMS,
    KUBERNETES_ISSUER,
    KUBERNETES_CA,
    KUBERNETES_REVIEWER,
    APPROLE_ADDRESS,
    LOGIN_ADDRESS,
    SECRET_ID_NETWORKS,
    ALIAS_METADATA,
    BATCH_TOKENS,
    NO_DEFAULT_POLICY,
    ROOT_ROLE_NETWORKS,
    TOKEN_NETWORKS,
    TOKEN_RENEWAL,
    STRICT_MATCHING,
    RESPELLED_PATH,
    PARAMETER_VALUES,
    DENIED_WILDCARDS,
    PAGINATION,
    TEMPLATE_VALUES,
    METADATA_CAS,
    CRL_RENEWAL,
    AUTO_TIDY,
    NOT_BEFORE,
    ROLE_TEMPLATES,
)


def check(move: Move, path: str, applies: Mapping[Difference, object], record: Record | None = None) -> str:
    """Treat the object at an API path as the rows say whose value in `applies` is true.

    Call this only if it would move.

    Return why the object cannot move, or "". In the second case, `record` gets the settings that keep its behaviour.
    """
    outcomes = {row: row.outcome(move) for row, value in applies.items() if value}
    for row, outcome in outcomes.items():
        if outcome in (Outcome.DROP, Outcome.REFUSE):
            other_product = move.source if move.inward else move.target
            return f"in {row.behaviour(other_product)}"
    for row, outcome in outcomes.items():
        if outcome is not Outcome.NONE:
            move.affected.setdefault(row.name, set()).add(path)
        if isinstance(outcome, Store):
            assert record is not None
            record[outcome.field] = record[str(outcome.value)] if outcome.copied else outcome.value
            move.report.changed_settings.append((path, outcome.field))
    return ""


def report(move: Move) -> None:
    """Add each row that applies to the report, with all its objects."""
    for row in TABLE:
        if row.name not in move.affected:
            continue
        outcome = row.outcome(move)
        paths = ", ".join(sorted(move.affected[row.name]))
        text = f"For {row.setting}: in {row.behaviour(move.source)}. In {row.behaviour(move.target)}.".replace("`", "")
        if outcome is Outcome.CONSENT:
            move.report.left_behind[row.name] = f"{text} This applies to {paths}."
        elif isinstance(outcome, Store):
            move.report.notes.append(
                f"{text} To keep the behaviour, the conversion sets {outcome.field} in {paths}. Set it also in any "
                "configuration that you apply later."
            )
        else:
            move.report.notes.append(f"{text} This applies to {paths}.")
