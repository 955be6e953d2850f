# SPDX-License-Identifier: GPL-3.0-or-later
"""Makes Ansible's programs collect garbage less often, which saves about a quarter of their start-up time in tests.

Python imports this file if its directory is on PYTHONPATH. Servers keep the default, because tests watch their memory.
"""

from __future__ import annotations

import gc
import os
import sys

if os.path.basename(sys.argv[0]).startswith(("ansible", "molecule")):
    gc.set_threshold(100_000, 50, 100)
