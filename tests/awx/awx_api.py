# SPDX-License-Identifier: GPL-3.0-or-later
"""A client with which the tests prepare and inspect a real or a fake AWX."""

from __future__ import annotations

import contextlib
import dataclasses
import typing as t

import requests
from stand_in import PREFIX, Item, StandIn

# The types of objects that the tests create, in an order in which they can be deleted.
CREATED = (
    "workflow_job_templates job_templates inventory_sources inventories projects credentials credential_types "
    "execution_environments instance_groups notification_templates organizations"
)


@dataclasses.dataclass
class Awx:
    """An AWX's API. `fake` is the server behind it, unless it is a real one."""

    url: str
    token: str = dataclasses.field(repr=False)
    fake: StandIn | None = None

    def call(self, method: str, path: str, /, **body: t.Any) -> t.Any:
        """Send a request that must succeed, and return its response."""
        response = requests.request(
            method, self.url + path, json=body, headers={"Authorization": f"Bearer {self.token}"}, timeout=120
        )
        assert response.ok, f"{method} {path}: {response.text}"
        return response.json() if response.content else None

    def add(self, kind: str, /, **fields: t.Any) -> Item:
        """Create and return an object."""
        return dict(self.call("POST", f"{PREFIX}{kind}/", **fields))

    def named(self, kind: str, of: Item | None = None) -> dict[str, Item]:
        """Return the objects of one type by name, or those that are associated with the object `of`."""
        page = self.call("GET", f"{of['url'] if of else PREFIX}{kind}/?page_size=200")
        assert page["next"] is None
        return {str(item.get("name") or item.get("identifier") or item["id"]): item for item in page["results"]}

    def add_credential(self, name: str, kind: str = "Machine", **inputs: str) -> Item:
        """Create a credential in the organization Default."""
        organization, credential_type = self.named("organizations")["Default"], self.named("credential_types")[kind]
        return self.add(
            "credentials",
            name=name,
            organization=organization["id"],
            credential_type=credential_type["id"],
            inputs=inputs,
        )

    @contextlib.contextmanager
    def cleaned(self) -> t.Iterator[None]:
        """Delete the objects that are created within the context. Refuse an AWX that is in use."""
        used = set(self.named("projects")) - {"Demo Project"}
        assert not used, (
            f"This AWX has the projects {sorted(used)}. The tests delete objects, so give them an unused AWX"
        )
        before = {kind: self.named(kind) for kind in CREATED.split()}
        try:
            yield
        finally:
            for kind, old in before.items():
                for name, item in self.named(kind).items():
                    if name not in old:
                        self.call("DELETE", item["url"])
