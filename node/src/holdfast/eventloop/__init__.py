# SPDX-License-Identifier: Apache-2.0
"""Tools that keep the event loop responsive: time slicing, fair scheduling, keyed locks, a watchdog and a clock."""
