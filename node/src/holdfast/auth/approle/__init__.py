# SPDX-License-Identifier: Apache-2.0
"""AppRole: a program logs in with the id of its role and a secret id. `paths.py` is the mount."""
