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
    "job_templates": ("credentials", "notification_templates_error"),
    "workflow_job_templates": ("notification_templates_error", "notification_templates_approvals"),
    "workflow_job_template_nodes": ("success_nodes", "failure_nodes", "always_nodes"),
}
Item = t.Dict[str, t.Any]


class StandIn:
    """A fake AWX server that stores objects by type and ID, and their associations."""

    def __init__(self) -> None:
        self.items: dict[str, dict[int, Item]] = {}
        self.related: dict[str, t.Any] = {}  # Maps a path to a survey or to the IDs of associated objects.
        self._numbers = itertools.count(1)
        stand_in = self

        class Handler(BaseHTTPRequestHandler):
            def _serve(self) -> None:
                raw = self.rfile.read(int(self.headers.get("Content-Length") or 0))
                parts = urlsplit(self.path)
                status, body = stand_in.answer(self.command, parts.path, dict(parse_qsl(parts.query)), json.loads(raw or b"{}"))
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
        item = {"id": number, "url": place, "type": LAUNCHED.get(kind, kind), "summary_fields": {}, "scm_revision": "", **fields}
        item["related"] = {"survey_spec": f"{place}survey_spec/"}
        return self.items.setdefault(kind, {}).setdefault(number, item)

    def named(self, kind: str) -> dict[str, Item]:
        """Return the objects of one type, keyed by name."""
        return {str(item.get("name") or item.get("identifier")): item for item in self.items.get(kind, {}).values()}

    def associated(self, item: Item, kind: str) -> list[int]:
        return list(self.related.get(f"{item['url']}{kind}/", []))

    def answer(self, method: str, path: str, query: dict[str, str], body: Item) -> tuple[int, t.Any]:
        kind, *rest = path.removeprefix(PREFIX).strip("/").split("/")
        if not rest:
            if method == "POST":
                return 201, self.add(kind, **body)
            return 200, self._found(kind, query)
        item = self.items[kind][int(rest[0])]
        if len(rest) == 1:
            if method == "PATCH":
                item.update({name: value for name, value in body.items() if name in item})  # AWX also ignores unknown fields.
            return 200, shown(item)
        if rest[1] == "survey_spec":
            if method == "GET":
                return 200, self.related.get(path, {})
            self.related[path] = body
            return 200, {}
        if rest[1] == "create_approval_template":
            made = self.add("workflow_approval_templates", **{"name": body["name"], "timeout": body.get("timeout", 0)})
            item["unified_job_template"], item["related"]["unified_job_template"] = made["id"], made["url"]
            return 201, made
        if rest[1] not in LISTS.get(kind, ()):
            return 404, {"detail": "Not found."}
        members = self.related.setdefault(path, [])
        if method == "GET":
            return 200, {"count": len(members), "results": [{"id": number} for number in members], "next": None}
        (members.remove if body.get("disassociate") else members.append)(body["id"])
        return 204, None

    def _found(self, kind: str, query: dict[str, str]) -> Item:
        kinds = LAUNCHED if kind == "unified_job_templates" else {kind: ""}
        candidates = [item for one in kinds for item in self.items.get(one, {}).values()]
        found = [item for item in candidates if all(str(item.get(name)) == value for name, value in query.items())]
        return {"count": len(found), "results": [shown(item) for item in found], "next": None}


def shown(item: Item) -> Item:
    """Return the object as the API shows it, with its token masked."""
    inputs = item.get("inputs")
    if isinstance(inputs, dict) and "token" in inputs:
        return {**item, "inputs": {**inputs, "token": "$encrypted$"}}
    return item
