# SPDX-License-Identifier: GPL-3.0-or-later
"""Random ACL policies for the path kv/app, in many spellings of HCL and JSON. No server accepts all of them."""

from __future__ import annotations

import random

PARAMETERS = ("user", "env", "team")
_PATHS = ("kv/app", "/kv/app", "kv/*", "kv/+", "+/app", "kv/a*", r"kv/\u0061pp")
_VALUES = ('["prod"]', '["prod", "dev",]', '["pro*"]', '[["prod", "dev"]]', '[1, "dev"]')
_SEPARATORS = ("\n", "\n", " ", ",", "\r\n", " # a = 1 a = 2 {\n", ' // "\n', " /* } a = 1\na = 2 */ ")
_COMMENTS = ('"a = 1 a = 2"', '"}"', r'"\" {"', '"#"', '"é"', "-1.5e3")
_HCL_COMMENTS = (
    '"${"}"',
    '"${ {"a" = 1, "a" = 2} }"',
    "<<END\na = 1\na = 2 }\nEND\n",
    '<<-END\n  " {\n  END\n',
    "<<END\n{\n\fEND\n",
    "[{ a = 1 }, { a = 2 }]",
    "[[{ a = 1, a = 2 }]]",
)


class Writer:
    """A writer of one policy."""

    def __init__(self, chance: random.Random) -> None:
        self._chance = chance
        self._is_json = chance.random() < 0.25
        self._repeat_rate = chance.choice((0, 0.15, 0.4))
        self._value_rate = chance.choice((0, 0.5))

    def policy(self) -> str:
        """Return the text."""
        items = [self._assignment("name", '"web"') for _repeat in self._times(0.2)]
        items += [self._rule() for _repeat in range(self._chance.choice((1, 1, 2)))]
        text = self._joined(items)
        if self._is_json:
            return " {" + text + self._chance.choice(("}", "}", "}\n", ",}", "}}", "} # end", ""))
        return text + self._chance.choice(("", "\n", "\n", " # end", "\nname ="))

    def _times(self, rate: float) -> range:
        if self._chance.random() >= rate:
            return range(0)
        return range(2 if self._chance.random() < self._repeat_rate else 1)

    def _joined(self, items: list[str]) -> str:
        self._chance.shuffle(items)
        return ("," if self._is_json else self._chance.choice(_SEPARATORS)).join(items)

    def _key(self, name: str) -> str:
        quoted = f'"{name}"'
        escaped = f'"\\u{ord(name[0]):04x}{name[1:]}"'
        bare = quoted if self._is_json else name
        return self._chance.choices((bare, quoted, escaped), (6, 3, 1))[0]

    def _assignment(self, name: str, value: str) -> str:
        sign = ":" if self._is_json else self._chance.choice((" = ", "=", "\n=\n", " /* is */ = "))
        return self._key(name) + sign + value

    def _object(self, name: str, items: list[str]) -> str:
        body = "{" + self._joined(items) + "}"
        if not self._is_json and self._chance.random() < 0.4:
            return f"{self._key(name)} {body}"
        is_in_list = self._is_json and self._chance.random() < 0.3
        return self._assignment(name, f"[{body}]" if is_in_list else body)

    def _labelled(self, name: str, label: str, items: list[str]) -> str:
        body = "{" + self._joined(items) + "}"
        if self._is_json:
            return self._object(name, [f'"{label}": {body}'])
        return f'{self._key(name)} "{label}" {body}'

    def _parameters(self) -> list[str]:
        items = []
        for name in PARAMETERS:
            spelling = self._chance.choice((name, name, name.upper()))
            for _repeat in self._times(0.5):
                has_values = self._chance.random() < self._value_rate
                items.append(self._assignment(spelling, self._chance.choice(_VALUES) if has_values else "[]"))
        return items

    def _control_group(self) -> str:
        identity = [self._assignment("group_names", '["admins"]')]
        identity += [self._assignment("approvals", "1") for _repeat in self._times(1)]
        factor = self._labelled("factor", "admins", [self._object("identity", identity)])
        return self._object("control_group", [factor])

    def _rule(self) -> str:
        capabilities = '["deny"]' if self._chance.random() < 0.1 else '["create", "update", "read"]'
        comments = _COMMENTS if self._is_json else _COMMENTS + _HCL_COMMENTS
        items = [self._assignment("capabilities", capabilities) for _repeat in self._times(1)]
        items += [self._assignment("policy", '"write"') for _repeat in self._times(0.1)]
        items += [self._assignment("comment", self._chance.choice(comments)) for _repeat in self._times(0.4)]
        items += [self._assignment("required_parameters", "[]") for _repeat in self._times(0.1)]
        items += [self._object("allowed_parameters", self._parameters()) for _repeat in self._times(0.5)]
        items += [self._object("denied_parameters", self._parameters()) for _repeat in self._times(0.3)]
        items += [self._control_group() for _repeat in self._times(0.05)]
        if not self._is_json and self._chance.random() < 0.05:
            items[0] = "min_wrapping_ttl = 0" + items[0]  # Items need no separator.
        return self._labelled("path", self._chance.choice(_PATHS), items)
