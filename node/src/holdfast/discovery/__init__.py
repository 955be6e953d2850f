# SPDX-License-Identifier: Apache-2.0
"""Discovery of a cluster's servers for `auto_join`, with one file for each provider.

To add a provider, write a file that defines PROVIDER (`types.Provider`) and list it in `registry`, or ship a package
with an entry point. This package knows nothing about joining or storage. Its entry point is `registry.search`.
"""
