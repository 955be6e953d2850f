# SPDX-License-Identifier: Apache-2.0
"""The API paths of data format 7.

Whatever is not listed counts as new, so an upgrade to the next format reports a policy that reaches it
(api/upgrade.py). Add the paths of a format here when the one after it begins.
"""

from __future__ import annotations

from holdfast.logical.response import Operation

# The keys are types of mount, with "" for the built-in routes. Each path is followed by the first letters of its
# operations. Paths that need no policy are left out.
# A path that only names a missing feature grants nothing, so it is listed. Remove it when it begins to work.
_PATHS = {
    "": """
        sys/seal=u sys/generate-root-token/attempt=rud sys/generate-root-token/update=u sys/key-status=r sys/ha-status=r
        sys/step-down=u sys/storage/raft/configuration=r sys/storage/raft/remove-peer=u sys/storage/raft/promote=u
        sys/storage/raft/demote=u sys/storage/raft/tls=ru sys/storage/raft/autopilot/state=r
        sys/storage/raft/autopilot/configuration=ru sys/storage/raft/snapshot=ru sys/storage/raft/snapshot-force=u
        sys/storage/raft/snapshot-status=r sys/mounts/*path/tune=ru sys/mounts=r sys/mounts/*path=rud sys/auth=r
        sys/auth/*path=rdu sys/policies/acl=l sys/policies/acl/*name=rudl sys/policy=rl sys/policy/*name=rud
        sys/capabilities=u sys/capabilities-self=u sys/capabilities-accessor=u sys/storage/raft/upgrade=ru
        sys/storage/raft/verify=ru sys/rotate=u sys/rotate/keyring=u sys/rotate/config=ru sys/rotate/keyring/config=ru
        sys/rotate/root=u sys/rotate/root/init=rud sys/rotate/root/update=u sys/rotate/root/verify=rud
        sys/rotate/recovery/init=rud sys/rotate/recovery/update=u sys/rotate/recovery/verify=rud
        sys/rotate/root/backup=rd sys/rotate/recovery/backup=rd sys/rekey/backup=rd sys/rekey/recovery-key-backup=rd
        sys/auth/*path/tune=ru sys/locked-users=r sys/locked-users/:mount_accessor/unlock/*alias_identifier=u
        sys/wrapping/wrap=u sys/audit=r sys/audit/*path=ud sys/audit-hash/*path=u sys/config/auditing/request-headers=r
        sys/config/auditing/request-headers/*header=rud sys/metrics=r sys/remount=u sys/remount/status/:migration_id=r
        sys/leases/revoke-prefix/*prefix=u sys/leases/revoke-force/*prefix=u sys/revoke-prefix/*prefix=u
        sys/revoke-force/*prefix=u sys/tools/random=u sys/tools/random/:source=u sys/tools/random/:source/:urlbytes=u
    """,
    "token": """
        create=u create-orphan=u lookup-self=ru lookup=ru lookup-accessor=u renew-self=u renew=u renew-accessor=u
        revoke-self=u revoke=u revoke-orphan=u revoke-accessor=u accessors=l create/:role_name=u roles=l
        roles/:role_name=rud
    """,
    "kv": """
        *path=rudls config=ru data/*path=rupd delete/*path=u undelete/*path=u destroy/*path=u subkeys/*path=r
        metadata/*path=rupdls detailed-metadata/*path=ls
    """,
    "cubbyhole": "*path=rudls",
    "approle": """
        role=l role/:role_name=rud role/:role_name/role-id=ru role/:role_name/secret-id=ul
        role/:role_name/custom-secret-id=u role/:role_name/secret-id/lookup=u role/:role_name/secret-id/destroy=ud
        role/:role_name/secret-id-accessor/lookup=u role/:role_name/secret-id-accessor/destroy=ud
        role/:role_name/local-secret-ids=r role/:role_name/policies=rud role/:role_name/secret-id-bound-cidrs=rud
        role/:role_name/bound-cidr-list=rud role/:role_name/token-bound-cidrs=rud role/:role_name/bind-secret-id=rud
        role/:role_name/secret-id-num-uses=rud role/:role_name/secret-id-ttl=rud role/:role_name/period=rud
        role/:role_name/token-num-uses=rud role/:role_name/token-ttl=rud role/:role_name/token-max-ttl=rud
        tidy/secret-id=u
    """,
    "userpass": "users=l users/:username=rud users/:username/password=u users/:username/policies=u",
    "identity": """
        entity=u entity/id=l entity/id/:id=rud entity/name=l entity/name/*name=rud entity-alias=u entity-alias/id=l
        entity-alias/id/:id=rud lookup/entity=u group=u group/id=l group/id/:id=rud group/name=l group/name/*name=rud
        group-alias=u group-alias/id=l group-alias/id/:id=rud lookup/group=u
    """,
    "jwt": "config=ru role=l role/:name=rud",
    "oidc": "config=ru role=l role/:name=rud",
    "kubernetes": "config=ru role=l role/:name=rud",
    "pki": """
        roles=l roles/:name=rupd issue/:role=u issuer/:issuer_ref/issue/:role=u sign/:role=u
        issuer/:issuer_ref/sign/:role=u sign-verbatim=u issuer/:issuer_ref/sign-verbatim=u sign-verbatim/:role=u
        issuer/:issuer_ref/sign-verbatim/:role=u root/generate/:type=u root/rotate/:type=u issuers/generate/root/:type=u
        intermediate/generate/:type=u issuers/generate/intermediate/:type=u intermediate/cross-sign=u
        root/sign-intermediate=u issuer/:issuer_ref/sign-intermediate=u intermediate/set-signed=u config/ca=u
        issuers/import/bundle=u issuers/import/cert=u keys/generate/:type=u keys/import=u keys=l issuer/:issuer_ref=rupd
        issuer/:issuer_ref/revoke=u key/:key_ref=rud config/issuers=ru config/keys=ru root/replace=u root=d certs=l
        certs/revoked=l revoke=u revoke-with-key=u crl/rotate=r tidy=u tidy-status=r config/auto-tidy=ru config/urls=ru
        config/cluster=ru config/crl=ru crl/delta=rudl crl/delta/pem=rudl crl/rotate-delta=rudl
        issuer/:issuer_ref/crl/delta=rudl config/acme=rudl acme/*path=rudl eab=rudl cel/*path=rudl
        root/sign-self-issued=u issuer/:issuer_ref/sign-self-issued=u certs/detailed=l
    """,
    "ssh": """
        config/ca=rud roles=l roles/*role=rud sign/*role=u issue/*role=u creds/*role=rudl verify=rudl lookup=rudl
        config/zeroaddress=rudl issuers=rudl issuers/*path=rudl issuer/*path=rudl config/issuers=rudl
    """,
    "transit": """
        keys=l keys/:name=rud keys/:name/rotate=u keys/:name/config=u keys/:name/trim=u export/:use/:name=r
        export/:use/:name/:version=r backup/:name=r restore=u restore/:name=u encrypt/:name=u decrypt/:name=u
        rewrap/:name=u datakey/:output/:name=u hmac/:name=u hmac/:name/:urlalgorithm=u sign/:name=u
        sign/:name/:urlalgorithm=u verify/:name=u verify/:name/:urlalgorithm=u hash=u hash/:urlalgorithm=u random=u
        random/:source=u random/:source/:urlbytes=u config/keys=ru wrapping_key=rudl keys/:name/import=rudl
        keys/:name/import_version=rudl byok-export/*path=rudl cache-config=rudl
    """,
    "cert": "config=ru certs=l certs/:name=rud crls=l crls/:name=rud",
}
_RELEASED = {
    (kind, path, letter)
    for kind, text in _PATHS.items()
    for path, letters in (word.split("=") for word in text.split())
    for letter in letters
}


def is_new(kind: str, path: str, operation: Operation) -> bool:
    """Return whether format 7 lacks an operation on a route of this type of mount."""
    return (kind, path, operation.value[0]) not in _RELEASED
