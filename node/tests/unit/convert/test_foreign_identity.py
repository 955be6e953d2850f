# SPDX-License-Identifier: Apache-2.0
"""The buckets in which OpenBao and Vault store entities and groups."""

from __future__ import annotations

import hashlib

import pytest

from holdfast.convert.foreign_identity import _bucket_key


def test_a_bucket_is_named_after_the_first_byte_of_md5_which_hashlib_may_lack(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delattr(hashlib, "md5")
    assert _bucket_key("packer/buckets/", "abc") == "packer/buckets/144"  # MD5 of abc begins with 0x90 (RFC 1321).
