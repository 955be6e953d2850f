# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The declarations of the playbooks build, grow, rolling_restart and shrink."""

from __future__ import annotations

from ....module_utils._base import overrides
from ....module_utils._host.configuration import lasting
from ..._plan import addresses, validation, zones
from ..._plan.inventory.variables import RELEASE_VARIABLES, role_variables
from ..._plan.playbook import Playbook, Repair, Stage, Step
from ..._plan.run_inputs import RunInputs
from ..._plan.validation import SCHEDULE_RULES
from ..configure.playbooks import CONFIG_VARIABLES
from ..configure.rules import check_config
from . import (
    build,
    changes,
    departures,
    election,
    leaderless,
    plugin_change,
    restarts,
    returned,
    rules,
    shrink,
    switchover,
)

SERVER_VARIABLES = (
    *role_variables(),
    *RELEASE_VARIABLES,
    "holdfast_tls_cert",
    "holdfast_tls_key",
    "holdfast_pgp_keys",
    "holdfast_plugins",
    "holdfast_seal",
    "holdfast_audit",
    "holdfast_retry_join",
    "holdfast_environment",
    "holdfast_leave_sealed",
)
BUILD_VARIABLES = (
    *SERVER_VARIABLES,
    "holdfast_allow_ephemeral",
    "holdfast_pki",
    "holdfast_pki_new_ca",
    "holdfast_secret_shares",
    "holdfast_secret_threshold",
    "holdfast_firewall",
    "holdfast_auto_join",
    "holdfast_auto_join_scheme",
    "holdfast_auto_join_port",
    "holdfast_leader_tls_servername",
    "holdfast_extras",
    "holdfast_restart",
    "holdfast_snapshot_schedule",
)
RESTART_CHECKS = (
    overrides.SEAL_TEST,
    overrides.SEAL_CHANGE,
    overrides.KEY_VERIFICATION,
    overrides.AUDIT_CONFLICT,
    overrides.MOUNT_TYPES,
    overrides.DIFFERENCES,
    overrides.POSSIBLE_DIFFERENCES,
    overrides.OLDER_VERSION,
    overrides.ROLLBACK_SNAPSHOT,
    overrides.DAMAGED_FILES,
    overrides.OLDER_CERTIFICATES,
    overrides.CONTROLLER_CLOCK,
    overrides.TAKEOVER,
)
JUDGED_LOSSES = (lasting.SEAL,)  # The plans compare the seal with the one that protects the data.
ZONE_RULES = (zones.check_zones, zones.check_active_zone)
SERVER_RULES = (
    *ZONE_RULES,
    addresses.check_loopback,
    validation.check_unique_settings,
    validation.check_ca_change_covers_all,
    rules.check_pgp_keys_with_seal,
    rules.check_seal_key_storage,
)
BUILD_RULES = (validation.check_in_service, validation.check_managed_servers, *SERVER_RULES, *SCHEDULE_RULES)
BUILD = Playbook[RunInputs](
    "build",
    variables=(*BUILD_VARIABLES, *CONFIG_VARIABLES, "holdfast_remove"),
    overrides=(*RESTART_CHECKS, overrides.CLOSED_PORTS),
    judged_losses=JUDGED_LOSSES,
    rules=(*BUILD_RULES, check_config, validation.check_token_password),
    policies=("members",),
    steps={
        "plan": Step(build.build, Stage.PLAN),
        "judge_installed": Step(leaderless.judge_installed),
        "check_election": Step(election.check_election),
        "check_switchover": Step(switchover.check_after_unseal),
        "instruct_key_holders": Step(build.instruct_key_holders),
        "prepare_mounts": Step(plugin_change.prepare_mounts),
        "move_mounts": Step(plugin_change.move_mounts),
        "wait_for_returned": Step(returned.wait_for_returned),
        "plan_rollback": Step(restarts.plan_rollback_unless_denied, Stage.REVISE),
    },
    creates_cluster=True,
    builds=True,
    proves_keys=True,
    shows_ui=True,
    changes=changes.of_build,
    repairs=Repair.SERVERS,
)
GROW = Playbook[RunInputs](
    "grow",
    variables=BUILD_VARIABLES,
    includes=(BUILD,),
    overrides=BUILD.overrides,
    rules=(*BUILD_RULES, validation.check_ca_is_present, validation.check_token_password),
    policies=("members",),
    steps={**BUILD.steps, "plan": Step(build.grow, Stage.PLAN)},
    builds=True,
    proves_keys=True,
    shows_ui=True,
    changes=changes.of_build,
    repairs=Repair.SERVERS,
)
ROLLING_RESTART = Playbook[RunInputs](
    "rolling_restart",
    variables=(
        *SERVER_VARIABLES,
        "holdfast_reboot",
        "holdfast_reboot_timeout",
        "holdfast_before_host",
        "holdfast_after_host",
    ),
    overrides=RESTART_CHECKS,
    judged_losses=JUDGED_LOSSES,
    rules=(
        validation.check_in_service,
        validation.check_service_is_known,
        *SERVER_RULES,
        rules.check_hook_files,
        validation.check_token_password,
    ),
    policies=("members",),
    steps={
        "plan": Step(build.rolling_restart, Stage.PLAN),
        "plan_rollback": Step(restarts.plan_rollback, Stage.REVISE),
    },
    changes=changes.of_rolling_restart,
    repairs=Repair.SERVERS,
)
SHRINK = Playbook[RunInputs](
    "shrink",
    variables=(
        *role_variables(),
        "holdfast_firewall",
        "holdfast_remove",
        "holdfast_wipe",
        "holdfast_confirm",
    ),
    overrides=(overrides.UNHEALTHY_VOTERS, overrides.TAKEOVER),
    rules=(validation.check_service_is_known, validation.check_removed_hosts, validation.check_removed_hosts_cluster),
    policies=("members",),
    steps={
        "read": Step(shrink.all_hosts, Stage.READ),
        "plan": Step(shrink.shrink, Stage.PLAN),
        "warn_of_logins": Step(departures.warn_of_logins),
        "plan_report": Step(departures.plan_report, Stage.REVISE),
    },
    sends_secrets=False,
    removes_servers=True,
    needs_one_leader=False,
    changes=changes.of_shrink,
)
