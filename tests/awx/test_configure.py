# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of awx/configure.yml with the real awx.awx modules.

`make gates` installs the modules from the `ansible` package.

They use a fake AWX, unless HOLDFAST_AWX_URL and HOLDFAST_AWX_TOKEN name a real one that nobody else uses.
HOLDFAST_AWX_REPOSITORY is then a repository with the contents of awx/.
"""

from __future__ import annotations

import json
import os
import pathlib
import re
import subprocess
import sys
import textwrap
import typing as t

import pytest
import yaml
from awx_api import Awx
from stand_in import Item, StandIn

PROJECT = pathlib.Path(__file__).resolve().parents[2] / "awx"
PLACE = os.environ.get("HOLDFAST_AWX_COLLECTIONS", "")
REPOSITORY = os.environ.get("HOLDFAST_AWX_REPOSITORY", "https://git.example/holdfast.git")
TEMPLATES = {
    template["name"] for template in yaml.safe_load((PROJECT / "job_templates.yml").read_text())["controller_templates"]
}
OWN_CREDENTIALS = {"holdfast hosts", "holdfast cluster"}
IMAGE = "registry.example/holdfast-ee:1"
POLICY = {"fsGroupChangePolicy": "OnRootMismatch"}

pytestmark = pytest.mark.skipif(not PLACE, reason="HOLDFAST_AWX_COLLECTIONS names no directory with awx.awx")


class Run(t.NamedTuple):
    """The changes that a run of the playbook reported, and the names of its warnings."""

    changes: list[str]
    warnings: set[str]


def prepare(awx: Awx) -> Awx:
    """Create the objects that a user creates by hand."""
    awx.add_credential("holdfast hosts")
    hook = {"notification_type": "webhook", "notification_configuration": {"url": awx.url, "headers": {}}}
    awx.add("notification_templates", name="mail", organization=awx.named("organizations")["Default"]["id"], **hook)
    return awx


@pytest.fixture
def fake() -> t.Iterator[StandIn]:
    stand_in = StandIn([path.name for path in PROJECT.glob("*.yml")])
    yield stand_in
    stand_in.server.shutdown()
    stand_in.server.server_close()


@pytest.fixture
def awx(fake: StandIn) -> t.Iterator[Awx]:
    url = os.environ.get("HOLDFAST_AWX_URL")
    api = Awx(url.rstrip("/"), os.environ["HOLDFAST_AWX_TOKEN"]) if url else Awx(fake.url, "planted-login", fake)
    with api.cleaned():
        yield prepare(api)


def configure(awx: Awx, home: pathlib.Path, **settings: t.Any) -> Run:
    """Run the playbook with the variables holdfast_awx_SETTING. Log in with a password if `awx` has no token."""
    program = pathlib.Path(sys.executable).parent / "ansible-playbook"
    given = {
        f"holdfast_awx_{name}": value
        for name, value in {"repository": REPOSITORY, "notify": ["mail"], **settings}.items()
    }
    environment = {
        **{name: value for name, value in os.environ.items() if not name.startswith(("CONTROLLER_", "TOWER_"))},
        "ANSIBLE_COLLECTIONS_PATH": PLACE,
        "ANSIBLE_HOME": str(home),
        "ANSIBLE_NOCOLOR": "1",
        "ANSIBLE_PIPELINING": "1",
        "CONTROLLER_HOST": awx.url,
        **(
            {"CONTROLLER_OAUTH_TOKEN": awx.token}
            if awx.token
            else {"CONTROLLER_USERNAME": "ada", "CONTROLLER_PASSWORD": "planted-word"}
        ),
    }
    command = [str(program), "-i", "localhost,", str(PROJECT / "configure.yml"), "-e", json.dumps(given)]
    done = subprocess.run(
        command, env=environment, capture_output=True, text=True, stdin=subprocess.DEVNULL, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr
    assert "planted" not in done.stdout + done.stderr
    return Run(
        re.findall(r"(?m)^changed: .*", done.stdout), set(re.findall(r"\(item=(\w+)\) =>\W+msg\W+WARNING", done.stdout))
    )


def first_question(awx: Awx, template: Item) -> str:
    return str(awx.call("GET", template["related"]["survey_spec"])["spec"][0]["variable"])


def read_pod(awx: Awx) -> Item:
    return dict(yaml.safe_load(awx.named("instance_groups")["holdfast"]["pod_spec_override"]))


def check_token(awx: Awx, token: str) -> None:
    """Check the cluster's credential. Only the fake reveals the token."""
    credential = awx.named("credentials")["holdfast cluster"]
    assert credential["inputs"] == {"token": "$encrypted$", "ca": "the CA"}
    if awx.fake:
        assert awx.fake.items["credentials"][credential["id"]]["inputs"]["token"] == token


def check_placement(awx: Awx, group: str) -> None:
    """Check that every job runs in the image and the instance group."""
    environment = awx.named("execution_environments")["holdfast"]
    assert environment["image"] == IMAGE
    templates = awx.named("job_templates")
    for name in TEMPLATES:
        assert templates[name]["execution_environment"] == environment["id"]
        assert templates[name]["prevent_instance_group_fallback"] is True
        assert list(awx.named("instance_groups", templates[name])) == [group]
    source = awx.named("inventory_sources")["holdfast"]
    assert (source["execution_environment"], source["overwrite_vars"]) == (environment["id"], True)


def check_workflows(awx: Awx) -> None:
    workflows = awx.named("workflow_job_templates")
    assert len(workflows) == 3
    assert first_question(awx, workflows["holdfast - recover quorum with approval"]) == "holdfast_remove"
    assert first_question(awx, workflows["holdfast - migrate with approval"]) == "holdfast_migrate_from"
    assert list(awx.named("notification_templates_approvals", workflows["holdfast - upgrade with approval"])) == [
        "mail"
    ]
    nodes = awx.named("workflow_job_template_nodes")
    links = {
        "snapshot": "drill",
        "drill": "approval",
        "approval": "upgrade",
        "decision": "recovery",
        "consent": "migration",
    }
    for step, following in links.items():
        assert list(awx.named("success_nodes", nodes[step])) == [following]


def test_one_run_creates_all_objects(awx: Awx, tmp_path: pathlib.Path) -> None:
    ca = tmp_path / "ca.pem"
    ca.write_text("the CA")
    awx.add_credential("inventory secrets", "Vault", vault_password="planted")
    settings = {"image": IMAGE, "volume_claim": "keys", "credentials": ["inventory secrets"]}
    first = configure(awx, tmp_path, ca=str(ca), token="s.planted", **settings)
    assert first.changes
    assert not first.warnings
    check_token(awx, "s.planted")
    check_workflows(awx)
    build = awx.named("job_templates")["holdfast - build"]
    assert set(awx.named("credentials", build)) == {*OWN_CREDENTIALS, "inventory secrets"}
    assert first_question(awx, build) == "holdfast_secret_shares"
    for item in (build, awx.named("projects")["holdfast"], awx.named("inventory_sources")["holdfast"]):
        assert list(awx.named("notification_templates_error", item)) == ["mail"]
    assert {name for name in awx.named("schedules") if name.startswith("holdfast")} == {
        "holdfast - a snapshot every night",
        "holdfast - a drill every night",
        "holdfast - renew certificates every week",
        "holdfast - status every hour",
        "holdfast - status every week",
    }
    assert awx.named("credential_types")["holdfast cluster"]["injectors"]["env"]["VAULT_TOKEN"] == "{{ token }}"
    group = awx.named("instance_groups")["holdfast"]
    pod = yaml.safe_load(group["pod_spec_override"])["spec"]
    assert group["is_container_group"]
    assert pod["securityContext"] == {"fsGroup": 1000, **POLICY}
    assert pod["volumes"] == [{"name": "holdfast", "persistentVolumeClaim": {"claimName": "keys"}}]
    assert (
        f"holdfast_home: {pod['containers'][0]['volumeMounts'][0]['mountPath']}/"
        in (PROJECT / "inventory.example.yml").read_text()
    )

    added = awx.add_credential("added", "Vault", vault_password="planted", vault_id="other")
    awx.call("POST", f"{build['url']}credentials/", id=added["id"])
    assert configure(awx, tmp_path, **settings) == ([], set()), "a second run changes nothing"

    awx.call("PATCH", awx.named("inventories")["holdfast"]["url"], variables='{"holdfast_token": "s.planted"}')
    last = configure(awx, tmp_path, ca=str(ca), token="s.planted-2")
    assert (len(last.changes), last.warnings) == (1, {"image", "volume", "variables"})
    check_token(awx, "s.planted-2")
    check_placement(awx, "holdfast")
    assert set(awx.named("credentials", build)) == {*OWN_CREDENTIALS, "inventory secrets", "added"}


def test_the_documented_settings_are_complete(fake: StandIn, tmp_path: pathlib.Path) -> None:
    """Use the fake, because the page's repository does not exist."""
    (block,) = re.findall(r"(?ms)^ +```yaml\n(.*?)^ +```", (PROJECT / "README.md").read_text())
    settings = yaml.safe_load(textwrap.dedent(block))
    awx = prepare(Awx(fake.url, "planted-login"))
    run = configure(awx, tmp_path, **{name.removeprefix("holdfast_awx_"): value for name, value in settings.items()})
    assert not run.warnings
    check_placement(awx, "holdfast")
    (volume,) = read_pod(awx)["spec"]["volumes"]
    assert volume["persistentVolumeClaim"] == {"claimName": settings["holdfast_awx_volume_claim"]}


def test_configures_another_organization_before_the_cluster_exists(awx: Awx, tmp_path: pathlib.Path) -> None:
    awx.add("organizations", name="Payments")
    for name in ("holdfast Payments hosts", "second hosts"):
        awx.add_credential(name)
    for settings in ({}, {"organization": "Payments"}, {"name": "second", "notify": "mail"}):
        assert configure(awx, tmp_path, **settings).changes
    assert {"holdfast", "holdfast Payments", "second"} == set(awx.named("inventories")) - {"Demo Inventory"}
    build = awx.named("job_templates")["holdfast Payments - build"]
    assert set(awx.named("credentials", build)) == {"holdfast Payments hosts", "holdfast Payments cluster"}
    assert "second - status every week" in awx.named("schedules")


def test_mistakes_are_refused_before_any_change(awx: Awx, tmp_path: pathlib.Path) -> None:
    mistakes: dict[str, dict[str, t.Any]] = {
        "together, or neither; nothing was changed": {"token": "s.planted"},
        "Set only one of": {"volume_claim": "keys", "instance_group": "nodes"},
        "to true or false": {"drill": "weekly"},
        "0 instance groups named": {"instance_group": "missing"},
        "0 credentials named": {"credentials": "missing"},
        "0 notification templates named": {"notify": ["missing"]},
        "0 credentials named .+no git": {"repository_credential": "no git"},
        "0 credentials named .+no registry": {"registry_credential": "no registry", "image": IMAGE},
        "of the type Source Control": {"repository_credential": "holdfast hosts"},
        "of the type Container Registry": {"registry_credential": "git", "image": IMAGE},
        "needs holdfast_awx_image": {"registry_credential": "git"},
        "belongs in holdfast_awx_repository_credential": {"credentials": ["git"]},
        "to a group ID or to auto": {"volume_claim": "keys", "fs_group": "staff"},
        "only with holdfast_awx_volume_claim": {"fs_group": 0},
    }
    awx.add_credential("git", "Source Control")
    for message, settings in mistakes.items():
        with pytest.raises(AssertionError, match=message):
            configure(awx, tmp_path, **settings)
    assert "holdfast" not in awx.named("projects")


def test_completes_an_older_setup(fake: StandIn, tmp_path: pathlib.Path) -> None:
    """Use the fake, whose repository can change between the runs."""
    awx = prepare(Awx(fake.url, ""))
    current, fake.playbooks = fake.playbooks, ["build.yml", "drill.yml"]
    assert configure(awx, tmp_path, notify=[]).warnings == {"image", "volume", "notifications", "playbooks"}
    assert list(awx.named("schedules")) == ["holdfast - a drill every night"]
    build = awx.named("job_templates")["holdfast - build"]
    awx.call(
        "POST", f"{build['url']}credentials/", id=awx.named("credentials")["holdfast hosts"]["id"], disassociate=True
    )
    awx.call("POST", f"{build['url']}credentials/", id=awx.add_credential("other hosts")["id"])

    fake.playbooks = current
    awx.add("instance_groups", name="nodes")
    assert not configure(awx, tmp_path, image=IMAGE, instance_group="nodes", drill="false").warnings
    check_placement(awx, "nodes")
    assert "holdfast - a drill every night" not in awx.named("schedules")
    assert set(awx.named("credentials", build)) == OWN_CREDENTIALS
    assert awx.named("tokens") == {}, "a login with a password leaves no token behind"


def test_private_repository_and_registry(fake: StandIn, tmp_path: pathlib.Path) -> None:
    awx = prepare(Awx(fake.url, "planted-login"))
    fake.playbooks = ["seal.yml"]
    fake.repository_credential = awx.add_credential("git", "Source Control")["id"]
    registry = awx.add_credential("registry", "Container Registry", host="registry.example")
    with pytest.raises(AssertionError, match="named in holdfast_awx_repository_credential"):
        configure(awx, tmp_path)

    settings = {"image": IMAGE, "volume_claim": "keys"}
    configure(awx, tmp_path, repository_credential="git", registry_credential="registry", **settings)
    environment = awx.named("execution_environments")["holdfast"]
    assert environment["credential"] == registry["id"]
    assert read_pod(awx)["spec"]["securityContext"] == {"fsGroup": 1000, **POLICY}

    awx.call("PATCH", environment["url"], pull="always")
    edited_pod = "# Our own group\n" + yaml.safe_dump(read_pod(awx)).replace("1000", "2000")
    awx.call("PATCH", awx.named("instance_groups")["holdfast"]["url"], pod_spec_override=edited_pod)
    assert configure(awx, tmp_path, **settings) == ([], {"playbooks"}), "what is set in AWX stays"


def test_keeps_an_edited_pod(fake: StandIn, tmp_path: pathlib.Path) -> None:
    awx = prepare(Awx(fake.url, "planted-login"))
    fake.playbooks = ["seal.yml"]
    claim = {"claimName": "old"}
    mounts = [{"name": "ca", "mountPath": "/ca"}, {"name": "home", "mountPath": "/var/lib/holdfast-controller"}]
    spec = {
        "containers": [{"name": "worker", "volumeMounts": mounts}, {"name": "logs"}],
        "volumes": [{"name": "home", "persistentVolumeClaim": claim}, {"name": "ca", "configMap": {"name": "ca"}}],
        "imagePullSecrets": [{"name": "ours"}],
        "securityContext": {"runAsNonRoot": True},
    }
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"annotations": {"agent": "{{ .Data }}"}}, "spec": spec}
    awx.add("instance_groups", name="holdfast", is_container_group=True, pod_spec_override=json.dumps(pod))

    claim["claimName"] = "keys"
    for fs_group, expected in ((None, {}), ("0", {"fsGroup": 0}), ("auto", {})):
        run = configure(awx, tmp_path, volume_claim="keys", fs_group=fs_group)
        spec["securityContext"] = {"runAsNonRoot": True, **POLICY, **expected}
        assert read_pod(awx) == pod
        assert ("fs_group" in run.warnings) == (fs_group is None)
