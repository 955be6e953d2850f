# SPDX-License-Identifier: Apache-2.0
"""Loading of the server's configuration from files and the environment into frozen dataclasses.

Top-level and listener settings are parsed here. `storage.registry` and `seals.registry` parse their own blocks. This
package may import those, `http.listener` and `hcl`. Its entry points are `load_config` and `Config`.
"""

from holdfast.config.load import load_config
from holdfast.config.tree import Config
from holdfast.hcl.errors import ConfigError
from holdfast.http.listener import Listener

__all__ = ["Config", "ConfigError", "Listener", "load_config"]
