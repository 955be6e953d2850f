# SPDX-License-Identifier: Apache-2.0
"""Helpers that write a configuration file and return the loaded configuration or the error."""

from __future__ import annotations

from pathlib import Path

import pytest

from holdfast.config import Config, ConfigError, load_config


def write(tmp_path: Path, text: str, name: str = "server.hcl") -> Path:
    path = tmp_path / name
    path.write_text(text, encoding="utf-8")
    return path


def load(tmp_path: Path, text: str, name: str = "server.hcl", **environ: str) -> Config:
    return load_config(write(tmp_path, text, name), environ)


def refusal(tmp_path: Path, text: str, name: str = "server.hcl", **environ: str) -> str:
    with pytest.raises(ConfigError) as caught:
        load(tmp_path, text, name, **environ)
    message = str(caught.value)
    assert "\n" not in message
    return message.replace(str(tmp_path) + "/", "")


def minimal(storage: str = 'path = "/data"', listener: str = "tls_disable = true", top: str = "") -> str:
    return f'storage "raft" {{\n  {storage}\n}}\nlistener "tcp" {{\n  {listener}\n}}\n{top}\n'
