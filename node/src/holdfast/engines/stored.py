# SPDX-License-Identifier: Apache-2.0
"""The encoding in which secrets engines store values: compact JSON in UTF-8."""

from __future__ import annotations

from holdfast.logical import numbers

encode = numbers.encode
decode = numbers.decode_stored
