# SPDX-License-Identifier: Apache-2.0
"""The `pki` mount type, with all of its routes."""

from __future__ import annotations

from holdfast.engines.key_engine import left_out, settings_route
from holdfast.engines.pki import issuers, issuing, new_ca, public, revoking, schemas, tidy
from holdfast.engines.pki.store import Store
from holdfast.framework.records import Record
from holdfast.framework.routes import Routes
from holdfast.logical import fields
from holdfast.logical.response import ApiError


def _check_crl(settings: Record) -> None:
    if fields.parse_duration(settings["expiry"]) < 2:
        raise ApiError(400, "expiry must be at least two seconds")


class Pki(Store):
    """A certificate authority."""

    kind = "pki"
    leader_paths = frozenset({"crl/rotate", "tidy-status"})

    async def periodic(self) -> None:
        """Remove what has expired, if that is due."""
        await tidy.run_if_due(self)

    routes = Routes(
        *issuing.ROUTES,
        *new_ca.ROUTES,
        *issuers.ROUTES,
        *public.ROUTES,
        *revoking.ROUTES,
        *tidy.ROUTES,
        settings_route("config/urls", schemas.URLS_KEY, schemas.URLS, "Read or change the addresses in certificates."),
        settings_route("config/cluster", schemas.CLUSTER_KEY, schemas.CLUSTER, "Read or change the mount's addresses."),
        settings_route("config/crl", schemas.CRL_KEY, schemas.CRL, "Read or change the settings of CRLs.", _check_crl),
        *left_out(schemas.NO_OCSP, "ocsp", "ocsp/*request"),
        *left_out(schemas.NO_DELTA, "crl/delta", "crl/delta/pem", "crl/rotate-delta", "issuer/:issuer_ref/crl/delta"),
        *left_out("holdfast has no ACME server", "config/acme", "acme/*path", "eab"),
        *left_out("holdfast has no CEL roles", "cel/*path"),
        *left_out(
            "cross-sign a CA with sign-intermediate", "root/sign-self-issued", "issuer/:issuer_ref/sign-self-issued"
        ),
    )
