# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The texts that the collection recognises in the errors and logs of the servers.

Each line ends with the releases of OpenBao (O), Vault (V) and holdfast (H) whose program contains all of its texts.
Other releases may have them too.
"""

from __future__ import annotations

import re

# Leaders and standbys
# A standby knows no leader to forward to.
NO_ACTIVE_NODE = "active cluster node not found"  # O2.6.2 V2.0.1 H0.8.0
# OpenBao forwards a client's request after this error, but not a request for help.
WOULD_FORWARD = "please forward to the active node"  # O2.6.2 V2.0.1
LOST_LEADERSHIP = ("leader", "active node", "not active", "context canceled", "read-only", "readonly")  # O2.6.2 V2.0.1
IS_STANDBY = "standby"  # O2.6.2 V2.0.1 H0.8.0

# Joins and roles
NO_LEADER_IN_STORAGE = "unable to fetch leadership entry"  # O2.6.2 V2.0.1 H0.8.0
# This is the only error for a leader that the joining server cannot talk to.
NO_CHALLENGE = "failed to get raft challenge"  # O2.6.2 V2.0.1 H0.8.0
ALREADY_NON_VOTER = "already a non-voter"  # O2.6.2 V2.0.1 H0.8.0
ALREADY_VOTER = "is not a non-voter"  # O2.6.2 H0.8.0
# A server that still waits for the data of its join says this when it gets unseal keys.
NO_STORED_KEYS = "invalid key size 0"  # O2.6.2 V2.0.1
# The leader has accepted this server's answer before.
CHALLENGE_IS_USED = "no expected answer for the server id"  # V2.0.1
# The joining server has a member's cluster address, and the leader cannot do without that member.
ADDRESS_OF_A_NEEDED_VOTER = "would require removal of too many servers"  # O2.6.2 V2.0.1
ALREADY_BOOTSTRAPPED = "cluster already has state"  # O2.6.2 V2.0.1 H0.8.0
MUST_JOIN = "form a cluster; join it"  # H0.8.0

# Seals and keys
# An unsealed OpenBao also returns this for its seal status if its keys do not open its data.
CANNOT_DECRYPT = "message authentication failed"  # O2.6.2 V2.0.1 H0.8.0
WRONG_UNSEAL_KEY = (CANNOT_DECRYPT, "invalid key", "combined key", "decrypting challenge")  # O2.6.2 V2.0.1 H0.8.0
# An unsealed standby returns this for its seal status until the leader has finished a seal migration.
SEAL_MIGRATION_PENDING = "barrier seal type of"  # O2.6.2 V2.0.1
NO_SEAL_MIGRATION = "no seal migration is in progress"  # H0.8.0
# The server has missed a new data key.
NO_DATA_KEY = "no decryption key available for term"  # O2.6.2 V2.0.1
# The cluster cannot decrypt the snapshot's sealed checksums.
FOREIGN_SNAPSHOT = "could not verify hash file"  # O2.6.2 V2.0.1 H0.8.0

# Requests
READ_TIMED_OUT = "i/o timeout"  # O2.6.2 V2.0.1
RATE_LIMITED = "rate limit quota exceeded"  # O2.6.2 V2.0.1
NO_NETWORK = (  # O2.6.2 V2.0.1
    "dial ",
    "error verifying connection",
    "connection refused",
    "network is unreachable",
    "no such host",
)
UNSUPPORTED_PATH = "unsupported path"  # O2.6.2 V2.0.1 H0.8.0
# The mount does not exist, or the server is too old.
NO_SUCH_PATH = ("no handler for route", UNSUPPORTED_PATH)  # O2.6.2 V2.0.1 H0.8.0
# The community edition of Vault declares such paths too.
ENTERPRISE_ONLY = "enterprise-only feature"  # V2.0.1

# Tokens
BAD_TOKEN = "bad token"  # O2.6.2 V2.0.1 H0.8.0
UNKNOWN_ACCESSOR = (  # O2.6.2 V2.0.1 H0.8.0
    "invalid accessor",
    BAD_TOKEN,
    "token not found",
    "failed to find accessor entry",
)
INVALID_TOKEN = "invalid token"  # O2.6.2 V2.0.1 H0.8.0

# Mounts, plugins and namespaces
PATH_IN_USE = "already in use"  # O2.6.2 V2.0.1 H0.8.0
MOUNT_JUST_REMOVED = ("route entry not found", "tainted")  # O2.6.2 V2.0.1 H0.8.0
PLUGIN_NOT_IN_CATALOG = "plugin not found"  # O2.6.2 V2.0.1 H0.8.0
PLUGIN_NOT_LOADED = "backend is nil"  # O2.6.2 V2.0.1
FROM_LOADED_PLUGIN = (UNSUPPORTED_PATH, "unsupported operation")  # O2.6.2 V2.0.1 H0.8.0
NAMESPACE_SEALED = "namespace is sealed"  # O2.6.2
NO_NAMESPACE_SEAL = (
    "not sealable",  # O2.6.2
    "doesn't exist",  # O2.6.2 V2.0.1
)

# Secrets engines
# The mount is upgrading, or waits for its primary to do so.
KV_UPGRADING = "from non-versioned to versioned data"  # O2.6.2 V2.0.1 H0.8.0
CAS_ERROR = "check-and-set"  # O2.6.2 V2.0.1 H0.8.0
CAS_REQUIRED = "check-and-set parameter required"  # O2.6.2 V2.0.1 H0.8.0
METADATA_CAS_ERROR = "metadata_cas"  # O2.6.2 H0.8.0
# The transit key was imported without its private half.
NO_PRIVATE_KEY = "private part"  # O2.6.2 V2.0.1
NO_DEFAULT_ISSUER = "no default issuer"  # O2.6.2 V2.0.1 H0.8.0
NO_SSH_CA = ("configured", NO_DEFAULT_ISSUER)  # O2.6.2 V2.0.1 H0.8.0
# The SSH engine says so with the status 400.
NOT_CONFIGURED = (
    "haven't been configured",  # O2.0.0 V2.0.1 H0.8.0
    NO_DEFAULT_ISSUER,
)
# Some engines report a missing object with the status 400 or 500. These are general phrases, of no particular release.
NO_SUCH_OBJECT = re.compile(
    r"not found|not find|not exist|no such|unable to find|(not|n't)( been| yet)? (configured|set)|no .* configured"
)

# The log: starting and unsealing
NOT_A_BOOLEAN = re.compile(r"(?i)bool|unknown type")  # O2.6.2 V2.0.1
# An elected server cannot become active.
SETUP_FAILED = "post-unseal setup failed"  # O2.6.2 V2.0.1
UNSEAL_FAILED = (
    "failed to unseal",  # O2.6.2 V2.0.1
    "seal does not work",  # H0.8.0
)
SEAL_SETUP_FAILED = (
    "configuring seal",  # O2.6.2 V2.0.1
    "parsing seal configuration",  # V2.0.1
)
UNSEALED = "vault is unsealed"  # O2.6.2 V2.0.1 H0.8.0
KEYS_LOADED = ("server started", UNSEALED, "upgraded to new key term", "done reloading root key")  # O2.6.2 V2.0.1
SEAL_TEST_FAILED = (
    "seal health test value",  # O2.6.2
    "seal wrapper health check failed",  # V2.0.1
)
# After one of these, a failed periodic test of the seal no longer counts.
SEAL_TEST_OUTDATED = ("healthy again", "post-unseal setup complete", "pre-seal teardown", UNSEALED)  # O2.6.2 V2.0.1
DAMAGED_DATA = (
    "error_code=damaged_data",  # H0.8.0
    "invalid database",  # O2.6.2 V2.0.1
)

# The log: other members
# The other member lacks this TLS key of the cluster port.
UNKNOWN_CLUSTER_KEY = "unrecognized name"  # O2.6.2 V2.0.1
# A healthy server logs these while another one is down.
PEER_IS_DOWN = (
    "failed to heartbeat",  # O2.6.2 V2.0.1
    "failed to make requestvote",  # O2.6.2 V2.0.1
    "failed to appendentries",  # O2.6.2 V2.0.1
    "failed to pipeline",  # O2.6.2 V2.0.1
    "forward",  # O2.6.2 V2.0.1 H0.8.0
    "peer",  # O2.6.2 V2.0.1 H0.8.0
)
# A server logs these whenever it seals, stops or steps down.
ROUTINE_ERRORS = ("transport shutdown", "raft rpc layer closed", "unlocking ha lock failed")  # O2.6.2 V2.0.1

# The log: audit devices
# Vault logs only a stack trace if it cannot audit the request for a root token.
AUDIT_FAILED = ("failed to audit", "handleAuditNonLogical")  # O2.6.2 V2.0.1
AUDIT_FILE_DENIED = re.compile(r'unable to open \\*"(.+?)\\*" for writing.*permission denied')  # O2.6.2 V2.0.1
