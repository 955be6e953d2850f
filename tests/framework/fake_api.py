# SPDX-License-Identifier: GPL-3.0-or-later
"""A base for stand-ins of the drill's `Api`."""

from __future__ import annotations

import json
import types

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import ApiError
from ansible_collections.holdfast.raft.plugins.module_utils._http.bulk.connection import Response


class FakeApi:
    """An API whose bulk connections respond with the results and errors of its method `request`."""

    url = "http://127.0.0.1:8200"

    def bulk_connection(self):
        return types.SimpleNamespace(request=self._respond, close=lambda: None)

    def _respond(self, method, target, body):
        arguments = [] if body is None else [json.loads(body)]
        try:
            return Response(200, json.dumps(self.request(method, target, *arguments)).encode())
        except ApiError as exc:
            return Response(exc.status, json.dumps({"errors": exc.errors}).encode())
