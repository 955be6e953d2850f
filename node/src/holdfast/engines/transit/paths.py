# SPDX-License-Identifier: Apache-2.0
"""The `transit` mount type, and the paths that use a key on one input or on a batch."""

from __future__ import annotations

import contextlib
import logging
import time
from collections.abc import Callable, Iterator, Mapping
from functools import partial

from holdfast.engines import asymmetric
from holdfast.engines.key_engine import KeyEngine, always, left_out, settings_route
from holdfast.engines.transit import management, operations
from holdfast.engines.transit.keys import POLICY_PREFIX, Key
from holdfast.engines.transit.operations import MAX_INPUT_BYTES, Item
from holdfast.eventloop.time_slice import TimeSlicer
from holdfast.framework.records import Record
from holdfast.framework.routes import UPDATE, MountRequest, MountRoute, Routes
from holdfast.framework.schema import Schema, flag
from holdfast.logical import fields, random_bytes
from holdfast.logical.path_spec import Parameter
from holdfast.logical.response import ApiError, Response
from holdfast.storage.types import EntryTooLarge

CONFIG_KEY = "config/keys"
_CONFIG = Schema(flag("disable_upsert", "Do not let encrypt create a missing key."))
_MAX_BATCH = 1000
# The fields that each entry of a batch has for itself. All others are the request's, where a policy can limit them.
_OWN = ("plaintext", "ciphertext", "input", "signature", "hmac", "associated_data", "nonce")
_CIPHERS = (operations.encrypt, operations.decrypt, operations.rewrap)
Operation = Callable[[Key, Item], Record]

log = logging.getLogger("holdfast.transit")


async def _apply(operation: Operation, key: Key, item: Item) -> Record:
    if key.kind.family != "rsa":
        return operation(key, item)
    return await asymmetric.using(key.versions[key.latest].private, partial(operation, key, item))


def _is_valid_batch(batch: object) -> bool:
    if not isinstance(batch, list) or not 0 < len(batch) <= _MAX_BATCH:
        return False
    return all(isinstance(entry, dict) for entry in batch)


def _batch_status(operation: Operation, results: list[Record], partial_failure_status: int) -> int | None:
    """Return the status of a batch, or None for success. As in OpenBao, only encryption and decryption can fail."""
    if operation not in (operations.encrypt, operations.decrypt):
        return None
    failures = [result for result in results if "error" in result]
    if not failures:
        return None
    if len(failures) == len(results):
        return 400
    return partial_failure_status


def _batch_item(operation: Operation, data: Item, entry: Item) -> Item:
    """Return the fields for one entry of a batch. As in OpenBao, its plaintext may not be null, but its input may."""
    item = {name: value for name, value in data.items() if name not in _OWN}
    item |= {name: entry[name] for name in _OWN if name in entry}
    if item.get("plaintext") is None:
        item.pop("plaintext", None)
    if operation in _CIPHERS and "key_version" in entry:
        item["key_version"] = entry["key_version"]
    return item


async def _respond(operation: Operation, key: Key, request: MountRequest) -> Response:
    data = {**request.data, **request.params}
    batch = data.get("batch_input")
    if batch is None:
        if operation in (operations.sign, operations.verify):
            data.setdefault("input", "")  # As in OpenBao, only these two default to an empty message.
        return Response(await _apply(operation, key, data))
    if not _is_valid_batch(batch):
        raise ApiError(400, f"invalid batch_input: expected a list of 1 to {_MAX_BATCH} objects")
    partial_failure_status = fields.integer(data, "partial_failure_response_code") or 400
    if not 200 <= partial_failure_status < 600 or partial_failure_status in (204, 304):
        raise ApiError(400, "invalid partial_failure_response_code: expected the status of a response with a body")
    results = []
    with TimeSlicer() as rest:
        for entry in batch:
            item = _batch_item(operation, data, entry)
            try:
                result = await _apply(operation, key, item)
            except ApiError as error:
                result = {"error": str(error)}
                if operation is operations.verify:
                    result["valid"] = False
            results.append(result | {"reference": fields.string(entry, "reference")})
            await rest()
    return Response({"batch_results": results}, status=_batch_status(operation, results, partial_failure_status))


async def _use(operation: Operation, engine: KeyEngine, request: MountRequest) -> Response:
    return await _respond(operation, await management.existing(engine, request.params["name"]), request)


async def _encrypt(engine: KeyEngine, request: MountRequest) -> Response:
    while not (key := await management.find(engine, request.params["name"])):
        request.check_exists(False)
        config = await engine.settings(CONFIG_KEY, _CONFIG)
        if config["disable_upsert"]:
            raise ApiError(400, "encryption key not found")
        key = await management.generated(request)
        response = await _respond(operations.encrypt, key, request)
        items = request.data.get("batch_input") or [request.data]
        if any(item.get("context") for item in items):
            raise ApiError(400, "context would create a derived key, which is not supported; use associated_data")
        results = (response.data or {}).get("batch_results")
        if results and all("error" in result for result in results):
            return response  # Nothing was encrypted, so the key is not stored.
        if await management.add(engine, key):
            return response
    request.check_exists(True)
    return await _respond(operations.encrypt, key, request)


async def _has_key(engine: KeyEngine, params: Mapping[str, str]) -> bool:
    return await management.find(engine, params["name"]) is not None


async def _hash(_: KeyEngine, request: MountRequest) -> Response:
    return Response(operations.digest({**request.data, **request.params}))


async def _random(_: KeyEngine, request: MountRequest) -> Response:
    return random_bytes.respond(request.params, request.data)


def _binary(name: str, about: str) -> Parameter:
    return Parameter(name, help=about, longest=2 * MAX_INPUT_BYTES)


def _batch(mebibytes: int) -> tuple[Parameter, Parameter]:
    return (
        Parameter("batch_input", "[]map", "Several inputs, each with an optional reference.", longest=mebibytes << 20),
        Parameter(
            "partial_failure_response_code", "int", "The status if some of them cannot be encrypted or decrypted."
        ),
    )


_BATCH = _batch(8)
_RESULTS = _batch(10)  # Ciphertexts and signatures make a batch longer, and it must still be accepted.
_VERSION = Parameter("key_version", "int", "The version of the key; the newest by default.")
_CONTEXT = Parameter("context", help="Has no effect, because no key is derived.")
_CIPHER = (
    _VERSION,
    _CONTEXT,
    _binary("associated_data", "Data in base64 that must be the same for decryption."),
    Parameter("nonce", help="Not supported."),
    Parameter("padding_scheme", help="For RSA, only oaep."),
)
_CIPHERTEXT = (_binary("ciphertext", "The result of encrypt."), *_CIPHER, *_RESULTS)
_INPUT = (_binary("input", "The data in base64."), Parameter("algorithm", help="The hash; sha2-256 by default."))
_SIGNATURE = (
    _INPUT[0],
    Parameter("hash_algorithm", help="The hash; sha2-256 by default."),
    Parameter("algorithm", help="Its former name.", same_as="hash_algorithm"),
    Parameter("prehashed", "bool", "The input is already a hash."),
    Parameter("signature_algorithm", help="For RSA: pss, the default, or pkcs1v15."),
    Parameter("salt_length", help="For PSS: auto, hash, or a number of bytes."),
    Parameter("marshaling_algorithm", help="asn1, the default, or jws."),
    _CONTEXT,
)
_PROOFS = (Parameter("signature", help="The result of sign."), Parameter("hmac", help="The result of hmac."))
_USES = (
    ("decrypt/:name", operations.decrypt, "Decrypt data.", _CIPHERTEXT),
    ("rewrap/:name", operations.rewrap, "Encrypt data again with a newer version, without revealing it.", _CIPHERTEXT),
    (
        "datakey/:output/:name",
        operations.data_key,
        "Generate and encrypt a key. The output is wrapped, or plaintext to get the key itself too.",
        (*_CIPHER, Parameter("bits", "int", "Its size: 128, 256 or 512.")),
    ),
    ("hmac/:name hmac/:name/:urlalgorithm", operations.mac, "Compute an HMAC.", (*_INPUT, _VERSION, *_BATCH)),
    ("sign/:name sign/:name/:urlalgorithm", operations.sign, "Sign data.", (*_SIGNATURE, *_BATCH, _VERSION)),
    (
        "verify/:name verify/:name/:urlalgorithm",
        operations.verify,
        "Check a signature or HMAC.",
        (*_SIGNATURE, *_RESULTS, *_PROOFS),
    ),
)


def _stateless_routes() -> Iterator[MountRoute]:
    """Yield the routes that never store anything."""
    route = partial(MountRoute, stateless=always)
    for paths, operation, summary, parameters in _USES:
        for path in paths.split():
            yield route(path, {UPDATE: partial(_use, operation)}, summary, parameters=parameters)
    hash_parameters = (*_INPUT, Parameter("format", help="hex or base64."))
    for path in ("hash", "hash/:urlalgorithm"):
        yield route(path, {UPDATE: _hash}, "Hash data.", parameters=hash_parameters)
    for path in random_bytes.PATHS:
        yield route(path, {UPDATE: _random}, random_bytes.SUMMARY, parameters=random_bytes.PARAMETERS)


class Transit(KeyEngine):
    """Encryption and signatures as a service."""

    kind = "transit"

    async def periodic(self) -> None:
        """Rotate the keys whose auto_rotate_period has passed."""
        with TimeSlicer() as rest:
            for name in await self.view.list(POLICY_PREFIX):
                await rest()
                key = await management.find(self, name)
                if key and key.is_due(time.time()):
                    try:
                        with contextlib.suppress(ApiError):  # It has just been deleted, or the next run tries again.
                            await management.rotate(self, name)
                    except EntryTooLarge:
                        log.warning("the transit key %s has too many versions to be rotated; trim it", name)

    routes = Routes(
        *management.ROUTES,
        MountRoute(
            "encrypt/:name",
            {UPDATE: _encrypt},
            "Encrypt data. With the capability create, this also creates a missing key.",
            parameters=(_binary("plaintext", "The data in base64."), *_CIPHER, *_BATCH, *management.NEW_KEY),
            exists=lambda engine, request: _has_key(engine, request.params),
            stateless=_has_key,
        ),
        *_stateless_routes(),
        settings_route(CONFIG_KEY, CONFIG_KEY, _CONFIG, "Read or change the settings for all keys."),
        *left_out("holdfast sizes its cache of keys by itself", "cache-config"),
        *left_out(
            "holdfast cannot import keys",
            "wrapping_key",
            "keys/:name/import",
            "keys/:name/import_version",
            "byok-export/*path",
        ),
    )
