# SPDX-License-Identifier: Apache-2.0
"""A test of what the configuration check imports, because every restart waits for it."""

import subprocess
import sys


def test_the_configuration_check_loads_neither_the_core_nor_the_engines(tmp_path):
    config = tmp_path / "server.hcl"
    config.write_text('storage "inmem" {}\nlistener "tcp" { tls_disable = true }\n')
    code = "import sys; from holdfast.cli.main import run; run(sys.argv[1:]); print(*sys.modules)"
    output = subprocess.check_output([sys.executable, "-c", code, "server", "-check", f"-config={config}"], text=True)
    assert "The configuration can be used." in output
    assert not {"holdfast.core", "holdfast.engines", "holdfast.auth.registry"} & set(output.split())
