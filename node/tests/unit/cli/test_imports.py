# SPDX-License-Identifier: Apache-2.0
"""Tests of what the command imports, because every restart and every call waits for it."""

import subprocess
import sys


def test_the_configuration_check_loads_neither_the_core_nor_the_engines(tmp_path):
    config = tmp_path / "server.hcl"
    config.write_text('storage "inmem" {}\nlistener "tcp" { tls_disable = true }\n')
    code = "import sys; from holdfast.cli.main import run; run(sys.argv[1:]); print(*sys.modules)"
    output = subprocess.check_output([sys.executable, "-c", code, "server", "-check", f"-config={config}"], text=True)
    assert "The configuration can be used." in output
    assert not {"holdfast.core", "holdfast.engines", "holdfast.auth.registry"} & set(output.split())


def test_a_command_with_an_address_loads_no_parser_of_configurations():
    code = "import sys; from holdfast.cli.main import run; run(sys.argv[1:]); print(*sys.modules)"
    arguments = ["read", "-address=http://127.0.0.1:1", "-output-curl-string", "kv/a"]
    output = subprocess.check_output([sys.executable, "-c", code, *arguments], text=True)
    assert "holdfast.cli.client" in output.split()
    assert "holdfast.hcl" not in output.split()
