# SPDX-License-Identifier: GPL-3.0-or-later
"""The examples of docs/use/single-sign-on.md, with a real OpenID provider and a real Kubernetes API server."""

from __future__ import annotations

import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import typing as t

import pytest
import yaml
from framework import ROOT, kubernetes_api, oidc_provider
from tests.client.ways import Cluster, client
from tests.integration.harness import wait_for
from tests.ports import free_ports

BAO = os.environ.get("BAO_BIN") or os.environ.get("VAULT_BIN", "")
HOLDFAST = str(pathlib.Path(sys.executable).with_name("holdfast"))
needs_npm = pytest.mark.skipif(not shutil.which("npm"), reason="there is no npm to install an OpenID provider")
needs_conda = pytest.mark.skipif(
    not (shutil.which("micromamba") or shutil.which("conda")), reason="there is no conda to install Kubernetes"
)


def configure(cluster: Cluster, home: pathlib.Path, mount: str, **settings: str) -> None:
    """Apply the page's example for `mount` with these values in its config.

    Check that a second run changes nothing.
    """
    blocks = re.findall(
        r"```yaml\n(holdfast_config:.*?)```", (ROOT / "docs/use/single-sign-on.md").read_text(), re.DOTALL
    )
    objects = next(
        found
        for block in blocks
        if (found := yaml.safe_load(block)["holdfast_config"])[0]["path"] == f"sys/auth/{mount}"
    )
    for name, value in settings.items():
        objects[1]["data" if name in objects[1]["data"] else "write_only"][name] = value
    assert not re.search(r"https://(?!127\.0\.0\.1:)", json.dumps(objects[1])), "the servers may contact only loopback"
    task = {
        "holdfast.raft.api_objects": {"url": cluster.standbys()[0].address, "token": cluster.token, "objects": objects}
    }
    tasks = [task, {**task, "register": "again", "failed_when": "again is failed or again is changed"}]
    (home / "play.json").write_text(
        json.dumps([{"hosts": "localhost", "connection": "local", "gather_facts": False, "tasks": tasks}])
    )
    (home / "ansible_collections/holdfast").mkdir(parents=True)
    (home / "ansible_collections/holdfast/raft").symlink_to(ROOT)
    done = subprocess.run(
        [
            sys.executable,
            "-m",
            "ansible",
            "playbook",
            "-i",
            "localhost,",
            "-e",
            f"ansible_python_interpreter='{sys.executable}'",
            "play.json",
        ],
        cwd=home,
        env={"PATH": os.environ["PATH"], "HOME": str(home), "LC_ALL": "C.UTF-8", "ANSIBLE_COLLECTIONS_PATH": str(home)},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=300,
        check=False,
    )
    assert done.returncode == 0 and " changed=1 " in done.stdout, done.stdout[-4000:] + done.stderr


@pytest.fixture(scope="module")
def port() -> int:
    """Return the port on which the command line waits for the browser."""
    return int(free_ports(1)[0])


@pytest.fixture(scope="module")
def provider(three: Cluster, port: int, tmp_path_factory: pytest.TempPathFactory) -> t.Iterator[oidc_provider.Provider]:
    """Provide the provider of the mount oidc, whose group staff has the policy app."""
    with oidc_provider.provider([f"http://localhost:{port}/oidc/callback"]) as found:
        configure(
            three,
            tmp_path_factory.mktemp("play"),
            "oidc",
            oidc_discovery_url=found.issuer,
            oidc_client_secret=found.client_secret,
        )
        yield found


@needs_npm
@pytest.mark.usefixtures("provider")
@pytest.mark.parametrize("program", [HOLDFAST, BAO], ids=["holdfast", "bao"])
def test_a_person_logs_in_through_a_standby(
    three: Cluster, port: int, environment: dict[str, str], program: str
) -> None:
    if not program:
        pytest.skip("neither BAO_BIN nor VAULT_BIN names the program of an OpenBao or a Vault")
    first, second = three.standbys()
    command = [program, "login", "-method=oidc", "-format=json", "skip_browser=true", f"port={port}"]
    environment |= {"VAULT_ADDR": first.address, "VAULT_DISABLE_REDIRECTS": "true"}
    with subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as login:
        try:
            oidc_provider.sign_in(
                next(line.strip() for line in login.stderr or () if line.strip().startswith("http")), "ann"
            )
            output, errors = login.communicate(timeout=60)
        finally:
            login.kill()
    assert login.returncode == 0, errors
    auth = json.loads(output)["auth"]
    assert (auth["token_policies"], auth["identity_policies"]) == (["default", "staff"], ["app"])
    assert pathlib.Path(environment["HOME"], ".vault-token").read_text().strip() == auth["client_token"]
    assert client(second, auth["client_token"]).read("secret/data/app")["data"]["data"]


@needs_npm
@pytest.mark.parametrize("mount", ["gitlab", "github-actions"])
def test_the_examples_for_ci_settle(
    three: Cluster, provider: oidc_provider.Provider, tmp_path: pathlib.Path, mount: str
) -> None:
    configure(three, tmp_path, mount, oidc_discovery_url=provider.issuer)


@needs_conda
def test_a_service_account_logs_in_until_it_is_deleted(three: Cluster, tmp_path: pathlib.Path) -> None:
    accounts = "/api/v1/namespaces/shop/serviceaccounts"
    with kubernetes_api.running(tmp_path, free_ports(3)) as api:

        def token(account: str, *audiences: str) -> str:
            return str(
                api.call("POST", f"{accounts}/{account}/token", {"spec": {"audiences": audiences}})["status"]["token"]
            )

        def log_in(jwt: str) -> t.Any:
            return three.standbys()[0].post("auth/kubernetes/login", {"role": "web", "jwt": jwt})

        api.call("POST", "/api/v1/namespaces", {"metadata": {"name": "shop"}})
        for name in ("web", "reviewer"):
            api.call("POST", accounts, {"metadata": {"name": name}})
        binding = {
            "metadata": {"name": "reviewer"},
            "roleRef": {"kind": "ClusterRole", "name": "system:auth-delegator"},
            "subjects": [{"kind": "ServiceAccount", "name": "reviewer", "namespace": "shop"}],
        }
        api.call("POST", "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", binding)
        settings = {
            "kubernetes_host": api.url,
            "kubernetes_ca_cert": api.ca.read_text().strip(),
            "token_reviewer_jwt": token("reviewer"),
        }
        configure(three, tmp_path, "kubernetes", **settings)

        web = token("web", "holdfast")
        answer = log_in(web)
        assert answer.status == 200, answer.json
        assert answer.json["auth"]["policies"] == ["default", "web"]
        assert [log_in(other).status for other in (token("web"), token("reviewer", "holdfast"))] == [403, 403]
        api.call("DELETE", f"{accounts}/web")
        # Kubernetes caches a review for ten seconds.
        wait_for(lambda: log_in(web).status == 403, "the token is refused")
