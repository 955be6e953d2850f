# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The directory on the controller that holds the CA and the certificates of a cluster's API."""

from __future__ import annotations

import datetime
import os
import re
import typing as t

from ansible.module_utils.common.arg_spec import ArgumentSpecValidator

from ..._base import durable, ephemeral, secret_files
from ..._base.errors import RaftError
from . import ca_checks, x509
from . import certificate as pki_certificate
from .rotation import BEGIN, FINISH, Rotation

RESERVED = re.compile(r"ca|ca-next|client-.*|\..*|.*/.*", re.DOTALL)  # names that a host cannot have
SPEC: dict[str, dict[str, t.Any]] = {
    "path": {"type": "path", "required": True},
    "state": {"type": "str", "choices": ["present", "absent"], "default": "present"},
    "ca_common_name": {"type": "str", "default": "holdfast API CA"},
    "ca_valid_days": {"type": "int", "default": 3650},
    "valid_days": {"type": "int", "default": 365},
    "renew_before_days": {"type": "int", "default": 30},
    "servers": {"type": "list", "elements": "dict", "default": []},
    "clients": {"type": "list", "elements": "str", "default": []},
    "new_keys": {"type": "bool", "default": False},
    "older_than": {"type": "int"},
    "renew_expired_ca": {"type": "bool", "default": False},
    "ca_rotation": {"type": "str", "choices": ["begin", "switch", "finish"]},
    "allow_ephemeral": {"type": "bool", "default": False},
}


def certificates(params: t.Mapping[str, t.Any]) -> list[tuple[str, pki_certificate.CertificateSpec]]:
    """Return the file stem and spec of each desired certificate, starting with the CA. Raises RaftError."""

    def wanted(usage: str, common_name: str, names: t.Sequence[str] = ()) -> pki_certificate.CertificateSpec:
        days = params["ca_valid_days" if usage == "ca" else "valid_days"]
        return pki_certificate.CertificateSpec(
            usage,
            common_name,
            pki_certificate.normal_names(list(names)),
            days,
            params["renew_before_days"],
            params["renew_expired_ca"],
        )

    specs = [("ca", wanted("ca", params["ca_common_name"]))]
    for server in params["servers"]:
        if not server.get("host") or not server.get("names"):
            raise RaftError(
                "each entry of the option servers needs host (the certificate's file name) and names (the subject "
                "alternative names)"
            )
        if RESERVED.fullmatch(str(server["host"])):
            raise RaftError(
                f"a host cannot be called {server['host']}, because that file name is reserved for the CA or a client, "
                "or is invalid"
            )
        specs.append((str(server["host"]), wanted("server", str(server["host"]), server["names"])))
    specs += [(f"client-{name}", wanted("client", name)) for name in params["clients"]]
    files = [name for name, _wanted in specs]
    duplicates = sorted({name for name in files if files.count(name) > 1})
    if duplicates:
        raise RaftError(
            f"two certificates would be in one file, because they have the same name: {', '.join(duplicates)}"
        )
    return specs


def keep(params: t.Mapping[str, t.Any], check_mode: bool) -> dict[str, t.Any]:
    """Create and renew the CA and the certificates for the options of holdfast_pki, and return its result.

    Raises RaftError on failure, and also if new files would be lost with the container of an AWX job. The next job
    could not sign anything without the CA's key.
    """
    x509.require_library()
    if not params["allow_ephemeral"] and ephemeral.loss_error(params["path"]):
        predicted = _keep(params, check_mode=True)
        if predicted["changed"]:
            ephemeral.check(params["path"], False)
        return predicted
    if params["ca_rotation"] == BEGIN or not os.path.exists(os.path.join(params["path"], "ca.pem")):
        ephemeral.check(params["path"], params["allow_ephemeral"], is_key=True)  # Only a CA's key is irreplaceable.
    return _keep(params, check_mode)


def _keep(params: t.Mapping[str, t.Any], check_mode: bool) -> dict[str, t.Any]:
    directory = params["path"]
    specs = certificates(params)
    _check_passwords(directory, ["ca-next", *(name for name, _spec in specs)])
    missing = not os.path.isdir(directory)
    if missing and not check_mode:
        durable.make_directories(directory, 0o700)
    now = datetime.datetime.now(datetime.timezone.utc)
    issued: dict[str, list[str]] = {}
    diff = []
    stage = params["ca_rotation"]
    if stage:
        if stage == FINISH:
            ca_checks.check_switched(os.path.join(directory, "ca.pem"), params["servers"])
        _ca_name, ca_spec = specs[0]
        changes = Rotation(directory, ca_spec, check_mode).take(stage, now)
        if changes:
            issued["ca.pem"] = changes
    for name, wanted in specs:
        file = os.path.join(directory, f"{name}.pem")
        if missing and check_mode:
            issued[f"{name}.pem"] = ["no certificate"]
            continue
        ca_cert = ca_key = ""
        if wanted.usage != "ca":
            ca_cert = os.path.join(directory, "ca.pem")
            ca_key = os.path.join(directory, "ca.key")
        paths = pki_certificate.CertificatePaths(file, os.path.join(directory, f"{name}.key"), ca_cert, ca_key)
        new_key = params["new_keys"] and wanted.usage != "ca"
        reasons, before, after = pki_certificate.keep(paths, wanted, now, check_mode, new_key)
        kept = set(reasons) <= {pki_certificate.KEY_MODE} and wanted.usage != "ca"
        if kept and (reason := _outdated(paths, wanted, params["older_than"], now)):
            end = now + datetime.timedelta(days=wanted.valid_days)
            reasons = [*reasons, reason]
            after = {**after, "not_after": f"{end:%Y-%m-%dT%H:%M:%SZ}"}
            if not check_mode:
                pki_certificate.issue(paths, wanted, now, new_key)
                after = pki_certificate.inspect(paths, wanted, now).description
        if reasons:
            issued.setdefault(f"{name}.pem", []).extend(reasons)
            diff.append({"before_header": file, "after_header": file, "before": before, "after": after})
    return {"changed": missing or bool(issued), "issued": issued, "diff": diff}


def _check_passwords(directory: str, names: t.Iterable[str]) -> None:
    """Raise KeyStoreError if one of these keys cannot be decrypted, so that a run never stops halfway for that."""
    for name in names:
        path = os.path.join(directory, f"{name}.key")
        if secret_files.is_encrypted(path):
            secret_files.read(path)


def _outdated(
    paths: pki_certificate.CertificatePaths,
    wanted: pki_certificate.CertificateSpec,
    days: int | None,
    now: datetime.datetime,
) -> str:
    """Return why a valid certificate should be reissued anyway, or "" if it need not be or `days` is None.

    It should if it is at least `days` old, or if its lifetime differs from that in `wanted`.
    """
    certificate = pki_certificate.load_certificate(paths.cert)
    if days is None or certificate is None:
        return ""
    begin = x509.not_before(certificate)
    end = x509.not_after(certificate)
    if now - begin >= datetime.timedelta(days=days):
        return f"made {(now - begin).days} days ago"
    # Whole days are compared, because a certificate is backdated by a few minutes.
    valid_days = (end - begin).days
    if valid_days != wanted.valid_days:
        return f"valid for {valid_days} days"
    return ""


def due(options: dict[str, t.Any]) -> dict[str, list[str]]:
    """Predict which files `keep` would change for these raw holdfast_pki options, and map each name to the reasons.

    If only a key's mode needs fixing, the key file is listed instead of the certificate. Raises RaftError.
    """
    checked = ArgumentSpecValidator(SPEC).validate(options)
    if checked.error_messages:
        raise RaftError(f"pki: {'; '.join(checked.error_messages)}")
    issued: dict[str, list[str]] = keep(checked.validated_parameters, check_mode=True)["issued"]
    reasons_by_file = {}
    for name, reasons in issued.items():
        if reasons == [pki_certificate.KEY_MODE]:
            stem = os.path.splitext(name)[0]
            reasons_by_file[f"{stem}.key"] = reasons
        else:
            reasons_by_file[name] = reasons
    return reasons_by_file
