# SPDX-License-Identifier: Apache-2.0
"""The `holdfast kv` commands for KV versions 1 and 2, whose paths leave out `data/` and `metadata/`."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

import click

from holdfast.cli import pairs
from holdfast.cli.client import Client, ClientError
from holdfast.cli.flags import Group, any_format
from holdfast.cli.options import client_command
from holdfast.cli.responses import NotFound, Printer, response_options, warn, wrapped


@dataclass(frozen=True, slots=True)
class KvPath:
    """A key in a KV mount. `mount` ends in a slash."""

    mount: str
    key: str
    version: int

    def path(self, kind: str) -> str:
        """Return the API path of this KV secret.

        `kind` is the segment after the mount, such as data or metadata (KV version 2 only).
        """
        return f"{self.mount}{f'{kind}/' if self.version == 2 else ''}{self.key}".rstrip("/")

    def require_version_2(self, what: str) -> None:
        """Raise ClickException, naming the operation `what`, unless the secrets engine is KV version 2."""
        if self.version != 2:
            raise click.ClickException(f"{what} needs version 2 of the kv engine, and {self.mount} has version 1")


def find(client: Client, path: str, mount: str) -> KvPath:
    """Find the mount of a path such as `secret/app`, or of a key below `mount`. Raise ClientError on failure."""
    path, mount = path.strip("/"), mount.strip("/")
    if not path and not mount:
        raise click.UsageError("a PATH is needed, such as secret/app")
    try:
        found = client.get(f"sys/internal/ui/mounts/{mount or path}")["data"]
    except ClientError as error:
        if any("preflight capability check" in text for text in error.errors):
            place = mount or path.partition("/")[0]
            raise ClientError(
                f"nothing is mounted at {place}/, or this token may not use it. "
                f"To mount it: holdfast secrets enable -path={place} kv-v2",
                error.status,
                error.errors,
            ) from None
        if error.status != 404:  # A server that lacks this endpoint has only version 1.
            raise
        return KvPath(f"{mount}/" if mount else "", path, 1)
    version = 2 if (found.get("options") or {}).get("version") == "2" else 1
    key = path if mount else f"{path}/".removeprefix(found["path"]).rstrip("/")
    return KvPath(found["path"], key, version)


@click.group(cls=Group, short_help="Read and write secrets of the kv engine.")
def kv() -> None:
    """Read and write KV secrets. PATH includes the mount, as in secret/app. With -mount=secret, it is only the key."""


def _command(name: str, help_text: str, *parameters: Callable[..., Any]) -> Callable[..., Any]:
    """Return a decorator that registers a `holdfast kv` subcommand.

    The subcommand receives the PATH argument, split into mount and key.
    """

    def add(function: Callable[..., None]) -> Callable[..., None]:
        def run(client: Client, path: str | None, mount: str, **given: Any) -> None:
            function(client=client, place=find(client, path or "", mount), **given)

        command = response_options(client_command(run))
        mount = click.option(
            "--mount", default="", metavar="PATH", help="The mount path. PATH is then a key in that mount."
        )
        for parameter in reversed((click.argument("path", required=name != "list"), *parameters, mount)):
            command = parameter(command)
        group, _, word = name.rpartition(" ")
        target = metadata if group else kv
        target.command(word, short_help=help_text.partition(".")[0] + ".", help=help_text)(command)
        return function

    return add


_DATA = click.argument("data", nargs=-1, metavar="KEY=VALUE...")
_CAS = click.option(
    "--cas", type=click.IntRange(min=0), help="Write only if this is the current version, or with 0 if the key is new."
)
_VERSIONS = click.option("--versions", multiple=True, metavar="N,…", help="The version numbers.")


@kv.group("metadata", cls=Group, short_help="Manage the metadata of a key.")
def metadata() -> None:
    """Manage the metadata and versions of a key."""


@_command("get", "Print a secret.", click.option("--version", type=click.IntRange(min=0), help="An earlier version."))
def _get(client: Client, printer: Printer, place: KvPath, version: int | None) -> None:
    path = place.path("data")
    answer = client.read(path, {"version": version or None} if place.version == 2 else None)
    if answer is None:
        raise NotFound(f"No value found at {path}")
    data = answer.get("data") or {}
    if wrapped(answer):
        printer.answer(answer)
    elif printer.field:
        values = data if place.version == 1 else data.get("data")
        if values is None:
            raise NotFound(f"No data found at {path}")
        printer.value({"data": data.get("data") if place.version == 2 else data, **values})
    elif printer.form:
        printer.answer(answer)
    else:
        warn(answer)
        if place.version == 2:
            _heading("Secret Path", path)
            _section(printer, "Metadata", data.get("metadata") or {})
            click.echo()
        if values := data if place.version == 1 else data.get("data"):
            _section(printer, "Data", values)


@_command("put", "Write a whole secret. KEY=@FILE, KEY=-, @FILE and - read files and standard input.", _DATA, _CAS)
def _put(client: Client, printer: Printer, place: KvPath, data: tuple[str, ...], cas: int | None) -> None:
    if not data:
        raise click.ClickException("no data was given: give KEY=VALUE")
    _write(client, printer, place, pairs.parse(data), cas)


@_command(
    "patch",
    "Change some values of a secret.",
    _DATA,
    _CAS,
    click.option("--remove-data", multiple=True, metavar="KEY", help="Remove this field."),
    click.option(
        "--method",
        type=click.Choice(("patch", "rw")),
        help="Use PATCH, or read and write (rw). By default, rw is used if PATCH is denied.",
    ),
)
def _patch(
    client: Client,
    printer: Printer,
    place: KvPath,
    data: tuple[str, ...],
    cas: int | None,
    remove_data: tuple[str, ...],
    method: str | None,
) -> None:
    place.require_version_2("patch")
    if not data and not remove_data:
        raise click.ClickException("no data was given: give KEY=VALUE")
    changes = pairs.parse(data) | dict.fromkeys(remove_data)
    if method != "rw":
        try:
            _write(client, printer, place, changes, cas, "PATCH")
            return
        except ClientError as error:
            if method or error.status not in (403, 405):
                raise
    path = place.path("data")
    found = (client.with_settings(wrap_ttl="").read(path) or {}).get("data") or {}
    if found.get("data") is None:
        raise NotFound(f"No value found at {path}")
    values = {name: value for name, value in (found["data"] | changes).items() if value is not None}
    _write(client, printer, place, values, found["metadata"]["version"] if cas is None else cas)


@_command("delete", "Delete a secret, or versions of it; version 2 keeps them for undelete.", _VERSIONS)
def _delete(client: Client, printer: Printer, place: KvPath, versions: tuple[str, ...]) -> None:
    path = place.path("data")
    if versions and place.version == 2:
        answer = client.put(place.path("delete"), {"versions": _numbers(versions)}) or {}
    else:
        answer = client.send("DELETE", path)
    printer.answer(answer, f"Success! Data deleted (if it existed) at: {path}")


def _on_versions(name: str, help_text: str) -> None:
    @_command(name, help_text, _VERSIONS)
    def run(client: Client, printer: Printer, place: KvPath, versions: tuple[str, ...]) -> None:
        place.require_version_2(name)
        if not versions:
            raise click.ClickException(
                f"the versions are missing: give -versions=1,2, for example. "
                f"To list the secret's versions: holdfast kv metadata get {place.mount}{place.key}"
            )
        path = place.path(name)
        printer.answer(client.put(path, {"versions": _numbers(versions)}) or {}, f"Success! Data written to: {path}")


_on_versions("undelete", "Restore deleted versions.")
_on_versions("destroy", "Permanently delete versions.")


@_command(
    "rollback",
    "Write an earlier version again, as the newest.",
    click.option("--version", type=click.IntRange(min=1), required=True, help="The version to restore."),
)
def _rollback(client: Client, printer: Printer, place: KvPath, version: int) -> None:
    place.require_version_2("rollback")
    path = place.path("data")
    plain = client.with_settings(wrap_ttl="")
    now, then = ((plain.read(path, given) or {}).get("data") or {} for given in ({}, {"version": version}))
    if not now or then.get("data") is None:
        raise NotFound(f"version {version} of {path} is deleted, destroyed, or never existed")
    printer.answer(client.put(path, {"data": then["data"], "options": {"cas": now["metadata"]["version"]}}))


@_command("list", "List the keys below a path.")
def _list_keys(client: Client, printer: Printer, place: KvPath) -> None:
    path = place.path("metadata")
    printer.keys(client.read(path, {"list": "true"}), path)


@kv.command("enable-versioning", short_help="Upgrade a KV engine to version 2.")
@click.argument("mount")
@any_format
@client_command
def enable_versioning(client: Client, mount: str) -> None:
    """Upgrade the KV engine at MOUNT to version 2."""
    mount = f"{mount.strip('/')}/"
    warn(client.put(f"sys/mounts/{mount}tune", {"options": {"version": "2"}}))
    click.echo(f"Success! Tuned the secrets engine at: {mount}")


@_command("metadata get", "Print the settings of a key, and its versions.")
def _get_metadata(client: Client, printer: Printer, place: KvPath) -> None:
    place.require_version_2("metadata")
    path = place.path("metadata")
    answer = client.read(path)
    if answer is None:
        raise NotFound(f"No value found at {path}")
    if printer.field or printer.form or wrapped(answer):
        printer.answer(answer)
        return
    settings = dict(answer["data"])
    versions = settings.pop("versions")
    _heading("Metadata Path", path)
    _section(printer, "Metadata", settings)
    for number in sorted(versions, key=int):
        click.echo()
        _section(printer, f"Version {number}", versions[number])


_SETTINGS = (
    click.option(
        "--max-versions", type=click.IntRange(min=0), help="How many versions to keep. 0 uses the engine's setting."
    ),
    click.option("--cas-required/--no-cas-required", default=None, help="Whether each write has to name the version."),
    click.option("--delete-version-after", metavar="TIME", help="When a version is deleted, such as 720h."),
    click.option("--custom-metadata", multiple=True, metavar="KEY=VALUE", help="A metadata entry; repeatable."),
)


@_command("metadata put", "Change the settings of a key; it is created if it does not exist.", *_SETTINGS)
def _put_metadata(client: Client, printer: Printer, place: KvPath, **settings: Any) -> None:
    _settings(client, printer, place, "PUT", settings)


@_command(
    "metadata patch",
    "Change some settings of a key.",
    *_SETTINGS,
    click.option("--remove-custom-metadata", multiple=True, metavar="KEY", help="Remove this metadata entry."),
)
def _patch_metadata(
    client: Client, printer: Printer, place: KvPath, remove_custom_metadata: tuple[str, ...], **settings: Any
) -> None:
    _settings(client, printer, place, "PATCH", settings, remove_custom_metadata)


@_command("metadata delete", "Permanently delete a key with all its versions.")
def _delete_metadata(client: Client, printer: Printer, place: KvPath) -> None:
    place.require_version_2("metadata")
    path = place.path("metadata")
    printer.answer(client.send("DELETE", path), f"Success! Data deleted (if it existed) at: {path}")


def _settings(
    client: Client,
    printer: Printer,
    place: KvPath,
    method: str,
    settings: dict[str, Any],
    without: tuple[str, ...] = (),
) -> None:
    place.require_version_2("metadata")
    notes = pairs.parse(settings.pop("custom_metadata")) | dict.fromkeys(without)
    body = {name: value for name, value in settings.items() if value is not None}
    path = place.path("metadata")
    answer = client.send(method, path, body | ({"custom_metadata": notes} if notes else {}))
    printer.answer(answer, f"Success! Data written to: {path}")


def _write(
    client: Client, printer: Printer, place: KvPath, values: dict[str, Any], cas: int | None, method: str = "PUT"
) -> None:
    path = place.path("data")
    body = values
    if place.version == 2:
        body = {"data": values, "options": {} if cas is None else {"cas": cas}}
    answer = client.send(method, path, body)
    if place.version == 1 or printer.field or printer.form or not answer or wrapped(answer):
        printer.answer(answer, f"Success! Data written to: {path}")
        return
    warn(answer)
    _heading("Secret Path", path)
    _section(printer, "Metadata", answer["data"])


def _numbers(versions: tuple[str, ...]) -> list[str]:
    return [number.strip() for part in versions for number in part.split(",") if number.strip()]


def _heading(title: str, path: str) -> None:
    click.echo(f"{_line(title, len(path))}\n{path}\n")


def _section(printer: Printer, title: str, values: Mapping[str, Any]) -> None:
    """Print one section of a `kv` command's output: a title line in bao's layout, followed by a table of `values`."""
    click.echo(_line(title, max(map(len, values), default=0) + len("    Value")))
    printer.mapping(values)


def _line(title: str, width: int) -> str:
    signs = width - len(title) - 2
    half = "=" * ((signs + 1) // 2 if signs > 0 else 2)
    return f"{half} {title} {half}"
