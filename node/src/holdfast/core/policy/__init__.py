# SPDX-License-Identifier: Apache-2.0
"""ACL policies: parsing, storage and evaluation."""
