# SPDX-License-Identifier: GPL-3.0-or-later
"""A fake of the part of AWX's API that the awx.awx modules use. It stores the objects that they send."""

from __future__ import annotations

import itertools
import json
import threading
import typing as t
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, urlsplit

PREFIX = "/api/v2/"
LAUNCHED = {"job_templates": "job_template", "workflow_job_templates": "workflow_job_template", "projects": "project"}
LISTS = {  # The collections that can be associated with an object.
    "projects": ("notification_templates_error",),
    "inventory_sources": ("notification_templates_error",),
    "job_templates": ("credentials", "instance_groups", "notification_templates_error"),
    "workflow_job_templates": ("notification_templates_error", "notification_templates_approvals"),
    "workflow_job_template_nodes": ("success_nodes", "failure_nodes", "always_nodes"),
}
DEFAULTS: dict[str, dict[str, t.Any]] = {  # The fields that an object has even if its creator did not send them.
    "inventories": {"variables": ""},
    "inventory_sources": {"execution_environment": None, "overwrite_vars": False},
    "job_templates": {"execution_environment": None, "prevent_instance_group_fallback": False},
    "credentials": {"inputs": {}},
    "projects": {"credential": None},
    "execution_environments": {"credential": None, "pull": ""},
    "instance_groups": {"pod_spec_override": ""},
}
Item = dict[str, t.Any]


class StandIn:
    """A fake AWX server that stores objects by type and ID, and their associations."""

    def __init__(self, playbooks: list[str]) -> None:
        self.playbooks = playbooks  # The repository's playbooks. A project sees them at its next update.
        self.repository_credential: int | None = None  # If set, a project needs it for its updates.
        self.items: dict[str, dict[int, Item]] = {}
        self.related: dict[str, t.Any] = {}  # Maps a path to a survey or to the IDs of associated objects.
        self._numbers = itertools.count(1)
        self.add("organizations", name="Default")
        self.add("credential_types", name="Machine", namespace="ssh")
        self.add("credential_types", name="Vault", namespace="vault")
        self.add("credential_types", name="Source Control", namespace="scm")
        self.add("credential_types", name="Container Registry", namespace="registry")
        stand_in = self

        class Handler(BaseHTTPRequestHandler):
            def _serve(self) -> None:
                raw = self.rfile.read(int(self.headers.get("Content-Length") or 0))
                parts = urlsplit(self.path)
                status, body = stand_in.answer(
                    self.command, parts.path, dict(parse_qsl(parts.query)), json.loads(raw or b"{}")
                )
                content = b"" if body is None else json.dumps(body).encode()
                self.send_response(status)
                self.send_header("Content-Type", "application/json")
                self.send_header("Content-Length", str(len(content)))
                self.end_headers()
                self.wfile.write(content)

            do_GET = do_POST = do_PATCH = do_DELETE = _serve

            def log_message(self, *args: t.Any) -> None:
                """Suppress the request log."""

        self.server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        threading.Thread(target=self.server.serve_forever, daemon=True).start()
        self.url = f"http://127.0.0.1:{self.server.server_address[1]}"

    def add(self, kind: str, /, **fields: t.Any) -> Item:
        """Create and return an object."""
        number = next(self._numbers)
        place = f"{PREFIX}{kind}/{number}/"
        item = {
            "id": number,
            "url": place,
            "type": LAUNCHED.get(kind, kind),
            "summary_fields": {},
            "scm_revision": "",
            **fields,
        }
        item = {
            **DEFAULTS.get(kind, {}),
            **item,
            "related": {name: f"{place}{name}/" for name in ("survey_spec", "update")},
        }
        if kind == "credentials":
            item["kind"] = self.items["credential_types"][item["credential_type"]].get("namespace")
        if kind == "job_templates":
            item["summary_fields"]["credentials"] = []
        if kind == "projects":
            self.related[f"{place}playbooks/"] = list(self.playbooks)
        if kind == "tokens":
            item["token"] = f"planted-{number}"
        return self.items.setdefault(kind, {}).setdefault(number, item)

    def answer(self, method: str, path: str, query: dict[str, str], body: Item) -> tuple[int, t.Any]:
        kind, *rest = path.removeprefix(PREFIX).strip("/").split("/")
        if not rest:
            return self._create(kind, body) if method == "POST" else (200, self._found(kind, query))
        item = self.items[kind][int(rest[0])]
        if len(rest) == 1:
            if method == "DELETE":
                del self.items[kind][item["id"]]
                return 204, None
            if method == "PATCH":
                # AWX also ignores unknown fields.
                item.update({name: value for name, value in body.items() if name in item})
            return 200, shown(item)
        if rest[1] in LISTS.get(kind, ()):
            return self._associate(method, item, rest[1], body)
        return self._act(method, item, rest[1], body)

    def _create(self, kind: str, body: Item) -> tuple[int, t.Any]:
        if (
            kind == "job_templates"
            and body["playbook"] not in self.related[f"{PREFIX}projects/{body['project']}/playbooks/"]
        ):
            return 400, {"playbook": ["Playbook not found for project."]}
        return 201, self.add(kind, **body)

    def _act(self, method: str, item: Item, action: str, body: Item) -> tuple[int, t.Any]:
        path = f"{item['url']}{action}/"
        if action in ("survey_spec", "playbooks"):
            if method == "GET":
                return 200, self.related.get(path, {})
            self.related[path] = body
            return 200, {}
        if action == "update":
            failed = self.repository_credential not in (None, item["credential"])
            status = "failed" if failed else "successful"
            self.related[f"{item['url']}playbooks/"] = [] if failed else list(self.playbooks)
            times = {"started": "now", "finished": "now", "elapsed": 0}
            return 202, self.add(
                "project_updates", status=status, failed=failed, event_processing_finished=True, **times
            )
        if action == "create_approval_template":
            made = self.add("workflow_approval_templates", **{"name": body["name"], "timeout": body.get("timeout", 0)})
            item["unified_job_template"], item["related"]["unified_job_template"] = made["id"], made["url"]
            return 201, made
        return 404, {"detail": "Not found."}

    def _associate(self, method: str, item: Item, relation: str, body: Item) -> tuple[int, t.Any]:
        members = self.related.setdefault(f"{item['url']}{relation}/", [])
        if method == "GET":
            return 200, {"count": len(members), "results": [shown(member) for member in members], "next": None}
        other = next(items[body["id"]] for items in self.items.values() if body["id"] in items)
        if body.get("disassociate"):
            members.remove(other)
        elif relation == "credentials" and slot(other) in map(slot, members):
            return 400, {"error": "Cannot assign multiple credentials of one type."}
        else:
            members.append(other)
        item["summary_fields"][relation] = [{"id": member["id"]} for member in members]
        return 204, None

    def _found(self, kind: str, query: dict[str, str]) -> Item:
        kinds = LAUNCHED if kind == "unified_job_templates" else {kind: ""}
        candidates = [item for one in kinds for item in self.items.get(one, {}).values()]
        found = [item for item in candidates if matches(item, query)]
        return {"count": len(found), "results": [shown(item) for item in found], "next": None}


def matches(item: Item, query: dict[str, str]) -> bool:
    """Return whether the object passes all plain filters of the query, and one of those that start with `or__`."""
    alternatives = [
        matches(item, {name.removeprefix("or__"): value}) for name, value in query.items() if name.startswith("or__")
    ]
    return any(alternatives or [True]) and all(
        item["name"].startswith(value) if name == "name__startswith" else str(item.get(name)) == value
        for name, value in query.items()
        if name != "page_size" and not name.startswith("or__")
    )


def slot(credential: Item) -> tuple[int, str]:
    """Return the type and the Ansible Vault ID, which no two credentials of a job template may share."""
    return credential["credential_type"], credential["inputs"].get("vault_id", "")


def shown(item: Item) -> Item:
    """Return the object as the API shows it, with its token masked."""
    inputs = item.get("inputs")
    if isinstance(inputs, dict) and "token" in inputs:
        return {**item, "inputs": {**inputs, "token": "$encrypted$"}}
    return item
