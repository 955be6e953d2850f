# SPDX-License-Identifier: GPL-3.0-or-later
"""Parameters for tests that run on holdfast, and also on the OpenBao or Vault in BAO_BIN."""

from __future__ import annotations

import os
import re

import pytest

from framework.single_server import HOLDFAST
from tools.gates.parts import version_of

LIVE = os.environ.get("BAO_BIN", "")
IS_VAULT = "vault" in os.path.basename(LIVE)
IS_OPENBAO = bool(LIVE) and not IS_VAULT
# The version of OpenBao in BAO_BIN, or () for Vault.
OPENBAO_VERSION = tuple(map(int, re.findall(r"\d+", version_of(LIVE))[:3])) if IS_OPENBAO else ()
HAS_LDAP = OPENBAO_VERSION < (2, 7)  # Since then, LDAP, Kerberos and RADIUS are plugins.
PLUGIN = os.environ.get("BAO_PLUGIN", "")  # The TOTP engine as an external plugin, which both products can run.
STANDBY_READS = {"disable_standby_reads": False}  # For holdfast_node_settings. Only OpenBao acts on it.
PRODUCTS = [pytest.param(HOLDFAST, id="holdfast")]
LIVE_GATE = []
if LIVE:
    PRODUCTS.append(pytest.param(LIVE, marks=pytest.mark.live, id="live"))
    LIVE_GATE.append(pytest.param(LIVE, marks=[pytest.mark.live, pytest.mark.gate], id="live"))
