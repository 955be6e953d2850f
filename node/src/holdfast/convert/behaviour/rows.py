# SPDX-License-Identifier: Apache-2.0
"""The table of what all products store alike, but with which some products or versions behave differently.

docs/compatibility.md shows the same table. To add a row, define it, find its objects in the converter and in the
collection's contents/affected.py, prove it in tests/servers/test_behaviour.py, and run `make generate tables`.
"""

from __future__ import annotations

from holdfast.convert.behaviour.model import OPENBAO, VAULT, Difference, Outcome, Releases, Store

# OpenBao made some changes in two series at once.
_BEFORE_2_6_5_AND_2_7_2 = (Releases("openbao", before="2.6.5"), Releases("openbao", "2.7.0", "2.7.2"))
_SINCE_2_6_5_AND_2_7_2 = (Releases("openbao", "2.6.5", "2.7.0"), Releases("openbao", since="2.7.2"))
_SINCE_2_7_4 = (Releases("openbao", since="2.7.4"),)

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
KUBERNETES_RENEWAL = Difference(
    "kubernetes-renewal",
    "a Kubernetes mount that has tokens",
    "a renewal does not check the service account, so a deleted account keeps its tokens",
    "a renewal needs the login's JWT to be valid still, and tokens from other releases cannot be renewed, so their "
    "clients must log in again",
    releases=(Releases("openbao", "2.6.4", "2.7.0"), Releases("openbao", since="2.7.1")),
)
LATER_KUBERNETES_RENEWAL = Difference(
    KUBERNETES_RENEWAL.name,
    "a Kubernetes mount that has no tokens yet",
    KUBERNETES_RENEWAL.usual,
    KUBERNETES_RENEWAL.deviation,
    Outcome.NOTE,
    Outcome.NOTE,
    KUBERNETES_RENEWAL.releases,
)
PUBLIC_CLIENTS = Difference(
    "public-clients",
    "a public client of the OIDC provider with `client_credentials`",
    "the client gets tokens without a secret",
    "the grant `client_credentials` is refused",
    Outcome.NONE,  # Only OpenBao has that grant.
    releases=_SINCE_2_6_5_AND_2_7_2,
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
ALIAS_SETTING = Difference(
    "alias-case",
    "an auth mount with `case_sensitive_alias=true`",
    "names that differ in case never share an entity or a group",
    "that setting has no effect, so such names share their entity and groups",
    Outcome.NONE,
    releases=(Releases("openbao", before="2.6.6"), Releases("openbao", "2.7.0", "2.7.3"), VAULT),
)
SECOND_SPELLING = Difference(
    ALIAS_SETTING.name,
    ALIAS_SETTING.setting,
    "a login is refused if its name or a group differs only in case from an alias",
    "such a login gets an entity of its own, or lacks that group",
    outward=Outcome.NONE,
    releases=(OPENBAO,),
)
ALIAS_CASE = Difference(
    ALIAS_SETTING.name,
    "a JWT, OIDC, Kubernetes or certificate mount without `case_sensitive_alias`",
    "a login must spell its name and its groups as their aliases do",
    "names that differ in case share their entity and groups",
    Outcome.NOTE,
    Store("case_sensitive_alias", value=True, lacking=ALIAS_SETTING.releases),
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
    releases=(Releases("openbao", before="2.6.3"), Releases("vault", before="2.1.2")),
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
    releases=(Releases("openbao", since="2.6.3"),),
)
APPROLE_IN_CAPITALS = Difference(
    STRICT_MATCHING.name,
    "a policy whose path has the name of an AppRole role, a CRL, or a user or group of LDAP or RADIUS in capitals",
    RULE_IN_CAPITALS.usual,
    RULE_IN_CAPITALS.deviation,
    releases=_SINCE_2_6_5_AND_2_7_2,
)
PASSWORD_IN_CAPITALS = Difference(
    STRICT_MATCHING.name,
    "a policy for the `password` or `policies` of a user whose name is in capitals",
    RULE_IN_CAPITALS.usual,
    RULE_IN_CAPITALS.deviation,
    releases=_SINCE_2_7_4,
)
FINAL_SLASH = Difference(
    "final-slash",
    "a policy whose path has `//`, or ends in a slash and allows `read` or `delete` without `list`",
    "the rule applies to a request with that spelling",
    "the rule does not apply, because a request loses repeated slashes, and its final one unless it is a list",
    releases=_SINCE_2_7_4,
)
CONTROL_GROUPS = Difference(
    "control-groups",
    "a policy with `control_group`",
    "of a token's rules for one path, only the first one's control group can apply",
    "the control group of any rule for a path applies, and two different ones fail every request of the token",
    releases=_SINCE_2_7_4,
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
    'the rule\'s value is compared as it is written, so `"1h"` does not match `3600`',
)
PARAMETER_FORMS = Difference(
    "parameter-forms",
    "a policy with `allowed_parameters`, `denied_parameters` or `required_parameters`",
    "a rule applies to the name and the value that the client sends",
    'a request is converted first: `"24h"` becomes a number, a text may become a list, and `policies` becomes '
    "`token_policies`, so a rule for the form that the client sends stops allowing or denying it",
    releases=_SINCE_2_7_4,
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
    releases=(Releases("openbao", since="2.6.3"),),
)
VERSION_LIMIT = Difference(
    "max-versions",
    "a KV mount that sets `max_versions`",
    "a secret keeps as many versions as the larger of its own `max_versions` and the mount's",
    "a secret's own `max_versions` wins, so its next write removes all versions beyond a lower one",
    Outcome.NONE,
    Outcome.NOTE,
    (Releases("openbao", since="2.7.3"),),
)
KEY_NAMED_PATH = Difference(
    "key-named-path",
    "a KV version 1 secret with a key named `path`",
    "a write stores that key's value",
    "the next write silently replaces that key's value with the secret's name",
    Outcome.NONE,
    releases=_SINCE_2_7_4,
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
FINAL_DOT = Difference(
    "final-dot",
    "a PKI role with a name in `allowed_domains` that ends in a dot",
    "such a name can be requested",
    "a name that ends in a dot is refused",
    Outcome.NONE,
    releases=(Releases("openbao", since="2.7"),),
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
SSH_WILDCARDS = Difference(
    PKI_TEMPLATES.name,
    SSH_TEMPLATES.setting,
    "a value with `*` allows nothing, except with OpenBao's `allow_wildcards_in_identity_templates`",
    "a value with `*` may allow further names",
    releases=(*_BEFORE_2_6_5_AND_2_7_2, Releases("vault", before="2.0.1")),
)
SSH_DEFAULT_USER = Difference(
    PKI_TEMPLATES.name,
    "an SSH role with a template in `default_user`",
    SSH_TEMPLATES.usual,
    "a value with a comma names several default users",
    releases=(*_BEFORE_2_6_5_AND_2_7_2, VAULT),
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
