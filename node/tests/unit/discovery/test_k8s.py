# SPDX-License-Identifier: Apache-2.0
"""Tests of the k8s provider against a fake Kubernetes API, and against a real one if KUBECONFIG is set."""

from __future__ import annotations

import base64
import os
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from cryptography.hazmat.primitives.serialization import (
    BestAvailableEncryption,
    Encoding,
    PrivateFormat,
    load_pem_private_key,
)

from holdfast.discovery import k8s, kubeconfig
from holdfast.discovery.registry import provider
from holdfast.discovery.types import DiscoveryError
from tests.unit.discovery.kube_api import TOKEN, Certificates, KubeApi, pod

APP = {"app": "holdfast"}
KUBECONFIG = os.environ.get("KUBECONFIG", "")


@pytest.fixture(autouse=True)
def elsewhere(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """Isolate the test from this machine's Kubernetes configuration."""
    for name in ("KUBECONFIG", "KUBERNETES_SERVICE_HOST", "KUBERNETES_SERVICE_PORT"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("HOME", str(tmp_path / "home"))


@pytest.fixture
def certificates(tmp_path: Path) -> Certificates:
    return Certificates(tmp_path)


@pytest.fixture
def api(certificates: Certificates) -> Iterator[KubeApi]:
    """Yield a fake API server with TLS."""
    api = KubeApi()
    api.start(certificates.pair("server", "127.0.0.1"), certificates.ca)
    yield api
    api.stop()


Configure = Callable[..., str]


@pytest.fixture
def configure(tmp_path: Path, certificates: Certificates) -> Configure:
    """Return a function that writes a kubeconfig and returns its path."""

    def write(server: str, *, user: str = f"token: {TOKEN}", cluster: str = "certificate-authority: ca.crt") -> str:
        path = tmp_path / "kubeconfig"
        path.write_text(
            f"""\
apiVersion: v1
kind: Config
current-context: here
preferences: {{}}
contexts:
- name: other
  context: {{cluster: other, user: other}}
- name: here
  context: {{cluster: c, user: u, namespace: ignored}}
clusters:
- name: c
  cluster:
    server: {server}
    {cluster}
users:
- name: other
  user: {{}}
- name: u
  user:
    {user or "{}"}
"""
        )
        return str(path)

    return write


async def found(**settings: str) -> list[str]:
    return await provider("k8s").parse(settings).addresses()


async def test_namespace_and_selectors(api: KubeApi, configure: Configure) -> None:
    api.pods = [
        pod("a", "10.1.0.1", labels=APP),
        pod("b", "10.1.0.2", labels=APP | {"tier": "x y"}),
        pod("c", "10.1.0.3", labels={"app": "other"}),
        pod("d", "10.1.0.4", labels=APP, namespace="secrets"),
    ]
    path = configure(api.url)
    assert await found(kubeconfig=path) == ["10.1.0.1", "10.1.0.2", "10.1.0.3"]
    assert await found(kubeconfig=path, label_selector="app=holdfast") == ["10.1.0.1", "10.1.0.2"]
    assert await found(kubeconfig=path, label_selector="app=holdfast,tier!=x y") == ["10.1.0.1"]
    assert await found(kubeconfig=path, namespace="secrets", field_selector="status.phase=Running") == ["10.1.0.4"]
    assert await found(kubeconfig=path, namespace="empty") == []
    assert api.asked[-1] == {"limit": "200"}
    assert api.asked[-2] == {"limit": "200", "fieldSelector": "status.phase=Running"}
    assert set(api.authorizations) == {f"Bearer {TOKEN}"}


async def test_all_pages_are_read(api: KubeApi, configure: Configure, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(k8s, "PAGE_SIZE", 2)
    api.pods = [pod(f"p{number}", f"10.1.0.{number}", labels=APP) for number in range(1, 6)] + [pod("x", "10.9.9.9")]
    finder = provider("k8s").parse({"kubeconfig": configure(api.url), "label_selector": "app=holdfast"})
    assert await finder.addresses() == [f"10.1.0.{number}" for number in range(1, 6)]
    assert [("continue" in query, query["limit"], query["labelSelector"]) for query in api.asked] == [
        (False, "2", "app=holdfast"),
        (True, "2", "app=holdfast"),
        (True, "2", "app=holdfast"),
    ]
    api.pods = [pod("new", "10.1.0.77", labels=APP)]
    assert await finder.addresses() == ["10.1.0.77"]


PORTS: list[dict[str, Any]] = [
    {"name": "metrics", "containerPort": 9102, "protocol": "TCP"},
    {"name": "api", "containerPort": 8200, "hostPort": 18200, "protocol": "TCP"},
]


@pytest.mark.parametrize(
    ("one", "host_network", "address"),
    [
        (pod("a", "10.1.0.1"), False, "10.1.0.1"),
        (pod("a", "10.1.0.1", ready=None), False, "10.1.0.1"),
        (pod("a", "fd00::1"), False, "fd00::1"),
        (pod("a", "10.1.0.1", ready="False"), False, ""),
        (pod("a", "10.1.0.1", ready="Unknown"), False, ""),
        (pod("a", "10.1.0.1", phase="Pending"), False, ""),
        (pod("a", "10.1.0.1", phase="Succeeded"), False, ""),
        (pod("a"), False, ""),
        (pod("a", "10.1.0.1", port="8300"), False, "10.1.0.1:8300"),
        (pod("a", "fd00::1", port="8300"), False, "[fd00::1]:8300"),
        (pod("a", "10.1.0.1", port=""), False, "10.1.0.1"),
        (pod("a", "10.1.0.1", port="api", ports=PORTS), False, "10.1.0.1:8200"),
        (pod("a", "10.1.0.1", port="none", ports=PORTS), False, ""),
        (pod("a", "10.1.0.1", port="0"), False, ""),
        (pod("a", "10.1.0.1", port="70000"), False, ""),
        (pod("a", "10.1.0.1", host="192.0.2.1"), True, "192.0.2.1"),
        (pod("a", "10.1.0.1"), True, ""),
        (pod("a", "10.1.0.1", host="192.0.2.1", port="api", ports=PORTS), True, "192.0.2.1:18200"),
        (pod("a", "10.1.0.1", host="192.0.2.1", port="metrics", ports=PORTS), True, ""),
        (pod("a", "10.1.0.1", host="192.0.2.1", port="8300", ports=PORTS), True, "192.0.2.1:8300"),
    ],
)
async def test_the_address_of_a_pod(
    api: KubeApi, configure: Configure, one: dict[str, Any], host_network: bool, address: str
) -> None:
    api.pods = [one, pod("last", "10.1.0.9", host="192.0.2.9")]
    last = "192.0.2.9" if host_network else "10.1.0.9"
    settings = {"host_network": "true"} if host_network else {}
    assert await found(kubeconfig=configure(api.url), **settings) == [address, last][not address :]


async def test_pods_on_one_host_are_one_address(api: KubeApi, configure: Configure) -> None:
    api.pods = [pod("a", "10.1.0.1", host="192.0.2.1"), pod("b", "10.1.0.2", host="192.0.2.1")]
    assert await found(kubeconfig=configure(api.url), host_network="1") == ["192.0.2.1"]


async def test_the_service_account_of_the_pod_is_used(
    api: KubeApi, certificates: Certificates, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    api.pods = [pod("a", "10.1.0.1")]
    monkeypatch.setattr(kubeconfig, "ACCOUNT", tmp_path)
    (tmp_path / "token").write_text(f"{TOKEN}\n")
    monkeypatch.setenv("KUBERNETES_SERVICE_HOST", "127.0.0.1")
    monkeypatch.setenv("KUBERNETES_SERVICE_PORT", api.url.rpartition(":")[2])
    finder = provider("k8s").parse({})
    assert await finder.addresses() == ["10.1.0.1"]
    api.token = "renewed"
    with pytest.raises(DiscoveryError, match=r"does not accept the credentials \(401\)"):
        await finder.addresses()
    (tmp_path / "token").write_text("renewed")
    assert await finder.addresses() == ["10.1.0.1"]
    (tmp_path / "token").unlink()
    with pytest.raises(DiscoveryError, match=r"the pod's service account cannot be read: .*/token: No such file"):
        await finder.addresses()


async def test_where_the_kubeconfig_is_looked_for(
    api: KubeApi, configure: Configure, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    api.pods = [pod("a", "10.1.0.1")]
    with pytest.raises(
        DiscoveryError, match="no kubeconfig was found, and this server does not run in a pod: set kubeconfig"
    ):
        await found()
    path = configure(api.url)
    monkeypatch.setenv("KUBECONFIG", path)
    assert await found() == ["10.1.0.1"]
    with pytest.raises(DiscoveryError, match="the kubeconfig cannot be read: /no/such/file: No such file"):
        await found(kubeconfig="/no/such/file")
    monkeypatch.delenv("KUBECONFIG")
    home = tmp_path / "home" / ".kube"
    home.mkdir(parents=True)
    (home / "config").write_text(Path(path).read_text().replace(" ca.crt", f" {tmp_path / 'ca.crt'}"))
    assert await found() == ["10.1.0.1"]


async def test_a_client_certificate_in_files_or_inline(
    api: KubeApi, configure: Configure, certificates: Certificates
) -> None:
    api.clients, api.pods = True, [pod("a", "10.1.0.1")]
    certificate, key = certificates.pair("client")
    in_files = "client-certificate: client.crt\n    client-key: client.key"
    assert await found(kubeconfig=configure(api.url, user=in_files)) == ["10.1.0.1"]
    data = {
        name: base64.b64encode(path.read_bytes()).decode()
        for name, path in (("certificate", certificate), ("key", key))
    }
    in_text = "\n    ".join(f"client-{name}-data: {text}" for name, text in data.items())
    ca = f"certificate-authority-data: {base64.b64encode(certificates.ca.read_bytes()).decode()}"
    assert await found(kubeconfig=configure(api.url, user=in_text, cluster=ca)) == ["10.1.0.1"]
    assert set(api.authorizations) == {None}
    with pytest.raises(
        DiscoveryError, match=r"does not accept the credentials \(401\): check the token or the client certificate"
    ):
        await found(kubeconfig=configure(api.url, user=""))


async def test_a_token_file(api: KubeApi, configure: Configure, tmp_path: Path) -> None:
    api.pods = [pod("a", "10.1.0.1")]
    (tmp_path / "token").write_text(f"{TOKEN}\n")
    assert await found(kubeconfig=configure(api.url, user="tokenFile: token")) == ["10.1.0.1"]


async def test_tls_server_name_is_honoured(certificates: Certificates, configure: Configure) -> None:
    api = KubeApi([pod("a", "10.1.0.1")])
    url = api.start(certificates.pair("named", "kube.test"))
    try:
        name = "certificate-authority: ca.crt\n    tls-server-name: kube.test"
        assert await found(kubeconfig=configure(url, cluster=name)) == ["10.1.0.1"]
        with pytest.raises(DiscoveryError, match="is not trusted: check the CA and the name in it"):
            await found(kubeconfig=configure(url))
    finally:
        api.stop()


@pytest.mark.filterwarnings("ignore:Unverified HTTPS request")
async def test_the_api_certificate_is_verified(api: KubeApi, configure: Configure, tmp_path: Path) -> None:
    api.pods = [pod("a", "10.1.0.1")]
    with pytest.raises(DiscoveryError, match=f"the certificate of the Kubernetes API at {api.url} is not trusted"):
        await found(kubeconfig=configure(api.url, cluster="extensions: []"))
    (tmp_path / "other").mkdir()
    Certificates(tmp_path / "other")
    with pytest.raises(DiscoveryError, match="is not trusted"):
        await found(kubeconfig=configure(api.url, cluster="certificate-authority: other/ca.crt"))
    assert api.authorizations == []
    assert await found(kubeconfig=configure(api.url, cluster="insecure-skip-tls-verify: true")) == ["10.1.0.1"]


async def test_without_tls_no_credentials_are_sent(configure: Configure) -> None:
    api = KubeApi([pod("a", "10.1.0.1")], token="")
    url = api.start(None)
    try:
        assert await found(kubeconfig=configure(url, user="", cluster="extensions: []")) == ["10.1.0.1"]
        with pytest.raises(DiscoveryError, match="is http://, to which no credentials are sent: use https://"):
            await found(kubeconfig=configure(url, cluster="extensions: []"))
        assert api.authorizations == [None]
    finally:
        api.stop()


async def test_a_token_does_not_follow_a_redirect(api: KubeApi, configure: Configure) -> None:
    other = KubeApi()
    other_url = other.start(None)
    try:
        api.answer, api.location = (307, b""), f"{other_url}/api/v1/namespaces/default/pods"
        with pytest.raises(
            DiscoveryError, match="the Kubernetes API responded with 307 when asked for the pods of default"
        ):
            await found(kubeconfig=configure(api.url))
        assert other.authorizations == []
    finally:
        other.stop()


@pytest.mark.parametrize(
    ("answer", "text"),
    [
        ((500, b"{}"), "the Kubernetes API responded with 500"),
        ((410, b"{}"), "the Kubernetes API responded with 410"),
        ((200, b"not JSON"), "did not respond with a list of pods"),
        ((200, b"[]"), "did not respond with a list of pods"),
        ((200, b'{"kind": "PodList", "items": {}}'), None),
        ((200, b'{"kind": "PodList", "metadata": null, "items": null}'), None),
        ((200, b'{"kind": "PodList", "items": 5}'), "did not respond with a list of pods"),
        ((200, b'{"kind": "Status"}'), "did not respond with a list of pods"),
        ((200, b"[" * 100_000), "did not respond with a list of pods"),
    ],
)
async def test_responses_that_are_not_a_pod_list(
    api: KubeApi, configure: Configure, answer: tuple[int, bytes], text: str | None
) -> None:
    api.answer = answer
    path = configure(api.url)
    if text is None:
        assert await found(kubeconfig=path) == []
        return
    with pytest.raises(DiscoveryError, match=text):
        await found(kubeconfig=path)


async def test_an_oversized_response_is_refused(
    api: KubeApi, configure: Configure, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(k8s, "_MAX_RESPONSE_BYTES", 1000)
    api.pods = [pod(f"p{number}", "10.1.0.1") for number in range(10)]
    with pytest.raises(DiscoveryError, match="is too large: narrow it with label_selector or field_selector"):
        await found(kubeconfig=configure(api.url))


async def test_api_errors_are_explained(api: KubeApi, configure: Configure) -> None:
    path = configure(api.url)
    api.pods = [pod("a", "10.1.0.1")]
    with pytest.raises(
        DiscoveryError, match=r"refuses to list the pods of forbidden \(403\): allow the account the verb list on pods"
    ):
        await found(kubeconfig=path, namespace="forbidden")
    with pytest.raises(DiscoveryError, match=r"rejects the request \(400\): check label_selector and field_selector"):
        await found(kubeconfig=path, label_selector="((")
    with pytest.raises(DiscoveryError, match="responded with 404 when asked for the pods of default"):
        await found(kubeconfig=configure(f"{api.url}/prefix"))


async def test_an_unreachable_api_is_reported(certificates: Certificates, configure: Configure) -> None:
    api = KubeApi()
    path = configure(api.start(certificates.pair("server", "127.0.0.1")))
    api.stop()
    with pytest.raises(
        DiscoveryError,
        match=rf"the Kubernetes API at {api.url} does not respond \(NewConnectionError\): check the address",
    ):
        await found(kubeconfig=path)


async def test_a_namespace_stays_one_part_of_the_path(api: KubeApi, configure: Configure) -> None:
    assert await found(kubeconfig=configure(api.url), namespace="a/../../secrets") == []


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("token: secret-in-file\n  bad: [", "line 2 is not YAML"),
        ("\0", "it is not YAML"),
        ("just text", "is not a kubeconfig"),
        ("{}", "names no context to use: choose one with kubectl config use-context"),
        ("current-context: x\ncontexts: []", "refers to the context x, but does not define it"),
        (
            "current-context: x\ncontexts: [{name: x, context: {user: u}}]",
            "refers to the user u, but does not define it",
        ),
        ("current-context: x\ncontexts: [{name: x, context: {}}]", "names no cluster to use"),
        (
            "current-context: x\ncontexts: [{name: x, context: {cluster: c}}]\nclusters: 5",
            "refers to the cluster c, but does not define it",
        ),
    ],
)
async def test_invalid_kubeconfig_files_are_refused(tmp_path: Path, text: str, reason: str) -> None:
    path = tmp_path / "kubeconfig"
    path.write_text(text)
    with pytest.raises(DiscoveryError, match=reason) as refusal:
        await found(kubeconfig=str(path))
    assert "secret-in-file" not in str(refusal.value)


async def test_unusable_files_are_not_read(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(kubeconfig, "_MAX_FILE", 10)
    os.mkfifo(tmp_path / "pipe")
    (tmp_path / "long").write_text("x" * 11)
    (tmp_path / "empty").touch()
    (tmp_path / "bytes").write_bytes(b"\xff")
    for path in (
        "/dev/zero",
        tmp_path,
        tmp_path / "pipe",
        tmp_path / "long",
        tmp_path / "empty",
        tmp_path / "bytes",
        "/a\0b",
    ):
        with pytest.raises(DiscoveryError, match="the kubeconfig cannot be read"):
            await found(kubeconfig=str(path))


@pytest.mark.parametrize(
    ("user", "cluster", "reason"),
    [
        (
            "exec: {command: aws, args: [planted-secret]}",
            "",
            "by running a program, which is not supported: use a token or",
        ),
        ("auth-provider: {name: gcp}", "", "by running a program, which is not supported"),
        ("password: planted-secret", "", "has password, which is not supported here"),
        ("as: root", "", "has as, which is not supported here"),
        ("token: x", "proxy-url: http://planted-secret@127.0.0.1", "has proxy-url, which is not supported here"),
        ("client-certificate: ca.crt", "", "must have both of client-certificate and client-key, or none"),
        (
            "client-certificate: ca.crt\n    client-key: other.key",
            "",
            "the client-key of the kubeconfig cannot be read: .*/other.key",
        ),
        (
            "client-certificate: ca.crt\n    client-key: ca.crt",
            "",
            "client-certificate and client-key of .* cannot be used together",
        ),
        ("client-key-data: planted-secret!", "", "client-key-data of .* is not base64 of a PEM text"),
        ('token: "planted-secret\\r\\nX: y"', "", "the Kubernetes token of .* contains invalid characters"),
        ("token: x", "certificate-authority-data: AAAA", "the certificate-authority of .* is not a PEM certificate"),
        ("token: x", "certificate-authority: none.crt", "the certificate-authority of the kubeconfig cannot be read"),
        (
            "token: x",
            "certificate-authority: ca.crt\n    insecure-skip-tls-verify: true",
            "and insecure-skip-tls-verify: remove one",
        ),
    ],
)
async def test_settings_that_cannot_be_used(configure: Configure, user: str, cluster: str, reason: str) -> None:
    path = configure("https://127.0.0.1:1", user=user, cluster=cluster or "extensions: []")
    with pytest.raises(DiscoveryError, match=reason) as refusal:
        await found(kubeconfig=path)
    assert "planted-secret" not in str(refusal.value)


@pytest.mark.parametrize(
    "server", ["", "10.0.0.1:6443", "ftp://10.0.0.1", "https://", "https://u:planted-secret@10.0.0.1", "https://[::1"]
)
async def test_invalid_server_urls_are_refused(configure: Configure, server: str) -> None:
    with pytest.raises(DiscoveryError, match=r"is not a URL like https://10\.0\.0\.1:6443") as refusal:
        await found(kubeconfig=configure(f'"{server}"'))
    assert "planted-secret" not in str(refusal.value)


async def test_an_encrypted_key_is_refused_without_a_prompt(
    configure: Configure, certificates: Certificates, tmp_path: Path
) -> None:
    certificates.pair("client")
    key = load_pem_private_key((tmp_path / "client.key").read_bytes(), None)
    (tmp_path / "client.key").write_bytes(
        key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, BestAvailableEncryption(b"word"))
    )
    path = configure("https://127.0.0.1:1", user="client-certificate: client.crt\n    client-key: client.key")
    with pytest.raises(DiscoveryError, match="cannot be used together"):
        await found(kubeconfig=path)


async def test_no_secret_is_shown(api: KubeApi, configure: Configure, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level("DEBUG")
    api.pods = [pod("a", "10.1.0.1"), pod("b", "10.1.0.2", phase="Failed"), pod("c", "10.1.0.3", port="none")]
    path = configure(api.url)
    finder = provider("k8s").parse({"kubeconfig": path})
    assert await finder.addresses() == ["10.1.0.1"]
    assert TOKEN not in repr(finder) + repr(kubeconfig.access(path)) + caplog.text
    assert "pod b is left out" in caplog.text
    assert "pod c is left out" in caplog.text


def test_host_network_is_true_or_false() -> None:
    with pytest.raises(DiscoveryError, match="host_network must be true or false"):
        provider("k8s").parse({"host_network": "maybe"})


@pytest.mark.skipif(not KUBECONFIG, reason="KUBECONFIG names no cluster")
async def test_a_real_cluster() -> None:
    """Every cluster has pods of its own in kube-system."""
    assert await found(kubeconfig=KUBECONFIG, namespace="kube-system", field_selector="status.phase=Running")
