# SPDX-License-Identifier: Apache-2.0
"""The AppRole auth method, in which a program logs in with a role ID and a secret ID. The backend is in `paths.py`."""
