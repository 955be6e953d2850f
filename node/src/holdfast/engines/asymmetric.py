# SPDX-License-Identifier: Apache-2.0
"""RSA, ECDSA and Ed25519 keys: generation, checks, and threads for work that would block the event loop."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator
from typing import TypeVar

from cryptography import x509
from cryptography.exceptions import InternalError, InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, padding, rsa
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, PublicFormat

from holdfast.eventloop.compute import ComputePool
from holdfast.logical.response import ApiError, client_gone

PrivateKey = rsa.RSAPrivateKey | ec.EllipticCurvePrivateKey | ed25519.Ed25519PrivateKey
PublicKey = rsa.RSAPublicKey | ec.EllipticCurvePublicKey | ed25519.Ed25519PublicKey
CURVES = {256: ec.SECP256R1(), 224: ec.SECP224R1(), 384: ec.SECP384R1(), 521: ec.SECP521R1()}
SIZES = {"rsa": (2048, 3072, 4096, 8192), "ec": tuple(CURVES), "ed25519": (0,)}  # The first is the default.
_MAX_EXPONENT = 2**31
_MAX_WAITING = 256
MALFORMED = (
    ValueError,
    TypeError,
    LookupError,
    OverflowError,
    RecursionError,
    NotImplementedError,
    InternalError,
    InvalidSignature,
    UnsupportedAlgorithm,
    x509.InvalidVersion,
    x509.DuplicateExtension,
    x509.UnsupportedGeneralNameType,
)
T = TypeVar("T")


class Workers:
    """A pool of threads with a bounded queue."""

    def __init__(self, name: str) -> None:
        self._threads = ComputePool(name)
        self._waiting = 0

    async def run(self, work: Callable[[], T], gone: Callable[[], bool] = bool) -> T:
        """Return the result of `work`, unless the client is `gone` by its turn.

        Raises ApiError 429 if too many wait.
        """

        def unless_gone() -> T:
            if gone():
                raise client_gone()
            return work()

        if self._waiting >= _MAX_WAITING:
            raise ApiError(429, "too many requests are waiting for an RSA key; try again, or use an EC key")
        self._waiting += 1
        try:
            return await self._threads.run(unless_gone)
        finally:
            self._waiting -= 1


# A signature takes milliseconds, and must not wait for keys, which take seconds.
_GENERATORS = Workers("keys")
_SIGNERS = Workers("signatures")


@contextlib.contextmanager
def reading(field: str, expected: str) -> Iterator[None]:
    """Turn the errors of a parser into ApiError 400. Their own text is left out, because it may quote a key."""
    try:
        yield
    except MALFORMED:
        raise ApiError(400, f"invalid {field}: expected {expected}") from None


def size_for(kind: str, bits: int) -> int:
    """Return the size of a new key, where 0 asks for the default. Raises ApiError 400."""
    if kind not in SIZES:
        raise ApiError(400, f"invalid key_type: it must be {' or '.join(SIZES)}")
    if bits and kind != "ed25519" and bits not in SIZES[kind]:
        choices = " or ".join(str(size) for size in sorted(SIZES[kind]))
        raise ApiError(400, f"invalid key_bits: an {kind} key has {choices} bits")
    return bits or SIZES[kind][0]


async def generate(kind: str, bits: int, gone: Callable[[], bool] = bool) -> PrivateKey:
    """Return a new key. Raises ApiError 400 for an unknown type or size."""
    size = size_for(kind, bits)
    if kind == "rsa":
        return await _GENERATORS.run(lambda: rsa.generate_private_key(65537, size), gone)
    if kind == "ec":
        return ec.generate_private_key(CURVES[size])
    return ed25519.Ed25519PrivateKey.generate()


async def using(key: object, work: Callable[[], T]) -> T:
    """Return the result of one operation with a private key. With a large key, it runs in a thread."""
    if getattr(key, "key_size", 0) > SIZES["rsa"][0]:
        return await _SIGNERS.run(work)
    return work()


def describe(key: PublicKey) -> tuple[str, int]:
    """Return a key's type and size."""
    if isinstance(key, ed25519.Ed25519PublicKey):
        return "ed25519", 0
    if isinstance(key, rsa.RSAPublicKey):
        return "rsa", key.key_size
    return "ec", key.key_size


def checked_public(key: object, field: str) -> PublicKey:
    """Return a client's public key. Raises ApiError 400 if its type is unknown, or if it is weak or oversized."""
    if isinstance(key, rsa.RSAPublicKey):
        if SIZES["rsa"][0] <= key.key_size <= SIZES["rsa"][-1] and key.public_numbers().e < _MAX_EXPONENT:
            return key
    elif isinstance(key, ec.EllipticCurvePublicKey):
        nist_curve = CURVES.get(key.key_size)
        if isinstance(key.curve, type(nist_curve)):
            return key
    elif isinstance(key, ed25519.Ed25519PublicKey):
        return key
    raise ApiError(
        400, f"invalid {field}: its key must be RSA with 2048 to 8192 bits, ECDSA on a NIST curve, or Ed25519"
    )


def load_private(text: str) -> PrivateKey:
    """Parse a key in PEM or in OpenSSH's format. Pass it to `check_private` unless it comes from the storage."""
    load = serialization.load_ssh_private_key if "OPENSSH PRIVATE KEY" in text else serialization.load_pem_private_key
    key = load(text.encode(), None, unsafe_skip_rsa_key_validation=True)
    if not isinstance(key, PrivateKey):
        raise ValueError("unknown type of key")
    return key


async def check_private(key: PrivateKey, field: str) -> None:
    """Raise ApiError 400 unless a client's private key is usable.

    The library's own check of an RSA key would stop all threads for up to seconds. This one checks that the numbers fit
    together, and that a signature verifies.
    """
    checked_public(key.public_key(), field)
    if isinstance(key, rsa.RSAPrivateKey):
        with reading(field, "an RSA key whose numbers fit together"):
            if not _numbers_fit(key.private_numbers()):
                raise ValueError
            scheme = padding.PKCS1v15(), hashes.SHA256()
            signature = await using(key, lambda: key.sign(b"", *scheme))
            key.public_key().verify(signature, b"", *scheme)


def _numbers_fit(numbers: rsa.RSAPrivateNumbers) -> bool:
    """Return whether the numbers of an RSA key are in range and agree with each other."""
    modulus = numbers.public_numbers.n
    if not all(1 < number < modulus for number in (numbers.p, numbers.q, numbers.d, numbers.iqmp)):
        return False
    if modulus % 2 == 0 or numbers.p * numbers.q != modulus:
        return False
    if numbers.iqmp * numbers.q % numbers.p != 1:
        return False
    for prime, exponent in ((numbers.p, numbers.dmp1), (numbers.q, numbers.dmq1)):
        if numbers.d % (prime - 1) != exponent:
            return False
        if exponent * numbers.public_numbers.e % (prime - 1) != 1:
            return False
    return True


def private_bytes(key: PrivateKey, encoding: Encoding = Encoding.PEM, *, pkcs8: bool = False) -> bytes:
    """Encode a private key as OpenBao does. Ed25519 has only PKCS #8."""
    if pkcs8 or isinstance(key, ed25519.Ed25519PrivateKey):
        return key.private_bytes(encoding, PrivateFormat.PKCS8, NoEncryption())
    return key.private_bytes(encoding, PrivateFormat.TraditionalOpenSSL, NoEncryption())


def public_pem(key: PublicKey) -> str:
    """Encode a public key as PEM."""
    return key.public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo).decode()
