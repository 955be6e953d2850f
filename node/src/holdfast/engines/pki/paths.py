# SPDX-License-Identifier: Apache-2.0
"""The `pki` mount type, with all of its routes."""

from __future__ import annotations

from holdfast.engines.key_engine import settings_route
from holdfast.engines.pki import (
    cross_signing,
    issuers,
    issuing,
    listing,
    new_ca,
    ocsp,
    public,
    revoking,
    schemas,
    tidy,
    unsupported,
)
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
        *cross_signing.ROUTES,
        *issuers.ROUTES,
        *public.ROUTES,
        *ocsp.ROUTES,
        *listing.ROUTES,
        *revoking.ROUTES,
        *tidy.ROUTES,
        settings_route("config/urls", schemas.URLS_KEY, schemas.URLS, "Read or change the addresses in certificates."),
        settings_route("config/cluster", schemas.CLUSTER_KEY, schemas.CLUSTER, "Read or change the mount's addresses."),
        settings_route("config/crl", schemas.CRL_KEY, schemas.CRL, "Read or change the settings of CRLs.", _check_crl),
        *unsupported.ROUTES,
    )
