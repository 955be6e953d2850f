# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The changes that a run of configure or policies has made. No I/O."""

from __future__ import annotations

import typing as t

from ..._plan.changes import has_changed, result_of
from ..._plan.plan import Plan
from ..._plan.playbook import Change
from ..._plan.run_inputs import RunInputs


def of_configure(inputs: RunInputs, _plan: Plan) -> t.Iterator[Change]:
    result = result_of(inputs, "_hf_configured")  # It is large, so only one host's copy is read.
    if result.get("secrets_refused"):  # Only a rebuild goes on after that.
        yield Change(warning=f"holdfast_config is not applied yet, so run the playbook configure. {result['msg']}")
    elif result.get("changed"):
        yield Change("applied holdfast_config")


def of_policies(inputs: RunInputs, _plan: Plan) -> t.Iterator[Change]:
    if names := result_of(inputs, "_hf_policies").get("written"):
        yield Change(f"stored the policies {', '.join(names)}")
    if has_changed(inputs, "_hf_token_role"):
        yield Change("stored the token role holdfast-snapshot")
