# SPDX-License-Identifier: GPL-3.0-or-later
"""The actions for scenario steps. Each public method is an action, and its parameters are the step's keys."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import itertools
import json
import logging
import math
import os
import pathlib
import re
import secrets
import shutil
import signal
import subprocess
import threading
import time
import typing as t

import requests
from framework import layouts, login, secret_search, used_vault
from framework.ageing import expire_token
from framework.oracle import Listing, Model, Oracle
from framework.release_mirror import Mirror
from framework.secret_search import Secret
from framework.single_server import Api, kms_seal
from framework.takeover import counted_voters, each_voter_leads
from framework.waiting import until
from health.cases import of_seed
from health.cluster import Cluster
from health.trial import Trials

from . import jobs, leaks, plugins, speed, voters
from .bucket import PORT as S3_PORT
from .bucket import Bucket
from .detector import KEYS, Detector
from .lab import NETWORK, OURS, Lab, Play
from .ledger import Span
from .link import Link
from .packages import THEIRS, publish
from .quiet import noise_in
from .recorder import CONTROLLER, EVENTS, OUTPUT, Place, Recorder
from .unmanaged import Unmanaged
from .waits import Waits

RATE_WINDOW = 5  # The seconds before a cut in which no playbook runs, and the writes are counted.
MESSAGE = re.compile(r'FAILED! => .*"msg": ("(?:[^"\\]|\\.)*")')  # A failed task's error, in JSON.
UNIT = "$(ls /etc | grep -x -e holdfast -e openbao -e vault)"  # The server's unit, for a host's shell.


class Unexpected(Exception):
    """An error for a scenario that did not go as its file specifies."""


class Outage(t.NamedTuple):
    """The seconds of an outage, without and with the time that servers waited for a busy CPU.

    The limit applies to the former.
    """

    own: float
    whole: float

    def __str__(self) -> str:
        busy = f" ({self.whole:.2f} s on this busy machine)" if self.whole - self.own > 0.1 else ""
        return f"{max(self.own, 0):.2f} s{busy}"


class Saved(t.NamedTuple):
    """The time when a snapshot was saved, and the oracle's data in it."""

    span: Span
    model: Model


class Actions:
    """The state of one scenario.

    After each play, every member must agree with the oracle, and outages since the last play are checked.
    """

    def __init__(self, lab: Lab, bound: float) -> None:
        self._lab, self._bound = lab, bound
        self._detector = Detector(fresh=lab.service == OURS)
        self._judged = 0.0
        self._oracle = Oracle()
        self._report = ""  # The output of the last play.
        self._is_quiet = False
        self._saved: dict[str, Saved] = {}  # The snapshots, keyed by file name.
        # When the cluster's data was saved and restored, for each restore or failover that has undone writes.
        self._rollbacks = [(Span(0, 0), Span(0, 0))]
        self._waits = Waits()
        self._bucket: Bucket | None = None
        self._mirrors: list[Mirror] = []
        self._services = contextlib.ExitStack()  # They end with the scenario's namespaces.
        self._ldap_settings: dict[str, str] = {}
        self._ldap_paths: list[str] = []
        self._logins: plugins.Logins | None = None
        self._every = 0
        self._job_numbers = itertools.count(1)
        self._repository_files: dict[str, str] = {}
        self._job_token = ""
        self._link: Link | None = None
        self._cut = math.inf  # When the link between the sites was cut.
        self._cut_off: list[str] = []  # The members that the clients avoid until they are taken back.
        self._roles_changed = 0.0  # The Unix time when the last switchover, failover or return ended.
        self._secrets: set[Secret] = set()
        self._recorder: Recorder | None = None
        self._own_files: leaks.Places = {}
        self.longest = Outage(0, 0)

    @functools.cached_property
    def _unmanaged(self) -> Unmanaged:
        if not self._lab.layout:
            raise Unexpected("this step needs a scenario with a layout")
        return Unmanaged(self._lab, self._lab.layout)

    def hosts(self, hosts: dict[str, str], traits: t.Sequence[str] = (), ipv6: bool = False) -> None:
        """Create bare machines (name -> Debian suite) and add them to the inventory group.

        A lost host gets a new machine. traits.py describes the `traits`. With `ipv6`, these and all later machines
        have no IPv4 address.
        """
        if ipv6:
            self._lab.use_ipv6()
        for machine in [self._lab.build(name, suite, traits) for name, suite in hosts.items()]:
            machine.wait()
        self._lab.members += [name for name in hosts if name not in self._lab.members]

    def members(self, names: list[str]) -> None:
        """Set the hosts of the inventory group. All other hosts move to the group of retired hosts."""
        self._lab.retired = [name for name in self._lab.members if name not in names]
        self._lab.members = names

    def variables(self, variables: dict[str, t.Any]) -> None:
        """Set inventory variables for all later plays."""
        self._lab.variables.update(variables)

    def export(self, files: dict[str, str]) -> None:
        """Set only these environment variables for later plays. Each names a file in the administrator's home."""
        self._lab.exported = {name: str(self._lab.home / file) for name, file in files.items()}

    def install(self, names: list[str]) -> None:
        """Make these hosts a cluster in the scenario's layout, without the collection, and start the clients."""
        self._unmanaged.install(names)
        files = layouts.describe(self._lab.layout).files
        for kind, text in ((secret_search.CREDENTIAL, layouts.SECRET), (secret_search.SEAL_KEY, layouts.SEAL_KEY)):
            if any(text in (file.content or "") for file in files):
                self._secrets.add(secret_search.from_text(kind, "the layout's", text))
        self._judge(math.inf, unsealed=False, without=())

    def inventory(self, file: str, added: list[str] | None = None) -> None:
        """Let later plays use this file in the administrator's home unedited, or the lab's inventory if it is empty.

        The hosts in `added` go into a second file, with certificates of the layout's CA. After a step `release`, the
        plays get its file with `-e`.
        """
        self._lab.inventories = [file] if file else []
        if file and layouts.SECRET in (self._lab.home / file).read_text():
            raise Unexpected(f"{file} contains a value of the servers' environment")
        if added:
            self._lab.inventories.append(self._unmanaged.write_added_hosts(added))

    def adopted(self, count: int) -> None:
        """Check that this many of the layout's servers run the collection's copy of the program.

        The cluster's ID, name, version, seal and members must be the same as after `install`, and its audit log must
        grow.
        """
        names = self._unmanaged.adopted_hosts()
        if len(names) != count:
            raise Unexpected(f"the adopted servers are {names}, but there should be {count}")
        if differences := self._unmanaged.changed_identity():
            raise Unexpected("; ".join(differences))
        self._unmanaged.wait_for_audit()

    def unchanged(self, host: str, removed: bool = False) -> None:
        """Check that one host or `all` have the same files and accounts as after `install`, and none of ours.

        With `removed`, the unit must be stopped and disabled, and the server's data must be gone.
        """
        for name in self._lab.members if host == "all" else [host]:
            if differences := self._unmanaged.changed_files(name, removed):
                raise Unexpected("\n  ".join([f"{name} has changed:", *differences]))

    def release(self, name: str) -> None:
        """Select the release that later plays install.

        - `this`: the checkout
        - `previous`: the last released version, with its own playbooks
        - `0.5.0`: likewise, the last one with known leaks
        - `next` or `broken`: a modified copy of the checkout
        - `live`: an OpenBao or Vault release file
        - `older`: an earlier version of that product
        - `vault`: Vault, whichever product `live` is
        - `older_vault`: an earlier version of that, which the layouts of Vault run
        - `openbao`: BAO_BIN, which must be OpenBao
        """
        self._lab.release, self._detector.fresh = name, name not in THEIRS

    def mirror(self, release: str) -> None:
        """Publish an OpenBao or Vault release on a signed mirror, and let later plays install it by its version."""
        self.release(release)
        place, bastion = self._lab.place / f"mirror-{release}", self._lab.bastion
        mirror = bastion.call_outside(lambda: Mirror(place)) if bastion else Mirror(place)
        self._mirrors.append(mirror)
        self._lab.variables.update(publish(self._lab.packages.archives[release], place, mirror.url))

    def publish_plugins(self, entries: list[str]) -> None:
        """Put these plugins of BAO_PLUGINS on a signed mirror, for holdfast_plugins in later plays."""
        executables = {entry: plugins.executable(entry) for entry in entries}
        self._lab.variables.update(plugins.publish(executables, self._lab.place / "plugins"))

    def key_service(self, seal: str) -> None:
        """Start moto's AWS KMS, and give later plays the seal `awskms` with its key."""
        logging.getLogger("werkzeug").setLevel(logging.ERROR)  # It would print every request.
        self._lab.variables["holdfast_seal"] = {seal: self._services.enter_context(kms_seal(f"{NETWORK}1"))}
        self._lab.variables["holdfast_environment"] = {"AWS_EC2_METADATA_DISABLED": "true"}

    def ldap(self, path: str) -> None:
        """Mount an auth method for slapd at this path, and keep logging in at every such mount.

        The policy `plugins` then allows what the manual names for the move of these mounts. At auth/people, the
        administrator of `use_login` can log in.
        """
        host = self._lab.members[0]
        self._ldap_settings = self._ldap_settings or plugins.start_directory(self._lab.place / "ldap", f"{NETWORK}1")
        self._write(host, f"sys/{path}", type="ldap")
        self._write(host, f"{path}/config", **self._ldap_settings)
        if path == "auth/people":
            self._write(host, "sys/policies/acl/admin", policy=login.ADMINISTRATOR)
            self._write(host, f"{path}/config", token_type="service")
            self._write(host, f"{path}/users/ann", policies=["admin"])
        self._ldap_paths.append(path)
        paths = [*(f"sys/mounts/{mount}/tune" for mount in self._ldap_paths), "sys/plugins/reload/backend"]
        policy = "".join(f'path "{rule}" {{ capabilities = ["update"] }}\n' for rule in paths)
        self._write(host, "sys/policies/acl/plugins", policy=policy)
        self._restart_logins()

    def logins(self, version: str, uninterrupted: bool = True) -> None:
        """Check that the LDAP mounts run this version and accept logins, as they have since the last such step."""
        errors = self._restart_logins()
        if errors and uninterrupted:
            raise Unexpected("\n  ".join(["these logins have failed:", *sorted(errors)[:10]]))
        for host in self._lab.members:
            mounts = self._lab.request("GET", host, "sys/auth").json()["data"]
            versions = {mount["running_plugin_version"] for mount in mounts.values() if mount["type"] == "ldap"}
            if versions != {version}:
                raise Unexpected(f"at {host}, the LDAP mounts run {sorted(versions)} instead of {version}")

    def _restart_logins(self) -> set[str]:
        """Start a new client for the LDAP logins, and return the errors of the previous one."""
        previous = self._logins
        if previous:
            previous.stop()
            print(f"           {previous.count} logins", flush=True)
        urls = [self._lab.url(name) for name in self._lab.members]
        self._logins = plugins.Logins(self._lab.session(), urls, self._ldap_paths)
        return previous.errors if previous else set()

    def offline(self, cache: str) -> None:
        """Delete this directory in the administrator's home, stop the mirrors, and take away the server's archive."""
        if (self._lab.home / cache).exists():
            shutil.rmtree(self._lab.home / cache)
        while self._mirrors:
            self._mirrors.pop().close()
        self._lab.offline = True

    def sshd(self, setting: str) -> None:
        """Give the members' sshd this setting in place of the previous one, and make Ansible log in again."""
        for name in self._lab.members:
            machine = self._lab.machines[name]
            (machine.root / "etc/ssh/sshd_config.d/scenario.conf").write_text(f"{setting}\n")
            machine.shell("systemctl reload ssh")
            machine.wait()
        self._lab.disconnect()

    def compare(self, playbook: str, rounds: int = 5, changed: int | None = None) -> None:
        """Stop the clients, and print how much longer a playbook takes through the bastion than directly."""
        if not self._lab.bastion:
            raise Unexpected("compare needs a scenario with a bastion")
        self._detector.follow({})
        print(speed.compare(self._lab, playbook, rounds, changed), flush=True)

    def succeed(self, cluster: str) -> None:
        """Stop the clients, make the cluster the group `old`, and name the cluster that later steps move to."""
        self._detector.follow({})
        model = self._oracle.model
        if self._lab.service == OURS and self._lab.release not in THEIRS:
            # Tokens do not move from holdfast to another product.
            model = dataclasses.replace(model, token="", member_token="")
        self._saved["old"] = Saved(Span(time.monotonic(), math.inf), model)
        self._lab.succeed(cluster)

    def use(self, host: str) -> None:
        """Fill the cluster through this host with every engine and auth method of tests/framework/used_vault.py."""
        used_vault.fill(functools.partial(self._write, host))

    def fill(self, megabytes: int) -> None:
        """Store this much random data in a new KV mount."""
        host = self._lab.members[0]
        self._write(host, "sys/mounts/filled", type="kv")
        for number in range(4 * megabytes):
            self._write(host, f"filled/{number}", value=secrets.token_hex(125_000))

    def _write(self, host: str, /, path: str, **body: t.Any) -> t.Any:
        response = self._lab.request("POST", host, path, body)
        if not response.ok:
            raise Unexpected(f"{path} was not written: {response.text}")
        return response.json() if response.content else {}

    def controller(self, name: str, hardened: bool = False) -> None:
        """Switch to the named controller. A new controller has no files, not even the keys or the CA.

        With `hardened`, all later plays have umask 077, and a TMPDIR that forbids execution.
        """
        self._lab.controller = name
        if hardened:
            self._lab.harden_controller()

    def readme(self, follow: bool) -> None:
        """Let later plays use the README's inventory, in which only the hosts are replaced."""
        self._lab.follows_readme = follow

    def example(self, name: str) -> None:
        """Copy a repository from examples/. Later plays use its configuration, inventory and playbook files."""
        self._lab.copy_example(name)

    def shell(self, command: str, host: str = "", prints: str = "") -> None:
        """Run a command as root on one host or on `all`.

        By default, run it in the administrator's home directory on the controller.
        """
        if not host:
            done = subprocess.run(command, shell=True, cwd=self._lab.home, capture_output=True, text=True, check=False)
            if done.returncode:
                raise Unexpected(f"{command!r} ended with {done.returncode}: {done.stderr}")
            outputs = [done.stdout]
        else:
            outputs = [
                self._lab.machines[name].shell(command).stdout
                for name in (self._lab.members if host == "all" else [host])
            ]
        for output in outputs:
            if not re.search(prints, output):
                raise Unexpected(f"{command!r} did not print {prints!r} but {output!r}")

    def schedule(self, every: int, keep: int, environment: dict[str, str] | None = None) -> None:
        """Put a snapshot schedule into the inventory, with an S3 server as its target.

        `environment` overrides the right credentials.
        """
        self._bucket, self._every = self._bucket or Bucket(self._lab.place / "s3", f"{NETWORK}1"), every
        schedule = {
            "to": self._bucket.target,
            "every": f"{every}s",
            "keep": keep,
            "environment": self._bucket.environment | (environment or {}),
        }
        self._lab.variables["holdfast_snapshot_schedule"] = schedule
        self._secrets.add(secret_search.from_text(secret_search.CREDENTIAL, "S3", self._bucket.secret))

    def snapshots(self, count: int, kept: int, failover: bool = False) -> None:
        """Wait for `count` scheduled snapshots, one in each interval.

        At most `kept` may stay. With `failover`, stop the leader first.
        """
        assert self._bucket is not None
        if failover:
            name = self._leader(self._lab.members[0])
            self._lab.machines[name].shell("systemctl kill --signal KILL holdfast openbao vault", check=False)
        intervals = self._bucket.intervals(count, timeout=(count + 2) * self._every)
        if not all(0.9 * self._every <= seconds < 2 * self._every for seconds in intervals):
            raise Unexpected(f"snapshots arrived after {intervals} s, instead of every {self._every} s")
        time.sleep(5)  # The older ones are deleted after the new one is complete.
        if len(self._bucket.times()) > kept:
            raise Unexpected(f"more than {kept} snapshots were kept")
        # A restore of the newest one must bring back the writes before its beginning.
        began = self._bucket.times()[-1] - time.time() + time.monotonic()
        self._saved["latest"] = Saved(Span(began, math.inf), self._oracle.model)

    def expire_job_tokens(self, cluster: str) -> None:
        """Stop each member's snapshot job, which would renew its token, until that token has expired."""
        lab = self._lab
        root_token = json.loads(lab.keys.read_text())["root_token"]
        leader = Api(lab.url(self._leader(lab.members[0])), root_token, lab.ca)
        unit = f"holdfast-snapshot-{cluster}"
        for name in lab.members:
            machine = lab.machines[name]
            machine.shell(f"systemctl stop {unit}.timer {unit}.service")
            token = machine.shell(f"cat /etc/holdfast-snapshot/{cluster}/token").stdout.strip()
            expire_token(leader, token)
            machine.shell(f"systemctl start {unit}.timer")

    def histories(self, count: int, old_side_stores: int = 0) -> None:
        """Check that the target has snapshots of `count` histories.

        Then wait until the last but one has stored `old_side_stores` more. The last one's must stay as they are.
        """
        assert self._bucket is not None
        histories = self._bucket.histories()
        if len(histories) != count:
            raise Unexpected(f"the target has {len(histories)} histories instead of {count}: {histories}")
        if not old_side_stores:
            return
        began = time.time()
        new_times: set[int] = set()
        while len(new_times) < old_side_stores:
            if time.time() > began + (old_side_stores + 3) * self._every:
                raise Unexpected(f"the old side has stored only {len(new_times)} snapshots")
            time.sleep(1)
            new_times |= {moment for moment in self._bucket.histories()[count - 2] if moment > began}
        if self._bucket.histories()[-1] != histories[-1]:
            raise Unexpected("the old side has changed the snapshots of the recovered side")

    def damage(self, offset: int) -> None:
        """Change the byte at `offset` in the newest stored snapshot."""
        assert self._bucket is not None
        self._bucket.damage(offset, self._lab.place / "damaged.snap")

    def molecule(self, scenario: str) -> None:
        """Run a role's Molecule scenario on the current members."""
        self._lab.molecule(scenario)

    def seeds(self, seeds: list[int]) -> None:
        """Stop the clients, and run seeds of tests/health. They must need no auto-unseal and no audit device."""
        self._detector.follow({})
        trials = Trials(Cluster(self._lab, "shamir"))
        for seed in seeds:
            result = trials.run(of_seed(seed))
            print(result, flush=True)
            if not result.promise_kept:
                raise Unexpected(f"seed {seed} did not end with a healthy cluster:\n{result.log}")

    def revoke_root_token(self, policies: list[str]) -> None:
        """Give later plays a periodic token with these policies, as the manual advises, and revoke the root token.

        The clients get a root token of their own, which no play can find.
        """
        lab = self._lab
        host = lab.members[0]
        keys = json.loads(lab.keys.read_text())
        task_token = self._write(host, "auth/token/create-orphan", policies=policies, period="768h")["auth"]
        (lab.home / "token").write_text(task_token["client_token"])
        lab.variables["holdfast_token_file"] = "~/token"
        own_token = self._write(host, "auth/token/create-orphan", policies=["root"])["auth"]
        lab.own_keys = lab.place / "clients.json"
        lab.own_keys.write_text(json.dumps({**keys, "root_token": own_token["client_token"]}))
        self._detector.login(lab.own_keys, lab.ca)
        self._write(host, "auth/token/revoke-orphan", token=keys["root_token"])  # The oracle's tokens stay.

    def replace_root_token(self, _value: bool) -> None:
        """Put the clients' root token into the key file after `revoke_root_token`, and let later plays use it."""
        lab = self._lab
        lab.keys.write_text(lab.client_keys.read_text())
        lab.own_keys = None
        del lab.variables["holdfast_token_file"]
        self._detector.login(lab.keys, lab.ca)

    def create_login(self, _value: bool) -> None:
        """Create an administrator who logs in with a password."""
        for path, body in login.REQUESTS.items():
            self._write(self._lab.members[0], path, **body)

    def login_type(self, token_type: str, host: str = "vault2") -> None:
        """Let the administrator's login give tokens of this type, batch or service. `host` gets the request."""
        self._write(host, "auth/people/users/ann", token_type=token_type)

    def use_login(self, _value: bool) -> None:
        """Give later plays no token, but a command that logs in at the present members."""
        lab = self._lab
        lab.variables.pop("holdfast_token_file", None)
        lab.variables["holdfast_token_command"] = login.command(lab.home, list(map(lab.url, lab.members)), lab.ca)

    def recover(
        self,
        playbook: str,
        variables: dict[str, t.Any] | None = None,
        by_time: bool = False,
        without: t.Collection[str] = (),
    ) -> None:
        """Run a recovery with --check, and paste the last command that it prints. That must store a snapshot.

        The data must be that of the last step `snapshots`. With `by_time`, a later snapshot arrives first.
        """
        assert self._bucket is not None
        variables = dict(variables or {})
        chosen = self._bucket.times()[-1]
        if by_time:
            variables["holdfast_restore_from"] = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(chosen + 1))
            self._bucket.wait_for_newer(chosen + 1, 3 * self._every)
        dry_run = self._lab.play(playbook, variables, fails=False, check=True)
        command = re.findall(r'[^\s"]*ansible-playbook [^"\n]*', dry_run.output.replace("\\n", "\n"))[-1]
        print(f"           {command}", flush=True)
        if by_time and time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(chosen)) not in command:
            raise Unexpected(f"the dry run has chosen another snapshot:\n{dry_run.output}")
        began = time.monotonic()
        self._report = self._lab.paste(command)
        self._bucket.wait_for_newer(time.time() - self._every, 2 * self._every)
        if playbook != "recover_quorum":
            self._expect_restored("latest", Span(began, time.monotonic()))
        self._judge(math.inf, unsealed=False, without=without)

    def quiet(self, is_quiet: bool) -> None:
        """Fail a later play that warns, has next steps or reports a restart, unless its step `allows` that line."""
        self._is_quiet = is_quiet

    def reboot(self, names: list[str]) -> None:
        """Reboot the machines simultaneously."""
        self._lab.reboot(names)

    def move(self, names: list[str], api_only: bool = False) -> None:
        """Give the hosts new addresses, also in the inventory. With `api_only`, the old ones stay for Raft."""
        for name in names:
            machine = self._lab.machines[name]
            if api_only:
                self._lab.cluster_addresses.setdefault(name, machine.address)
            else:
                self._lab.cluster_addresses.pop(name, None)
            machine.move(keeps_old=api_only)

    def follow(self, pattern: str, without: t.Collection[str] = ()) -> None:
        """Paste the first command in the last play's error that matches `pattern`.

        Any outage is allowed, and the members in `without` need not serve afterwards.
        """
        error = json.loads(MESSAGE.findall(self._report)[-1])
        commands = [line for line in re.findall(r"\S*ansible-playbook .*", error) if re.search(pattern, line)]
        if not commands:
            raise Unexpected(f"this error has no command that matches {pattern!r}: {error}")
        self._report = self._lab.paste(commands[0])
        self._judge(math.inf, unsealed=False, without=without)

    def lose(self, name: str) -> None:
        """Destroy a machine and its disk without shutting it down."""
        self._lab.machines[name].lose()
        if not any(self._lab.machines[member].running for member in self._lab.members):
            self._detector.follow({})

    def sites(self, zones: dict[str, list[str]], round_trip: float, rate: float) -> None:
        """Put the hosts into zones that are `round_trip` seconds apart, and aim at `rate` writes per second."""
        machines = {zone: [self._lab.machines[name] for name in names] for zone, names in zones.items()}
        self._link = Link(machines, round_trip)
        self._lab.zones, self._detector.rate = zones, rate

    def active(self, zone: str) -> None:
        """Check that exactly the hosts of this zone vote, and that one of them leads."""
        names = self._lab.zones[zone]
        voting = voters.listed(self._lab.request("GET", names[0], voters.CONFIGURATION))
        leader = self._leader(names[0])
        if voting != set(names) or leader not in names:
            raise Unexpected(f"{zone} should be active, but {sorted(voting)} vote and {leader or 'no server'} leads")

    def switch_over(self, zone: str) -> None:
        """Make this zone the active one with `build`. There must never be fewer voters than it has hosts."""
        names = self._lab.zones[zone]
        self._lab.variables["holdfast_active_zone"] = zone
        began = time.monotonic()
        with voters.counted(self._lab, names[0]) as counts:
            self.play("build", {"holdfast_confirm": self._lab.cluster})
        pause = max(gap.ended - gap.began for gap in self._detector.ledger.gaps(began))
        print(f"           numbers of voters: {counts}; longest pause with waits for a CPU {pause:.2f} s", flush=True)
        if min(counts, default=0) < len(names):
            raise Unexpected(f"the switchover did not keep {len(names)} voters")
        self._finish_role_change()

    def cut_off(self, zone: str, loss: float, stores: bool = False) -> None:
        """Cut a running zone off from the others and, once it has accepted more writes, from the controller.

        Those writes must never appear in the other zones. Those of the last `loss` seconds before may be missing.
        A scenario can have only one cut. With `stores`, the zone still reaches the snapshots' target.
        """
        assert self._link is not None
        time.sleep(RATE_WINDOW)
        self._cut, self._cut_off = self._link.cut(), self._lab.zones[zone]
        self._detector.wait(self._cut_off)
        self._detector.follow(self._servers())
        self._link.hide(zone, S3_PORT if stores else 0)
        self._lab.disconnect()
        self._rollbacks.append((Span(self._cut - loss, self._cut), Span(time.monotonic(), time.monotonic())))

    def fail_over(self, zone: str) -> None:
        """Recover the cluster in this zone after `cut_off`. Print what was lost, and how soon writes succeeded."""
        self._lab.variables["holdfast_active_zone"] = zone
        began, ledger = time.monotonic(), self._detector.ledger
        variables = {"holdfast_confirm": self._lab.cluster, "holdfast_remove": ",".join(self._cut_off)}
        self.play("recover_quorum", variables, outage=math.inf)
        first = min(write.ended for write in ledger.writes(Span(began, math.inf)) if write.began > began)
        stored = self._detector.stored(self._lab.url(self._lab.zones[zone][0]))
        recent = ledger.writes(Span(self._cut - RATE_WINDOW, self._cut))
        ages = [self._cut - write.ended for write in recent if write.key not in stored]
        print(
            f"           at {len(recent) / RATE_WINDOW:.0f} writes/s, {len(ages)} were lost in the last "
            f"{max(ages, default=0):.3f} s before the cut; first write {first - began:.0f} s after the command",
            flush=True,
        )
        self._finish_role_change()

    def reconnect(self, zone: str, serves: bool) -> None:
        """Repair the link, and wait until all servers of the old zone accept writes or, without `serves`, none."""
        assert self._link is not None
        self._link.connect()

        def accepts(name: str) -> bool:
            try:
                return self._lab.request("POST", name, "cubbyhole/returned", {"host": name}).ok
            except requests.ConnectionError:
                return False

        until(lambda: all(accepts(name) == serves for name in self._lab.zones[zone]))

    def take_back(self, zone: str) -> None:
        """Join the zone that was cut off with `recover_quorum`. Each of its hosts must keep its old data."""
        self.play("recover_quorum", {"holdfast_confirm": self._lab.cluster}, away=0)
        self._cut_off = []
        self._judge(self._bound, unsealed=False, without=())
        for name in self._lab.zones[zone]:
            self.shell("find /var/lib/*/default/before-recovery-* -type f -size +100k", name, prints="before-recovery")
        self._finish_role_change()

    def _finish_role_change(self) -> None:
        self._roles_changed = time.time()
        self.active(self._lab.variables["holdfast_active_zone"])

    def step_down(self, times: int, settle: float) -> None:
        """Make the leader step down repeatedly, and give each new leader's autopilot `settle` seconds."""
        asked = next(iter(self._servers()))
        for _round in range(times):
            leader = self._leader(asked)
            self._write(leader, "sys/step-down")
            until(lambda old=leader: self._leader(asked) not in ("", old))
            time.sleep(settle)
            self._judge(self._bound, unsealed=False, without=())

    def take_over(self, names: list[str]) -> None:
        """Check that the last play's report counts exactly these voters. Each must then lead, without a restart."""
        counted = counted_voters(self._report)
        if sorted(counted) != sorted(names):
            raise Unexpected(f"the last play counts {counted} instead of {names}:\n{self._report}")
        show_pid = f"systemctl show -P MainPID {UNIT}"
        machines = self._lab.machines
        pids = {name: machines[name].shell(show_pid).stdout.strip() for name in names}

        def send_signal(name: str, number: signal.Signals) -> None:
            machines[name].shell(f"kill -{number.value} {pids[name]}")

        clients = {name: self._detector.api(self._lab.url(name)) for name in names}
        led = each_voter_leads(self._oracle, clients, counted, send_signal)
        print(f"           the leaders were {', '.join(led)}", flush=True)
        for name in names:
            self.shell(show_pid, name, prints=f"^{pids[name]}$")
        self._judge(self._bound, unsealed=False, without=())

    def new_snapshot(self, timeout: float) -> None:
        """Wait for a scheduled snapshot that began after the last switchover, failover or return."""
        assert self._bucket is not None
        self._bucket.wait_for_newer(self._roles_changed, timeout)

    def play(
        self,
        playbook: str,
        variables: dict[str, t.Any] | None = None,
        changed: int | None = None,
        fails: str = "",
        outage: float | None = None,
        unsealed: bool = False,
        without: t.Collection[str] = (),
        away: int | None = None,
        kills: bool = False,
        prints: str = "",
        unused: bool = False,
        interrupted: bool = False,
        allows: str = "",
        job: jobs.Job | None = None,
    ) -> None:
        """Run one of the collection's playbooks, or a file of the example or of tests/hosts/playbooks.

        A file's name ends in `.yml`.

        - `changed`: the number of changes that it must report
        - `fails`: a regular expression; the playbook must fail with matching output
        - `outage`: the outage limit for this step
        - `unsealed`: count an outage only from when all servers were running and unsealed
        - `without`: members that need not serve afterwards
        - `away`: the maximum number of servers that may be sealed or unreachable at once
        - `kills`: kill the leader as soon as a server is unavailable; it need not serve afterwards
        - `prints`: a regular expression that the output must match
        - `unused`: the clients do not use the cluster afterwards, because it is sealed or only waits for a restore
        - `interrupted`: kill the playbook with SIGKILL as soon as one server of the layout is adopted
        - `allows`: a regular expression for the lines that may warn or advise after the step `quiet`
        - `job`: the launch that runs the playbook; the step `job` sets this
        """
        out_of_service = playbook in ("clean", "decommission", "seal") and not fails
        last = unused or out_of_service or self._recorder is not None  # No client runs after these.
        if last:
            self._detector.follow({})
        newborn = not self._lab.keys.exists()
        variables = variables or {}
        if "holdfast_restore_shares_file" in variables:
            self._detector.expect(self._lab.home / variables["holdfast_restore_shares_file"].removeprefix("~/"))
        began, killed = time.monotonic(), list[str]()
        if kills:
            threading.Thread(target=self._kill_leader, args=(began, killed), daemon=True).start()
        kill_when = self._unmanaged.adopted_hosts if interrupted else None
        with self._collecting_secrets(playbook):
            play = (
                self._lab.job(job, variables, bool(fails))
                if job
                else self._lab.play(playbook, variables, fails=bool(fails), kill_when=kill_when)
            )
        self._check_output(playbook, play)
        self._report = play.output
        if self._is_quiet and (noise := noise_in(play.output, allows)):
            raise Unexpected(f"{playbook} is not quiet: {noise}:\n{play.output}")
        if changed is not None and play.changed != changed:
            raise Unexpected(f"{playbook} changed {play.changed} instead of {changed}:\n{play.output}")
        if not re.search(fails or prints, " ".join(play.output.split())):
            raise Unexpected(f"{playbook} did not say {fails or prints!r}:\n{play.output}")
        if kills and not killed:
            raise Unexpected(f"{playbook} ended before the leader was killed:\n{play.output}")
        most = self._detector.ledger.away(began)
        if away not in (None, len(most)):
            raise Unexpected(f"{', '.join(sorted(most)) or 'no server'} were away at one time")
        span, snapshot = Span(play.began, play.ended), pathlib.Path(variables.get("holdfast_snapshot_file", "")).name
        if playbook in ("snapshot", "snapshot.yml", "upgrade"):
            self._saved[snapshot] = Saved(span, self._oracle.model)
        elif playbook in ("restore", "restore.yml") and not fails:
            self._expect_restored(variables.get("holdfast_restore_from", snapshot), span)
        elif playbook == "rebuild" and not fails:
            self._expect_restored(snapshot or "latest", span)
        elif playbook == "migrate" and not fails:
            self._expect_restored("old", span)
        elif newborn and self._lab.keys.exists():
            self._detector.follow({})
            self._rollbacks = [(Span(0, 0), Span(play.began, time.monotonic()))]
            self._oracle.model = Model()
            outage = math.inf  # There was no cluster to write to.
        if not last:
            bound = self._bound if outage is None else outage
            self._judge(bound, unsealed, {*without, *killed}, advance=play.changed > 0)

    def _expect_restored(self, snapshot: str, restored: Span) -> None:
        if snapshot not in self._saved:
            raise Unexpected(f"the data in the snapshot {snapshot!r} is unknown; save it, or add a step `snapshots`")
        saved = self._saved[snapshot].span
        # A snapshot lacks the writes that were undone before it was saved.
        self._rollbacks = [(begin, end) for begin, end in self._rollbacks if end.ended < saved.began]
        self._rollbacks.append((saved, restored))
        self._oracle.model = self._saved[snapshot].model

    def check(
        self, playbook: str, prints: str = "", variables: dict[str, t.Any] | None = None, fails: str = ""
    ) -> None:
        """Run a playbook with --check and --diff. The options are those of `play`."""
        with self._collecting_secrets(f"{playbook} --check"):
            play = self._lab.play(playbook, variables or {}, fails=bool(fails), check=True)
        self._check_output(playbook, play)
        if not re.search(fails or prints, " ".join(play.output.split())):
            raise Unexpected(f"{playbook} --check did not say {fails or prints!r}:\n{play.output}")

    @contextlib.contextmanager
    def _collecting_secrets(self, run: str) -> t.Iterator[None]:
        """Collect the keys before and after a run, and record it if the step `record` has asked for that."""
        self._secrets.update(leaks.stored_keys(self._lab, "the setup"))
        try:
            with self._recorder.recording(run) if self._recorder else contextlib.nullcontext():
                yield
        finally:
            self._secrets.update(leaks.stored_keys(self._lab, run))
            if self._recorder:
                self._secrets.update(leaks.other_keys(self._lab, run))

    def _check_output(self, playbook: str, play: Play) -> None:
        """Fail if the output or the events have a secret. While recording, leave that to the step `search`."""
        if self._recorder:
            self._recorder.add(Place(CONTROLLER, OUTPUT), play.output.encode())
            self._recorder.add(Place(CONTROLLER, EVENTS), play.events.encode())
        elif shown := secret_search.Search(self._secrets).find(f"{play.output}\n{play.events}".encode()):
            raise Unexpected(f"the output or the events of {playbook} have: {', '.join(sorted(map(str, shown)))}")

    def record(self, own_files: dict[str, list[str]]) -> None:
        """Stop the clients for good, and record all later plays for the step `search`, with -vvv and sudo's I/O logs.

        `own_files` has the kinds of secrets that the user keeps in each file, such as `controller:~/init.json`.
        """
        self._detector.follow({})
        self._lab.verbosity = 3
        self._recorder, self._own_files = Recorder(self._lab), own_files

    def search(self, counts: dict[str, int], finds: t.Sequence[str] = ()) -> None:
        """Search the recording for leaks, and print them. `counts` is the least number of secrets of each kind.

        There must be no leak, or with `finds`, one that matches each of these regular expressions.
        """
        if not self._recorder:
            raise Unexpected("search needs an earlier step `record`")
        result = self.print_leaks(counts)
        problems = list(result.gaps)
        for pattern in finds:
            if not any(re.search(pattern, str(leak)) for leak in result.leaks):
                problems.append(f"no leak matches {pattern!r}")
        if result.leaks and not finds:
            problems.append(f"{len(result.leaks)} places have secrets that docs/reference/security.md does not list")
        if problems:
            raise Unexpected("\n  ".join(["the search for leaks failed:", *problems]))

    def print_leaks(self, counts: dict[str, int]) -> leaks.Result:
        """End the recording if there is one, and print its leaks. The runner also calls this after a failed step."""
        recorder, self._recorder = self._recorder, None
        if not recorder:
            return leaks.Result([], [])
        recorder.read_journals()
        result = leaks.search(recorder.records, self._secrets, self._own_files, counts)
        megabytes = sum(len(content) for _place, content in recorder.records) / 1e6
        print(f"           searched {megabytes:.0f} MB for {len(self._secrets)} secrets", flush=True)
        for leak in result.leaks:
            print(f"           LEAK {leak}", flush=True)
        return result

    def upload(self, file: str, to: str) -> None:
        """Copy a file of the administrator's home to this path on each member, as if it had always been there."""
        for name in self._lab.members:
            copy = self._lab.machines[name].root / to.lstrip("/")
            shutil.copy(self._lab.home / file, copy)
            directory = copy.parent.stat()
            os.chown(copy, directory.st_uid, directory.st_gid)
            os.utime(copy, (0, 0))

    def store(self, path: str) -> None:
        """Store a random value at `MOUNT/NAME` in a new KV mount. It counts as a secret from now on."""
        host, value = self._lab.members[0], secrets.token_urlsafe(24)
        self._write(host, f"sys/mounts/{path.partition('/')[0]}", type="kv")
        self._write(host, path, password=value)
        self._secrets.add(secret_search.from_text(secret_search.STORED_VALUE, path, value))

    def delete(self, path: str) -> None:
        """Delete a path of the API."""
        self._lab.request("DELETE", self._lab.members[0], path).raise_for_status()

    def start_over(self, cluster: str) -> None:
        """Leave the cluster running without clients, and name a cluster that the later steps build."""
        self._detector.follow({})
        self._lab.start_over(cluster)

    def volume(self, files: list[str]) -> None:
        """Copy files of the administrator's home into the directory that jobs mount."""
        for file in files:
            shutil.copy(self._lab.home / file, self._lab.volume(".holdfast"))

    def repository(self, files: dict[str, str]) -> None:
        """Add files (name -> text) to the repository of later jobs."""
        self._repository_files.update(files)

    def encrypted(self, variables: dict[str, str]) -> None:
        """Set inventory variables to encrypted secrets. Later jobs get the Vault credential."""
        for name, text in variables.items():
            self._lab.variables[name] = jobs.encrypt(text)
            self._secrets.add(secret_search.from_text(secret_search.CREDENTIAL, name, text))

    def credential(self, policies: list[str]) -> None:
        """Put a new token with these policies into the credential of later jobs. Without any, empty the credential."""
        self._job_token = ""
        if policies:
            response = self._write(self._lab.members[0], "auth/token/create-orphan", policies=policies)
            self._job_token = response["auth"]["client_token"]
            self._secrets.add(secret_search.from_text(secret_search.CREDENTIAL, "the jobs' token", self._job_token))

    def job(
        self,
        name: str,
        answers: dict[str, t.Any] | None = None,
        volume: str = ".holdfast",
        limit: str = "",
        **options: t.Any,
    ) -> None:
        """Launch an AWX job template with `answers` and a `limit`. The other options are those of `play`.

        `volume` is the directory in the administrator's home that the job mounts, or empty for none. A job without the
        usual one gets the token and the CA as a credential. Afterwards a server restarts, and a new job with the usual
        volume must unseal it.
        """
        lab = self._lab
        usual = self._launch("unseal")
        job = self._launch(name)._replace(volume=lab.volume(volume) if volume else None, limit=limit)
        if job.volume != usual.volume and lab.keys.exists():
            job = job._replace(credential=(json.loads(lab.keys.read_text())["root_token"], lab.ca.read_text()))
        self.play(job.playbook, answers, job=job, **options)
        if lab.keys.exists() and not options.get("unused"):
            unit = UNIT
            if lab.layout:
                unit = layouts.describe(lab.layout).unit
            lab.machines[lab.members[-1]].shell(f"systemctl restart {unit}")
            self.play("unseal", changed=1, job=usual)

    def workflow(self, name: str, answers: dict[str, t.Any], runs: dict[str, dict[str, t.Any]]) -> None:
        """Run an AWX workflow to its end, and approve it. `runs` has the options of `play` for each job."""
        template, job_names = jobs.workflow(name)
        if job_names != list(runs):
            raise Unexpected(f"the workflow has the jobs {job_names}")
        variables = jobs.extra_variables(template, answers)
        for job_name, options in runs.items():
            job = self._launch(job_name)._replace(from_workflow=variables)
            self.play(job.playbook, answers, job=job, **options)

    def _launch(self, name: str) -> jobs.Job:
        """Return the next job of a template, with the usual volume."""
        self._lab.variables.setdefault("holdfast_home", f"{jobs.MOUNT}/{{{{ holdfast_cluster_name }}}}")
        return jobs.Job(
            jobs.templates()[name],
            self._lab.volume(".holdfast"),
            (self._job_token, self._lab.ca.read_text() if self._job_token else ""),
            next(self._job_numbers),
            files=self._repository_files,
            has_vault_credential=any(isinstance(value, jobs.Encrypted) for value in self._lab.variables.values()),
        )

    def _kill_leader(self, began: float, killed: list[str]) -> None:
        while not (away := self._detector.ledger.away(began)):
            time.sleep(0.1)
        there = next(name for name in self._lab.members if name not in away)
        name = self._leader(there)
        self._lab.machines[name].shell(f"systemctl kill --signal KILL {self._lab.service}")
        killed.append(name)

    def _leader(self, asked: str) -> str:
        """Return the member that the host `asked` takes for the leader, or "" if there is none."""
        leader = self._detector.leader(self._lab.url(asked))
        return next((name for name in self._lab.members if self._lab.url(name) == leader), "")

    def _servers(self) -> dict[str, str]:
        """Return the URL of each member that the clients use."""
        running = [name for name in self._lab.members if self._lab.machines[name].running]
        return {name: self._lab.url(name) for name in running if name not in self._cut_off}

    def _judge(self, bound: float, unsealed: bool, without: t.Collection[str], advance: bool = True) -> None:
        """Check the outages, and compare every serving member with the oracle.

        With `advance`, then prepare the next play. When that begins, servers may be lost or sealed.
        """
        servers = self._servers()
        if self._lab.keys.exists():
            self._detector.login(self._lab.client_keys, self._lab.ca)
            self._detector.follow(servers)
        self._detector.wait(set(servers) - set(without))
        gaps = self._detector.ledger.gaps(self._judged, unsealed)
        self._judged = time.monotonic()
        if bound < math.inf:
            outage = max(
                (Outage(ended - began - self._waits.during(Span(began, ended)), ended - began) for began, ended in gaps)
            )
            print(f"           longest outage {outage}", flush=True)
            self.longest = max(self.longest, outage)
            if outage.own > bound:
                raise Unexpected(f"for {outage} no server took a write; {bound} s are allowed")
        expected = [self._detector.ledger.expected(saved, restored) for saved, restored in self._rollbacks]
        present = set.intersection(*(kept for kept, _undone in expected))
        absent = set.union(*(undone for _kept, undone in expected))
        if unreadable := sorted(present & self._detector.ledger.unreadable()):
            raise Unexpected(f"{len(unreadable)} keys were acknowledged, and not readable at once: {unreadable[:5]}")
        clients = {name: self._detector.api(url) for name, url in servers.items() if name not in without}
        self._oracle.compare(clients, listing=Listing(KEYS, present, absent))
        if advance:
            self._saved.pop("latest", None)  # The schedule's next snapshot has other data.
            self._oracle.advance(clients)
