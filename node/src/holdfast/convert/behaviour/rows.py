# SPDX-License-Identifier: Apache-2.0
"""The table of what all products store alike, but with which some products or versions behave differently.

docs/compatibility.md shows the same table. To add a row, define it, find its objects in the converter and in the
collection's contents/affected.py, prove it in tests/servers/test_behaviour.py, and run `make generate tables`.
"""

from __future__ import annotations

from holdfast.convert.behaviour.model import OPENBAO, VAULT, Difference, Outcome, Releases, Store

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
    "a user, or a certificate, JWT, OIDC or Kubernetes role, with `token_strictly_bind_ip`",
    APPROLE_ADDRESS.usual,
    APPROLE_ADDRESS.deviation,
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
    releases=(VAULT,),
)
BATCH_TOKENS = Difference(
    "batch-tokens",
    "a mount, user or role with the `token_type` `batch` or `default-batch`",
    "the setting applies, but batch tokens from OpenBao or Vault do not work",
    "the setting applies, but batch tokens from holdfast do not work",
    Outcome.NOTE,
    Outcome.NOTE,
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
NAME_CASE = Difference(
    STRICT_MATCHING.name,
    "a policy that restricts one policy, user or login role by its name",
    "the rule also applies to that name in capitals",
    "a client avoids the rule by writing that name in capitals",
    Outcome.NOTE,
    releases=(Releases("openbao", before="2.7"), Releases("vault", before="2.1.2")),
)
IDENTITY_CASE = Difference(
    STRICT_MATCHING.name,
    "a policy that restricts one entity or group by its name",
    NAME_CASE.usual,
    NAME_CASE.deviation,
    Outcome.NOTE,
)
COMBINED_NAME_CASE = Difference(
    STRICT_MATCHING.name,
    "a token with one policy for a policy, user or login role by its name, and one with a wider grant",
    NAME_CASE.usual,
    NAME_CASE.deviation,
    Outcome.NOTE,
    Outcome.NOTE,
    NAME_CASE.releases,
)
COMBINED_IDENTITY_CASE = Difference(
    STRICT_MATCHING.name,
    "a token with one policy for an entity or group by its name, and one with a wider grant",
    NAME_CASE.usual,
    NAME_CASE.deviation,
    Outcome.NOTE,
    Outcome.NOTE,
    IDENTITY_CASE.releases,
)
RULE_IN_CAPITALS = Difference(
    STRICT_MATCHING.name,
    "a policy whose path has the name of a policy, user or login role in capitals",
    "the rule applies to a request with that spelling",
    "the rule never applies, because the request's name is put in lower case",
    releases=(Releases("openbao", since="2.7"),),
)
LIST_RULES = Difference(
    "list-rules",
    "wildcard rules that disagree about listing a folder, if they are in one policy or one of them denies",
    "the folder is matched with its final slash, so `kv/a/*` decides about listing `kv/a/`",
    "the folder is first matched without its final slash, so `kv/*` or `kv/+` decides about listing `kv/a/`",
    releases=(Releases("openbao", before="2.6"), Releases("vault", before="2.0.3")),
)
COMBINED_LIST_RULES = Difference(
    LIST_RULES.name,
    "a token with two policies whose wildcard grants disagree about listing a folder",
    LIST_RULES.usual,
    LIST_RULES.deviation,
    Outcome.NOTE,
    Outcome.NOTE,
    LIST_RULES.releases,
)
LEASE_PATHS = Difference(
    "lease-paths",
    "a policy that grants `sys/renew` or `sys/revoke…`, and not their successors below `sys/leases/`",
    "old paths such as `sys/revoke-prefix` work",
    "only the paths below `sys/leases/` work",
    Outcome.NONE,
    releases=(Releases("openbao", since="2.5.4"),),
)
REPEATED_ATTRIBUTE = Difference(
    "repeated-attribute",
    "a policy with a block that sets an attribute twice",
    "the policy is valid",
    "the policy cannot be parsed",
    Outcome.NONE,
    Outcome.REFUSE,
    (Releases("vault", since="1.21"),),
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
    'a value is compared as the endpoint reads it, so `"1h"` matches `3600`',
    "a value is compared as it was sent",
)
PARAMETER_LISTS = Difference(
    PARAMETER_VALUES.name,
    "a policy that allows or denies values of a parameter that may be a list",
    "a list is compared item by item",
    "a list is compared as a whole, so one with a denied item passes, and one of allowed items is refused",
    releases=(OPENBAO, Releases("vault", before="1.21")),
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
    releases=(OPENBAO,),
)
TEMPLATE_VALUES = Difference(
    "template-values",
    "a policy with a template whose value is empty or has `/`, `*` or `+`",
    "such a rule grants nothing, except for a `/` with `allow_slashes_in_identity_templates`",
    "such a rule [may apply](operate/migrate.md#templated-policies)",
)
TEMPLATE_SLASHES = Difference(
    TEMPLATE_VALUES.name,
    "a policy with a template whose value has `/`",
    "the rule grants nothing without the policy's `allow_slashes_in_identity_templates`",
    "the rule applies",
    releases=(Releases("openbao", before="2.6"), VAULT),
)
TEMPLATE_WILDCARDS = Difference(
    TEMPLATE_VALUES.name,
    "a policy with a template whose value has `*` or `+`",
    "the rule grants nothing, except with OpenBao's `allow_wildcards_in_identity_templates`",
    "the rule applies",
    releases=(Releases("openbao", before="2.6"), Releases("vault", before="2.0.1")),
)
TEMPLATE_ERRORS = Difference(
    TEMPLATE_VALUES.name,
    "a policy with a template whose value has `/`, `*` or `+` without the setting that allows it",
    "the token's other rules apply",
    "every request of the token fails",
    releases=(Releases("openbao", since="2.7"),),
)
METADATA_CAS = Difference(
    "metadata-cas",
    "a KV mount in which `metadata_cas_required` is set",
    "a write of metadata must name the current version",
    "`metadata_cas_required` has no effect",
    Outcome.NONE,
    releases=(VAULT,),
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
    Store("not_before_bound", "forbid", lacking=(Releases("openbao", before="2.3"),)),
    Outcome.NONE,
    (Releases("openbao", before="2.1"), VAULT),
)
NOT_BEFORE_WITHOUT_ROLE = Difference(
    NOT_BEFORE.name,
    "a PKI mount",
    "`sign-verbatim` and `sign-intermediate` apply a request's `not_before`",
    "`sign-verbatim` and `sign-intermediate` ignore `not_before`",
    Outcome.NOTE,
    Outcome.NOTE,
)
ANY_KEY_TYPE = Difference(
    "any-key-type",
    "a PKI role with `key_type=any`",
    "`issue` generates a key of the type that the request names",
    "`issue` is refused, and only `sign` works",
    Outcome.NOTE,
    releases=(VAULT,),
)
CERTIFICATE_LEASES = Difference(
    "certificate-leases",
    "a PKI role with `generate_lease`",
    "a certificate has no lease, and stays valid when its token expires or is revoked",
    "a certificate has a lease, and is revoked with that lease or with its token",
)
PKI_TEMPLATES = Difference(
    "role-templates",
    "a PKI role with identity templates",
    "a value with `*` is refused, unless the role allows it",
    "a value with `*` may allow further names",
    releases=TEMPLATE_WILDCARDS.releases,
)
PKI_TEMPLATE_PLUS = Difference(
    PKI_TEMPLATES.name,
    PKI_TEMPLATES.setting,
    "a value may have a `+`",
    "a value with `+` is refused",
    Outcome.NOTE,
    releases=(Releases("vault", since="2.0.1"),),
)
SSH_TEMPLATES = Difference(
    PKI_TEMPLATES.name,
    "an SSH role with identity templates",
    "a value with a comma is refused, unless the role allows it",
    "a value with a comma allows further names",
    releases=TEMPLATE_SLASHES.releases,
)
RSA_PADDING = Difference(
    "rsa-padding",
    "an RSA key of a transit mount",
    "only OAEP ciphertexts can be decrypted, so rewrap any others before the move",
    "clients may encrypt with `padding_scheme=pkcs1v15`",
    outward=Outcome.NONE,
    releases=(Releases("vault", since="1.19"),),
)
CERT_LISTENER = Difference(
    "cert-listener",
    "a certificate auth method that has roles",
    "a login also needs a listener with `tls_cert_logins`, whose `tls_client_ca_file` trusts the certificate",
    "any certificate that a role trusts can log in",
)
CERT_RENEWAL = Difference(
    "cert-renewal",
    "a certificate auth method that has tokens, without `disable_binding`",
    "tokens from before the move cannot be renewed, so their clients must log in again",
    "a login does not store its certificate",
    outward=Outcome.NONE,
    releases=(Releases("openbao", before="2.5.3"), VAULT),
)
LATER_CERT_RENEWAL = Difference(
    CERT_RENEWAL.name,
    "a certificate auth method that has no tokens yet, without `disable_binding`",
    CERT_RENEWAL.usual,
    CERT_RENEWAL.deviation,
    Outcome.NOTE,
    Outcome.NONE,
    CERT_RENEWAL.releases,
)
CRL_DOWNLOAD = Difference(
    "crl-download",
    "a CRL for certificate logins that has a `url`",
    "a download must work without a proxy or a redirect from HTTPS to HTTP, within 15 seconds and 8 MiB, or else "
    "newly revoked certificates log in",
    "a download uses `HTTP_PROXY` and `HTTPS_PROXY`, follows any redirect, and may have any size",
    outward=Outcome.NONE,
)
CRL_URL = Difference(
    "crl-url",
    "a CRL for certificate logins whose `url` has a user name, a fragment or a space",
    "the CRL is never downloaded again, so newly revoked certificates log in until it gets another URL",
    "such a URL works",
    outward=Outcome.NONE,
)
MANY_STRINGS = Difference(
    "request-limits",
    "a secret or group with more than 1,000 names and strings",
    "it can be written again only with a higher `max_request_json_strings` in the listener",
    "a request may have that many",
    outward=Outcome.NONE,
    releases=(Releases("openbao", before="2.4.1"), VAULT),
)
MANY_ENTRIES = Difference(
    MANY_STRINGS.name,
    "a secret or group with more than 10,000 entries in a list or map, or more than 300 levels",
    "the listener has no `max_json_…` limits",
    "it can be written again only with higher `max_json_…` limits in the listener",
    Outcome.NONE,
    releases=(Releases("vault", since="1.20.3"),),
)
DEEP_VALUES = Difference(
    MANY_STRINGS.name,
    "a secret with more than 100 levels",
    "it cannot be written again",
    "a request may have more than 100 levels",
    outward=Outcome.NONE,
)
TABLE = tuple(row for row in list(globals().values()) if isinstance(row, Difference))
NAMES = frozenset(row.name for row in TABLE)
