# SPDX-License-Identifier: Apache-2.0
"""The names that a request or its CSR asks for, and their form in a certificate. This module does no I/O."""

from __future__ import annotations

import ipaddress
import re
import warnings
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

from cryptography import x509
from cryptography.x509.name import _ASN1Type
from cryptography.x509.oid import NameOID

from holdfast.engines.asymmetric import reading
from holdfast.engines.pki import encoding
from holdfast.engines.pki.parsing import Csr
from holdfast.engines.pki.strict_der import MAX_ELEMENTS, PRINTABLE
from holdfast.framework.records import Record, texts
from holdfast.logical import fields
from holdfast.logical.response import ApiError

LABEL = r"(?!-)[A-Za-z0-9-]++(?<!-)"
HOSTNAME = re.compile(rf"(?:\*\.)?{LABEL}(?:\.{LABEL})*\.?")
SUBJECT = {
    "country": NameOID.COUNTRY_NAME,
    "province": NameOID.STATE_OR_PROVINCE_NAME,
    "locality": NameOID.LOCALITY_NAME,
    "street_address": NameOID.STREET_ADDRESS,
    "postal_code": NameOID.POSTAL_CODE,
    "organization": NameOID.ORGANIZATION_NAME,
    "ou": NameOID.ORGANIZATIONAL_UNIT_NAME,
}
_WIDE_SPACES = re.compile("[\u00a0\u2000-\u200a\u202f\u3000]")
_NAME_AND_ADDRESS = re.compile(r"[^@]+[(<][^@(<]+@[^@]+[)>]")  # Such a common name is no email address.
_OTHER = re.compile(r"([0-9.]+);UTF-?8:(.*)", re.IGNORECASE)
_MAX_NAMES = 1000
_MAX_CHARS = 2048
_MAX_DNS_CHARS = 253
_MAX_LABEL_CHARS = 63
_MAX_TOTAL_CHARS = 65_536
_MAX_NON_ASCII_CHARS = 2048  # Punycode is slow.
MAX_SUBJECT_VALUES = MAX_ELEMENTS

# OpenBao issues a common name of more than 64 characters, which many host names in Kubernetes have.
warnings.filterwarnings("ignore", "Attribute's length must be")


@dataclass(slots=True)
class Names:
    """All names of one certificate. `ignored` has the entries of alt_names that are no host names."""

    common: str = ""
    serial: str = ""
    user_ids: list[str] = field(default_factory=list)
    dns: list[str] = field(default_factory=list)
    emails: list[str] = field(default_factory=list)
    addresses: list[ipaddress.IPv4Address | ipaddress.IPv6Address] = field(default_factory=list)
    uris: list[str] = field(default_factory=list)
    others: list[tuple[str, str]] = field(default_factory=list)
    ignored: list[str] = field(default_factory=list)

    @classmethod
    def requested(cls, role: Record, data: Mapping[str, Any], csr: Csr | None) -> Names:
        """Collect the names from where the role says. Raises ApiError 400 if one is malformed or too long."""
        names = cls(fields.string(data, "common_name"), fields.string(data, "serial_number"), _listed(data, "user_ids"))
        names.others = [other_name(text, "other_sans") for text in _listed(data, "other_sans")]
        if csr is not None:
            names._take_subject(role, csr.subject)
        _bounded([names.common], "common_name")
        _bounded([names.serial], "serial_number")
        from_csr = csr if role["use_csr_sans"] else None
        if from_csr is not None and from_csr.alternatives:
            names._take_alternatives(from_csr)
        is_alternative = names.common and not _NAME_AND_ADDRESS.fullmatch(names.common)
        if is_alternative and not fields.boolean(data, "exclude_cn_from_sans"):
            names._add(names.common, "common_name")
        if from_csr is None:
            alt_names = _listed(data, "alt_names")
            non_ascii_count = sum(len(name) - len(name.encode("ascii", "ignore")) for name in alt_names)
            if non_ascii_count > _MAX_NON_ASCII_CHARS:
                raise ApiError(400, "invalid alt_names: too many characters are outside ASCII; send them as Punycode")
            for name in alt_names:
                if not names._add(name, "alt_names"):
                    names.ignored.append(name)
            names.uris = _listed(data, "uri_sans", ascii_only=True)
            with reading("ip_sans", "IP addresses"):
                names.addresses = [_address(text) for text in _listed(data, "ip_sans")]
        return names

    def _take_subject(self, role: Record, subject: x509.Name) -> None:
        values = [(attribute.oid, str(attribute.value)) for attribute in subject]
        last = dict(values)
        if role["use_csr_common_name"]:
            self.common = last.get(NameOID.COMMON_NAME) or self.common
        if not self.serial and role.get("serial_number_source") != "json":
            self.serial = last.get(NameOID.SERIAL_NUMBER, "")
        if not self.user_ids:
            user_ids = [value for oid, value in values if oid == NameOID.USER_ID]
            self.user_ids = _bounded(user_ids, "csr")

    def _take_alternatives(self, csr: Csr) -> None:
        def names_of(kind: type[x509.GeneralName]) -> list[str]:
            values = [str(name.value) for name in csr.alternative(kind)]
            return _bounded(values, "csr", ascii_only=True)

        self.dns = names_of(x509.DNSName)
        self.emails = names_of(x509.RFC822Name)
        self.uris = names_of(x509.UniformResourceIdentifier)
        addresses = names_of(x509.IPAddress)
        with reading("csr", "single IP addresses, and other names in UTF-8"):
            self.addresses = [_address(text) for text in addresses]
            for name in csr.alternative(x509.OtherName):
                if name.value[0] != encoding.UTF8:
                    raise ValueError
                self.others.append((name.type_id.dotted_string, encoding.content(name.value).decode()))
        _bounded([value for _, value in self.others], "csr")

    def _add(self, name: str, field: str) -> bool:
        if "@" in name:
            self.emails += _bounded([name], field, ascii_only=True)
            return True
        host = to_ascii(name)
        if not host:
            raise ApiError(400, f"invalid {field}: a name has at most 253 characters, and 1 to 63 between two dots")
        if not HOSTNAME.fullmatch(host):
            return False
        self.dns.append(host)
        return True

    def subject(self, role: Record) -> x509.Name:
        """Return the subject, with the order and the string types that OpenBao uses."""
        parts = [(oid, role[name]) for name, oid in SUBJECT.items() if role[name]]
        parts += [(NameOID.COMMON_NAME, [self.common]), (NameOID.SERIAL_NUMBER, [self.serial])]
        parts += [(NameOID.USER_ID, [user_id]) for user_id in self.user_ids]
        return x509.Name([_attributes(oid, values) for oid, values in parts if any(values)])

    def alternatives(self) -> list[x509.GeneralName]:
        """Return the subject alternative names. Host names keep their order."""
        with reading("common_name or alt_names", "email addresses such as ada@example.com"):
            emails = [x509.RFC822Name(name) for name in sorted(set(self.emails))]
        alternatives: list[x509.GeneralName] = []
        for oid, value in self.others:
            der = encoding.element(encoding.UTF8, value.encode())
            alternatives.append(x509.OtherName(x509.ObjectIdentifier(oid), der))
        alternatives += [x509.DNSName(host) for host in dict.fromkeys(self.dns) if host]
        alternatives += emails
        alternatives += [x509.IPAddress(address) for address in self.addresses]
        alternatives += [x509.UniformResourceIdentifier(uri) for uri in self.uris]
        return alternatives


def to_ascii(name: str) -> str:
    """Return a name with Punycode in place of other characters than ASCII, or "" if DNS does not allow its length."""
    if len(name) <= _MAX_LABEL_CHARS and name.isascii():  # This is the usual case.
        return "" if ".." in f".{name}" else name
    labels = name.removesuffix(".").split(".")
    if len(name) > _MAX_DNS_CHARS + 1 or max(map(len, labels)) > _MAX_LABEL_CHARS:
        return ""
    labels = [_ascii_label(label) for label in labels]
    if not all(0 < len(label) <= _MAX_LABEL_CHARS for label in labels):
        return ""
    ascii_name = ".".join(labels)
    if len(ascii_name) > _MAX_DNS_CHARS:
        return ""
    return ascii_name + "." if name.endswith(".") else ascii_name


def _ascii_label(label: str) -> str:
    if label.isascii():
        return label
    return "xn--" + label.encode("punycode").decode()


def other_name(text: str, field: str) -> tuple[str, str]:
    """Return the OID and the value of `OID;UTF8:value`. Raises ApiError 400."""
    with reading(field, "names such as 1.3.6.1.4.1.311.20.2.3;UTF8:ada@example.com"):
        match = _OTHER.fullmatch(text)
        if not match:
            raise ValueError
        return x509.ObjectIdentifier(match[1]).dotted_string, match[2]


def address_text(text: str) -> str:
    """Return the one spelling of an IP address that policies compare. Any other text stays as it is."""
    try:
        return str(_address(text))
    except ValueError:
        return text


def _address(text: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address:
    if "%" in text:  # A certificate cannot hold a zone.
        raise ValueError
    address = ipaddress.ip_address(text)
    return getattr(address, "ipv4_mapped", None) or address


def _attributes(oid: x509.ObjectIdentifier, values: Iterable[str]) -> x509.RelativeDistinguishedName:
    attributes = []
    for value in dict.fromkeys(values):
        if value:
            string_type = _ASN1Type.PrintableString if PRINTABLE.fullmatch(value) else _ASN1Type.UTF8String
            attributes.append(x509.NameAttribute(oid, value, string_type, _validate=False))
    return x509.RelativeDistinguishedName(attributes)


def _listed(data: Mapping[str, Any], field: str, *, ascii_only: bool = False) -> list[str]:
    if field not in data:
        return []
    names = [name for name in texts(data, field) if name]
    return _bounded(names, field, ascii_only=ascii_only)


def _bounded(names: list[str], field: str, *, ascii_only: bool = False) -> list[str]:
    if len(names) > _MAX_NAMES:
        raise ApiError(400, f"invalid {field}: it has more than {_MAX_NAMES} names")
    if sum(map(len, names)) > _MAX_TOTAL_CHARS:
        raise ApiError(400, f"invalid {field}: its names have more than {_MAX_TOTAL_CHARS} characters in all")
    for name in names:
        is_printable = name.isprintable() or _WIDE_SPACES.sub("", name).isprintable()
        if len(name) > _MAX_CHARS or not is_printable or (ascii_only and not name.isascii()):
            kind = "ASCII characters" if ascii_only else "characters"
            raise ApiError(400, f"invalid {field}: a name must have at most {_MAX_CHARS} printable {kind}")
    return names
