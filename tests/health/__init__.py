# SPDX-License-Identifier: GPL-3.0-or-later
"""A seeded test of `status` on real hosts, which knows none of its rules.

After random changes, a healthy cluster must keep its promise, and the remedies for a broken one must do no harm.
"""
