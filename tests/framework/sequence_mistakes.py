# SPDX-License-Identifier: GPL-3.0-or-later
"""The mistakes and faults that a step can meet, and how each is undone."""

from __future__ import annotations

import contextlib
import datetime
import pathlib
import shutil
import typing as t

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from framework.sequence_access import Access
from framework.sequence_controller import CLUSTER_PORT, Variables
from framework.sequence_network import CUT_OFF_GROUP, Network
from framework.sequence_products import NEW_PLUGIN, Product, ldap_plugin
from framework.sequence_settings import listener_settings
from framework.sequence_steps import NON_VOTER, Mistake
from framework.waiting import until


class Surroundings(t.NamedTuple):
    """The state that mistakes change. `inventories` has the variables at the end of each step."""

    product: Product
    access: Access
    network: Network
    inventories: list[Variables]


class Mishap:
    """One step's mistake or fault, which may be none. It lasts from `begin` to `undo`, and happens only once."""

    def __init__(self, mistake: Mistake, surroundings: Surroundings) -> None:
        self.name, self._subject = mistake
        self._surroundings = surroundings
        self._servers = surroundings.access.servers
        self._controller = self._servers.controller
        self._stack = contextlib.ExitStack()
        self._has_begun = False
        self.is_active = False
        self.edits: Variables = {}
        self.cut_off_host = ""

    def begin(self) -> None:
        if self.name and not self._has_begun:
            self._has_begun = self.is_active = True
            self._stack.enter_context(getattr(self, f"_{self.name}")())

    def undo(self) -> None:
        self.is_active = False
        self._stack.close()

    def keep_ca(self) -> None:
        """Make the other CA the team's own, and give it to the clients."""
        directory = self._controller.ca_cert.parent
        shutil.rmtree(_hidden(directory))
        shutil.copytree(directory, _hidden(directory))
        self._servers.trust_controller()

    @contextlib.contextmanager
    def _distorted(self, distort: t.Callable[[Variables], Variables]) -> t.Iterator[None]:
        self._controller.distort = distort
        yield
        self._controller.distort = dict

    def _outdated(self) -> t.ContextManager[None]:
        """Use the inventory of an earlier step, with this step's own edits."""
        earlier = self._surroundings.inventories[self._subject]
        latest = self._surroundings.inventories[-1]

        def distort(variables: Variables) -> Variables:
            own_edits = {name: value for name, value in variables.items() if value != latest.get(name)}
            return {**earlier, **own_edits}

        return self._distorted(distort)

    def _undefined(self) -> t.ContextManager[None]:
        def distort(variables: Variables) -> Variables:
            return {name: value for name, value in variables.items() if name != self._subject}

        return self._distorted(distort)

    def _edit(self) -> t.ContextManager[None]:
        """Change a variable without a run that applies it."""
        if self._subject == "holdfast_release":
            self.edits = self._surroundings.product.software()
        elif self._subject == "holdfast_plugins":
            self.edits = {self._subject: ldap_plugin(NEW_PLUGIN)}
        else:
            self.edits = {self._subject: listener_settings(f"edit-{len(self._surroundings.inventories)}")}
        return self._distorted(lambda variables: {**variables, **self.edits})

    def _no_home(self) -> t.ContextManager[None]:
        return _set_aside(self._controller.home)

    @contextlib.contextmanager
    def _other_ca(self) -> t.Iterator[None]:
        directory = self._controller.ca_cert.parent
        with _set_aside(directory):
            _write_ca(directory)
            yield

    @contextlib.contextmanager
    def _login_fails(self) -> t.Iterator[None]:
        self._surroundings.access.login_fails = True
        yield
        self._surroundings.access.login_fails = False

    @contextlib.contextmanager
    def _cut_off(self) -> t.Iterator[None]:
        """Cut the cluster traffic of the non-voter, or else of a standby. The controller still reaches its API."""
        servers = self._servers
        standbys = servers.standbys()
        host = self.cut_off_host = NON_VOTER if NON_VOTER in standbys else standbys[-1]
        servers.stop(host)
        servers.boot(host, group=CUT_OFF_GROUP)
        servers.unseal(host, self._controller.shares_file)
        servers.oracle.compare({host: servers.api(host)}, lag=60)

        offset = self._surroundings.inventories[-1][CLUSTER_PORT]
        other_ports = [self._controller.port(other, offset) for other in servers.hosts if other != host]
        with self._surroundings.network.cut(self._controller.port(host, offset), other_ports):
            servers.oracle.write(servers.leader())
            until(lambda: host not in servers.healthy_hosts(), lambda: f"{host} is not cut off")
            yield
        if host in servers.hosts and servers.is_unsealed(host) and servers.active_hosts():
            with contextlib.suppress(TimeoutError):  # The rules judge a server that stays away.
                until(lambda: host in servers.healthy_hosts(), seconds=60)


@contextlib.contextmanager
def _set_aside(directory: pathlib.Path) -> t.Iterator[None]:
    """Hide a directory, as on another controller. Whatever takes its place is deleted afterwards."""
    hidden = directory.rename(_hidden(directory))
    yield
    shutil.rmtree(directory, ignore_errors=True)
    hidden.rename(directory)


def _hidden(directory: pathlib.Path) -> pathlib.Path:
    return directory.with_name(f"{directory.name}-elsewhere")


def _write_ca(directory: pathlib.Path) -> None:
    """Create the CA that the role holdfast_pki would have made for another cluster."""
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "holdfast API CA")])
    now = datetime.datetime.now(datetime.timezone.utc)
    usage = x509.KeyUsage(True, False, False, False, False, True, True, False, False)
    certificate = (
        x509.CertificateBuilder(name, name, key.public_key(), x509.random_serial_number())
        .not_valid_before(now - datetime.timedelta(days=1))
        .not_valid_after(now + datetime.timedelta(days=3649))
        .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        .add_extension(usage, critical=True)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
        .sign(key, hashes.SHA256())
    )
    pem = serialization.Encoding.PEM
    directory.mkdir(0o700)
    (directory / "ca.pem").write_bytes(certificate.public_bytes(pem))
    (directory / "ca.key").touch(0o600)
    (directory / "ca.key").write_bytes(
        key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    )
