# SPDX-License-Identifier: Apache-2.0
"""Shared strategies for Hypothesis."""

from hypothesis import strategies as st

# All that UTF-8 can encode. The default of `st.text` is the same set, but takes seconds to compute in a new clone.
CHARACTERS = st.characters(exclude_categories=["Cs"])
