# SPDX-License-Identifier: Apache-2.0
"""Token issuance for successful logins, and user lockout after failed ones."""
