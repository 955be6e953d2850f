# SPDX-License-Identifier: Apache-2.0
"""The entry point of `python -m bench`. See bench.bench."""

import sys

from bench.bench import main

sys.exit(main())
