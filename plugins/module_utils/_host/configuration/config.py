# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The paths and addresses of a server, from the options of holdfast_node. No I/O."""

from __future__ import annotations

import dataclasses
import typing as t

from ..._base.address import endpoint, listener, url
from ..._base.products import HOLDFAST, Product

Options = t.Mapping[str, t.Any]

MANAGED = "# Managed by Ansible, with holdfast.raft.holdfast_node: changes made here do not last."

SYSTEMD = "/etc/systemd/system"
# The defaults that are named after the product.
NAMED = {
    "prefix": "/opt/holdfast",
    "config_dir": "/etc/holdfast",
    "data_dir": "/var/lib/holdfast",
    "run_dir": "/run/holdfast",
    "log_dir": "/var/log/holdfast",
    "user": "holdfast",
}


def named(options: Options, kind: Product) -> dict[str, t.Any]:
    """Return the options with the default directories and account named after the product `kind`.

    For OpenBao, for example, /etc/holdfast becomes /etc/openbao.
    """
    renamed = {name: value.replace("holdfast", kind.word) for name, value in NAMED.items() if options[name] == value}
    return {**options, **renamed}


@dataclasses.dataclass(frozen=True)
class InstancePaths:
    """The directories, files and systemd unit name of one server instance on a host."""

    config: str
    data: str
    run: str
    log: str
    unit: str
    kind: Product = HOLDFAST

    @classmethod
    def of(cls, options: Options, kind: Product = HOLDFAST) -> InstancePaths:
        name = options["instance"]

        def below(option: str) -> str:
            return f"{options[option].rstrip('/')}/{name}"

        unit = kind.word if name == "default" else f"{kind.word}-{name}"
        data = (options.get("storage_path") or below("data_dir")).rstrip("/")
        return cls(below("config_dir"), data, below("run_dir"), below("log_dir"), options.get("unit") or unit, kind)

    @property
    def unit_stem(self) -> str:
        """Return the beginning of the unit's name, which the product's other instances share."""
        return self.kind.word if self.unit.startswith(self.kind.word) else self.unit

    @property
    def configuration(self) -> str:
        return f"{self.config}/{self.kind.word}.hcl"

    @property
    def environment(self) -> str:
        return f"{self.config}/environment"

    @property
    def ca(self) -> str:
        return f"{self.config}/ca.pem"

    @property
    def certificate(self) -> str:
        return f"{self.config}/tls.pem"

    @property
    def key(self) -> str:
        return f"{self.config}/tls.key"

    @property
    def owed(self) -> str:
        """Return the path of the marker file that exists while the server still has to reload its changed files."""
        return f"{self.config}/reload"

    @property
    def kept(self) -> str:
        """Return the directory that holds copies of the server's previous configuration files, for a rollback."""
        return f"{self.config}/previous"

    @property
    def before_adoption(self) -> str:
        """Return the directory that records the unit which this collection has replaced."""
        return f"{self.config}/before-adoption"

    @property
    def removing(self) -> str:
        """Return the path of the marker file that exists once the removal of an adopted server has begun."""
        return f"{self.config}/removing"

    @property
    def unit_file(self) -> str:
        return f"{SYSTEMD}/{self.unit}.service"

    @property
    def log_file(self) -> str:
        return f"{self.log}/{self.kind.word}.log"


class Addresses(t.NamedTuple):
    """A server's advertised addresses and listen addresses."""

    api: str
    cluster: str
    listen: str
    cluster_listen: str

    @classmethod
    def of(cls, options: Options) -> Addresses:
        """Read the addresses from the options.

        By default, the cluster port is the API port plus one, and listeners use all addresses.
        """
        api = url(options["api_addr"])
        cluster_port = endpoint(api)[1] + 1
        if options["cluster_addr"]:
            cluster = url(options["cluster_addr"], cluster_port)
        else:
            cluster = url(api, cluster_port, keep=False)
        return cls(
            api,
            cluster,
            options["listen_address"] or listener(api),
            options["cluster_listen_address"] or listener(cluster),
        )
