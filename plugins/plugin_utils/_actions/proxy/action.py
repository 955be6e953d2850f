# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The support for holdfast_proxy in action plugins: they tell their modules the route of each address."""

from __future__ import annotations

import contextlib
import contextvars
import dataclasses
import functools
import json
import os
import socketserver
import typing as t

from ansible import constants
from ansible.errors import AnsibleError

from ....module_utils._base import symptoms
from ....module_utils._base.errors import ProxyError, RaftError, Unreachable
from ....module_utils._http.proxy.connect import SOCKET_VARIABLE
from ..._ansible import internals, run_state
from ..._ansible.task_socket import serve, task_environment
from ..._plan.inventory.local import WithLocalDefaults
from ..._plan.inventory.unmanaged import group_of
from ..._plan.inventory.values import RunVariables, Variables
from ..._plan.run_inputs import RETIRED
from ..controller import Templated, Values
from .login import log_in
from .routes import SSH, VARIABLE, Route, advice_for, find
from .tunnels import Tunnels

Run = t.TypeVar("Run", bound=t.Callable[..., Values])


def uses_proxy(run: Run) -> Run:
    """Decorate an action's method `run`, so that its connections from the controller follow holdfast_proxy."""

    @functools.wraps(run)
    def run_with_routes(action: t.Any, tmp: str | None = None, task_vars: Values | None = None) -> Values:
        try:
            router = _router(action, task_vars or {})
        except RaftError as exc:
            return {"failed": True, "msg": str(exc)}
        if router:
            with router.serving():
                return run(action, tmp, task_vars)
        result = run(action, tmp, task_vars)
        if advice := advice_for(symptoms.of_result(result)):
            result["msg"] = f"{result['msg']}\n{advice}"
        return result

    return t.cast(Run, run_with_routes)


def serving_routes(action: t.Any, task_vars: Values) -> t.ContextManager[None]:
    """Follow holdfast_proxy for a part of an action that otherwise works on its host. Raise RaftError if invalid."""
    router = _router(action, task_vars)
    return router.serving() if router else contextlib.nullcontext()


def routes_despite_become(action: t.Any) -> t.ContextManager[None]:
    """Pass the routes to a module that runs on the controller with `become`, which clears the environment."""
    connection = action._connection
    if SOCKET_VARIABLE in os.environ and connection.become and connection.transport.rpartition(".")[2] == "local":
        return task_environment(action._task, {SOCKET_VARIABLE: os.environ[SOCKET_VARIABLE]})
    return contextlib.nullcontext()


def _router(action: t.Any, task_vars: Values) -> Router | None:
    """Return the task's router, or None if all connections are direct."""
    if "hostvars" not in task_vars or action._task.async_val:  # The router would end before such a module.
        return None
    hosts = _hosts(action, task_vars)
    of_others = (run_state.raw_variables(task_vars["hostvars"], host) for host in hosts[1:])
    if VARIABLE not in task_vars and not any(VARIABLE in variables for variables in of_others):
        return None
    variables = {host: _variables_of(host, action, task_vars) for host in hosts}
    routes = []
    for host in hosts:
        with contextlib.suppress(AnsibleError):  # The plan reports an address that cannot be read.
            routes.append(Route.of(host, variables[host]))
    if not any(route.proxy for route in routes):
        return None
    own_variables = variables[hosts[0]]
    keywords = {"remote_user": action._task.remote_user, "port": action._task.port}
    if not any(name in own_variables for name in constants.MAGIC_VARIABLE_MAPPING["password"]):
        keywords["password"] = action._play_context.password  # It is from --ask-pass, and so for all hosts.
    default = next(route for route in routes if route.proxy) if own_variables.get(VARIABLE) else None
    return Router(routes, variables, keywords, default)


def _hosts(action: t.Any, task_vars: Values) -> list[str]:
    """Return the task's host, followed by the others whose servers it may call."""
    variables = RunVariables(Templated(task_vars, action._templar.template))
    groups = task_vars["groups"]
    hosts = list(task_vars.get("ansible_play_hosts_all", ())) if VARIABLE in task_vars else []
    with contextlib.suppress(AnsibleError, RaftError):  # The plan reports these variables.
        hosts += groups.get(group_of(groups, variables.text("holdfast_group")), ())
        hosts += groups.get(RETIRED, ())
        hosts += groups.get(variables.text("holdfast_migrate_from"), ())
        hosts += [host for host in variables.names("holdfast_remove") if host in groups["all"]]
    return list(dict.fromkeys([task_vars["inventory_hostname"], *hosts]))


def _variables_of(host: str, action: t.Any, task_vars: Values) -> Variables:
    """Return the variables that this task would have for `host`. Unlike hostvars, they include the play's."""
    untemplated = internals.task_variables(action._task, task_vars["hostvars"], host)
    templar = action._templar.copy_with_new_env(available_variables=untemplated)
    try:
        str(templar.template(untemplated.get(VARIABLE)))
    except AnsibleError:  # Its text may quote the password.
        raise ProxyError(
            f"{VARIABLE} of {host} cannot be evaluated. Check the variables that it uses, and the vault password"
        ) from None
    return WithLocalDefaults(host, Templated(untemplated, templar.template))


@dataclasses.dataclass
class Router:
    """The routes of one task.

    `latest` is the route for an address that the inventory lacks. A server has usually just reported such an address,
    so it takes the route that worked last.
    """

    routes: t.Sequence[Route]
    variables: t.Mapping[str, Variables]
    keywords: Values = dataclasses.field(repr=False)
    latest: Route | None

    @contextlib.contextmanager
    def serving(self) -> t.Iterator[None]:
        """Answer the requests of this process and its children."""
        tunnels = Tunnels(constants.DEFAULT_LOCAL_TMP, os.getppid())
        context = contextvars.copy_context()  # Ansible's templates need it, and a thread does not inherit it.
        respond = self._respond

        class Handler(socketserver.StreamRequestHandler):
            def handle(self) -> None:
                with contextlib.suppress(OSError, ValueError):  # The module has ended.
                    request = json.loads(self.rfile.readline())
                    response = context.copy().run(respond, tunnels, short_path, *request)
                    self.wfile.write(json.dumps(response).encode() + b"\n")

        with tunnels.short_path() as short_path, serve(Handler) as address:
            os.environ[SOCKET_VARIABLE] = address
            try:
                yield
            finally:
                del os.environ[SOCKET_VARIABLE]

    def _respond(self, tunnels: Tunnels, short_path: str, host: str, port: int, timeout: float) -> Values:
        route = find(self.routes, host, port) or self.latest
        if route is None or route.proxy != SSH:
            self.latest = route
            return {"url": route.proxy if route else ""}
        login = functools.partial(log_in, self.variables[route.host], self.keywords)
        try:
            tunnel = tunnels.open(route.host, login, short_path, timeout)
        except Unreachable as exc:
            return {"error": str(exc)}
        self.latest = route
        return {"tunnel": dataclasses.asdict(tunnel)}
