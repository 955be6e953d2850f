# SPDX-License-Identifier: Apache-2.0
"""Joining a cluster: the joiner with its retries, and the leader's side that challenges and admits it.

This package also holds the CA of the cluster port. It may import `seals`, `storage` and `logical`; anything from the
core is passed in. Its entry points are `joiner.Joiner`, `challenger.Challenger`, `ca.ClusterCa` and `params.parse`.
"""
