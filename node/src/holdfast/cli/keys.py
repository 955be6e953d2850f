# SPDX-License-Identifier: Apache-2.0
"""The `holdfast operator` commands for key rotation: `rotate`, `rotate-keys`, `rekey` and `key-status`."""

from __future__ import annotations

import sys
from collections.abc import Callable
from datetime import datetime
from typing import Any

import click

from holdfast.cli import stdio
from holdfast.cli.client import Client, ClientError
from holdfast.cli.flags import Command
from holdfast.cli.options import client_command, format_option
from holdfast.cli.output import columns, data_text, key_value, show
from holdfast.cli.shares import public_key, show_keys

_TARGETS = {"barrier": "sys/rotate/root", "recovery": "sys/rotate/recovery", "hsm": "sys/rotate/recovery"}
_NOT_STARTED = "no rekey is in progress: begin with -init"
_LEGACY_PATHS = {"barrier": "sys/rekey", "recovery": "sys/rekey-recovery-key", "hsm": "sys/rekey-recovery-key"}


@click.command("key-status", cls=Command, short_help="Print the age of the encryption key.")
@client_command
@format_option
def key_status(client: Client, form: str) -> None:
    """Print the term of the current encryption key, its install time, and how often it has been used."""
    _show_status(client, form)


@click.command("rotate", cls=Command, short_help="Rotate the encryption key.")
@client_command
@format_option
def rotate(client: Client, form: str) -> None:
    """Rotate the encryption key, without downtime. New data uses the new key, and existing data keeps its old one."""
    client.send("POST", "sys/rotate/keyring")
    if not form:
        click.echo("Success! Rotated key\n")
    _show_status(client, form)


def _show_status(client: Client, form: str) -> None:
    data = client.get("sys/key-status")["data"]
    if form:
        show(data, form)
        return
    since = datetime.fromisoformat(data["install_time"]).strftime("%d %b %y %H:%M UTC")
    click.echo(
        columns([("Key Term", data["term"]), ("Install Time", since), ("Encryption Count", data["encryptions"])])
    )


class _RekeyClient:
    """A client for the rekey endpoints of either the unseal keys or the recovery keys.

    `legacy` selects the legacy sys/rekey endpoints, which need no token and respond with bare JSON.
    """

    def __init__(self, client: Client, target: str, form: str, *, legacy: bool) -> None:
        self._client, self._form = client, form
        self._path = (_LEGACY_PATHS if legacy else _TARGETS)[target]
        self._kept = "sys/rekey/recovery-key-backup" if self._path.endswith("-key") else f"{self._path}/backup"
        self.holders = "Unseal" if target == "barrier" else "Recovery"

    def request(self, method: str, part: str, body: dict[str, Any] | None = None) -> dict[str, Any]:
        """Send a request to the rekey endpoint `part` ("" for the backup), print its warnings, and return its data."""
        answer = self._client.send(method, f"{self._path}/{part}" if part else self._kept, body)
        for warning in answer.get("warnings") or ():
            click.echo(f"WARNING! {warning}", err=True)
        found: dict[str, Any] = answer.get("data") or answer
        return found

    def sealed(self) -> bool:
        """Return whether the server is sealed."""
        return bool(self._client.get("sys/seal-status")["sealed"])

    def submit(self, body: dict[str, Any], *, sealed: bool) -> dict[str, Any]:
        """Submit a current unseal or recovery key to the rekey, and return the server's response.

        If the server is `sealed`, fetch the stored response of the last completed rekey instead. If no response
        arrives, the error explains how to get the new keys again.
        """
        if sealed:
            return dict(self._client.send("PUT", "sys/rotate/last-response", body)["data"])
        try:
            return self.request("PUT", "update", body)
        except ClientError as error:
            if error.errors == ("no rotation in progress",):
                raise click.ClickException(_NOT_STARTED) from None
            if error.errors or 0 < error.status < 500:  # The server has said what to do.
                raise
            raise click.ClickException(
                f"{error}\n\nIf this was the last key that the rekey needed, the new keys may be valid already. "
                "Keep the old ones. To get the new ones, within a day "
                f"give the same key again with -nonce={body['nonce']}."
            ) from None

    def show(self, answer: dict[str, Any]) -> None:
        """Print a rekey response: the new keys if it has them, and otherwise the progress of the rekey."""
        if answer.get("keys") is not None:
            self._show_keys(answer)
        elif self._form:
            show(answer, self._form)
        elif "required" not in answer:
            rows = [("Started", answer["started"]), ("New Shares", answer["n"]), ("New Threshold", answer["t"])]
            rows += [("Verification Nonce", answer["nonce"]), ("Verification Progress", _of(answer, "t"))]
            click.echo(key_value(rows))
        else:
            click.echo(key_value(_progress(answer)))

    def _show_keys(self, answer: dict[str, Any]) -> None:
        if self._form:
            show_keys(data_text(answer, self._form))
            return
        if not answer["keys"]:
            click.echo("Success! The cluster has a new root key; the recovery keys are the same.")
            return
        owners = answer.get("pgp_fingerprints") or [""] * len(answer["keys"])
        lines = [
            f"Key {number} fingerprint: {owner}; value: {key}" if owner else f"Key {number}: {key}"
            for number, (owner, key) in enumerate(zip(owners, answer["keys_base64"], strict=True), 1)
        ]
        lines += ["", f"Operation nonce: {answer['nonce']}", ""]
        if answer["verification_required"]:
            lines += [
                f"Verification nonce: {answer['verification_nonce']}",
                "",
                "The old keys are valid until enough of these have been submitted with -verify and this nonce.",
            ]
        else:
            lines += [
                "These keys are valid now, and the old ones are not.",
                "For a day, the last old key and this nonce show them again. -backup-delete disables that.",
            ]
        show_keys("\n".join(lines))


def _of(answer: dict[str, Any], required: str) -> str:
    return f"{answer['progress']}/{answer[required]}"


def _progress(answer: dict[str, Any]) -> list[tuple[str, Any]]:
    rows = [("Nonce", answer.get("nonce", "")), ("Started", answer["started"])]
    if answer["started"]:
        rows += [("Progress", _of(answer, "required")), ("New Shares", answer["n"]), ("New Threshold", answer["t"])]
        rows.append(("Verification Required", answer["verification_required"]))
        if nonce := answer.get("verification_nonce"):
            rows.append(("Verification Nonce", nonce))
    if owners := answer.get("pgp_fingerprints"):
        rows += [("PGP Fingerprints", ", ".join(owners)), ("Backup", answer["backup"])]
    return rows


_OPTIONS = (
    click.argument("key", required=False, default=""),
    click.option("--init", is_flag=True, help="Start the rotation, and print the nonce to submit with each key."),
    click.option("--status", "only_status", is_flag=True, help="Only show the progress."),
    click.option("--cancel", is_flag=True, help="Cancel the attempt, and discard the submitted keys."),
    click.option(
        "--key-shares", "-n", type=click.IntRange(1, 255), default=5, show_default=True, help="The number of new keys."
    ),
    click.option(
        "--key-threshold",
        "-t",
        type=click.IntRange(1, 255),
        default=3,
        show_default=True,
        help="The number of new keys that are needed together.",
    ),
    click.option("--nonce", default="", help="The nonce of the attempt."),
    click.option(
        "--target",
        type=click.Choice(tuple(_TARGETS)),
        default="barrier",
        help="The keys to replace: barrier for unseal keys, or recovery with auto-unseal.",
    ),
    click.option(
        "--verify", is_flag=True, help="With -init, require the new keys to be verified. Otherwise, submit a new key."
    ),
    click.option(
        "--pgp-keys",
        default="",
        metavar="FILE,…",
        help="A public PGP key to encrypt each new key with.",
    ),
    click.option("--backup", is_flag=True, help="Store a backup of the encrypted keys in the cluster."),
    click.option("--backup-retrieve", is_flag=True, help="Print the backup of the encrypted keys."),
    click.option("--backup-delete", is_flag=True, help="Delete the backup, and the stored response of the last rekey."),
)


def _options(command: Callable[..., Any]) -> Callable[..., Any]:
    for option in reversed(_OPTIONS):
        command = option(command)
    return command


@click.command("rotate-keys", cls=Command, short_help="Replace the unseal keys or recovery keys.")
@_options
@client_command
@format_option
def rotate_keys(client: Client, **arguments: Any) -> None:
    """Replace the unseal keys and the root key, without downtime.

    Start with -init, then submit each current KEY with -nonce.

    Without KEY, it is prompted for without echo. `-` reads it from standard input.
    """
    _run(client, legacy=False, **arguments)


@click.command("rekey", cls=Command, short_help="Replace the keys without a token, if the server allows it.")
@_options
@client_command
@format_option
def rekey(client: Client, **arguments: Any) -> None:
    """Like rotate-keys, but without a token. The listener needs `disable_unauthed_rekey_endpoints = false`."""
    _run(client, legacy=True, **arguments)


def _run(
    client: Client,
    *,
    legacy: bool,
    key: str,
    init: bool,
    only_status: bool,
    cancel: bool,
    key_shares: int,
    key_threshold: int,
    nonce: str,
    target: str,
    verify: bool,
    pgp_keys: str,
    backup: bool,
    backup_retrieve: bool,
    backup_delete: bool,
    form: str,
) -> None:
    shares, part = _RekeyClient(client, target, form, legacy=legacy), "verify" if verify else "init"
    if backup_delete:
        shares.request("DELETE", "")
        click.echo("Success! Deleted backed up keys (if they existed)")
    elif backup_retrieve:
        show(shares.request("GET", ""), form or "json")
    elif cancel:
        shares.request("DELETE", part)
        click.echo("Success! Canceled rotation (if it was started)")
    elif init:
        body: dict[str, Any] = {"secret_shares": key_shares, "secret_threshold": key_threshold}
        if pgp_keys:
            body |= {"pgp_keys": [public_key(file) for file in pgp_keys.split(",")], "backup": backup}
        elif backup:
            raise click.ClickException("-backup stores only encrypted keys: also give -pgp-keys")
        shares.show(shares.request("PUT", "init", {**body, "require_verification": verify}))
    elif only_status:
        shares.show(shares.request("GET", part))
    else:
        _submit_key(shares, key, nonce, form, verify=verify)


def _submit_key(shares: _RekeyClient, key: str, nonce: str, form: str, *, verify: bool) -> None:
    if sys.stdout is None:
        raise click.ClickException("standard output is closed, so the new keys would be lost; nothing was changed")
    # With its nonce, the last key of a finished rotation can be given again, to get a response that was lost.
    repeatable = bool(nonce) and not verify
    sealed = repeatable and shares.sealed()
    status: dict[str, Any] = {"started": False} if sealed else shares.request("GET", "verify" if verify else "init")
    if not (status["started"] or repeatable):
        raise click.ClickException(_NOT_STARTED)
    if key and not nonce:
        raise click.ClickException("-nonce is missing: give the nonce that -init printed")
    if key == "-":
        key = stdio.read_line()
    elif not key:
        nonce = nonce if repeatable else status["nonce"]
        click.echo(f"Rotation nonce: {nonce}", err=True)
        key = click.prompt(f"{shares.holders} Key (will be hidden)", hide_input=True, err=True)
    body = {"key": key.strip(), "nonce": nonce}
    answer = shares.request("PUT", "verify", body) if verify else shares.submit(body, sealed=sealed)
    if verify and answer.get("complete") and not form:
        click.echo("Success! The new keys are valid now, and the old ones are not.")
    elif verify and answer.get("complete"):
        show(answer, form)
    else:
        shares.show(answer)
