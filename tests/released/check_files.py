# SPDX-License-Identifier: GPL-3.0-or-later
"""A check that a checkout continues from the files which released versions have left on hosts and on the controller.

.venv/bin/python check_files.py CHECKOUT [SET …]
"""

from __future__ import annotations

import base64
import hashlib
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
import zipfile
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import plugin_mirror
from check_data import run_check
from faults import report
from files import FOLDER, RELEASE_FILE, SECRET_PATH, Controller, declared_users, edit_texts
from servers import Server, environment, locked, ports, wait_for
from sets import NEW, unpack

HERE = Path(__file__).resolve().parent
JOB = "ansible_collections.holdfast.raft.plugins.module_utils._features.snapshot.job"
JOB_CLUSTER_PORT = 26081
OPENBAO_CONFIGURATION = "holdfast/etc/holdfast1/openbao.hcl"

Check = Callable[[Path, Path], Iterator[str]]


def adopted(checkout: Path, folder: Path) -> Iterator[str]:
    """Check that the written inventory is accepted, and that the adoption can be undone."""
    command = [checkout / ".venv/bin/python", HERE / "adopted_host.py", checkout, folder]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    yield from result.stdout.splitlines()
    if result.returncode:
        yield result.stderr.strip().splitlines()[-1]


def snapshot_job(checkout: Path, folder: Path) -> Iterator[str]:
    """Check that the job continues its history, from the cluster's record alone and from its host's state alone."""
    home, target = folder / "etc/holdfast-snapshot/production", folder / "srv/snapshots"
    (lineage_file,) = folder.glob("var/lib/holdfast-snapshot/production/lineage-*")
    (first,) = target.glob("*-h*.snap")
    history = first.name.split("-")[2]
    other_files = {path.name for path in target.iterdir() if not path.name.startswith(first.name)}
    keys = json.loads((folder / "init.json").read_text())

    def store_snapshot(title: str) -> Iterator[str]:
        earlier_files = set(target.iterdir())
        time.sleep(1)  # Names have a resolution of one second.
        (home / "request.json").write_text(json.dumps({"made": int(time.time()), "snapshot": True}))
        program = f"import sys; from {JOB} import main; sys.exit(main())"
        command = [checkout / ".venv/bin/python", "-c", program, home]
        settings = environment(PYTHONPATH=str(checkout / "build"))
        result = subprocess.run(command, env=settings, capture_output=True, text=True, check=False)
        new_files = {path.name for path in set(target.iterdir()) - earlier_files}
        if result.returncode:
            yield f"{title}: the job fails: {result.stderr.strip()}"
        elif not new_files or any(history not in name for name in new_files):
            yield f"{title}: the job leaves its history"
        elif {path.name for path in target.iterdir()} != other_files | new_files:
            yield f"{title}: the job does not replace exactly the previous snapshot of its history"

    with ports() as free_ports:
        port = next(free_ports)
        text = NEW.replace("@FOLDER@/one/data", f"{folder}/var/lib/holdfast/default").replace('"one"', '"vault1"')
        (folder / "server.hcl").write_text(text.replace("@API@", str(port)).replace("@CLUSTER@", str(JOB_CLUSTER_PORT)))
        server = Server(checkout / ".venv/bin/holdfast", folder / "server.hcl", port)
        try:
            server.start()
            server.unseal(keys["keys"])
            wait_for(server.active, "the server must serve")
            server.token = keys["root_token"]
            # The recorded token expires, so the job gets another with the stored policy.
            response = server.require("POST", "auth/token/create", {"policies": ["holdfast-snapshot"]})
            token = response.json["auth"]["client_token"]
            (home / "token").write_text(token)
            settings = json.loads((home / "settings.json").read_text())
            settings |= {"url": f"http://127.0.0.1:{port}", "state": f"{folder}{settings['state']}"}
            settings["schedule"]["to"] = str(target)
            (home / "settings.json").write_text(json.dumps(settings))

            memory = lineage_file.read_bytes()
            lineage_file.unlink()
            yield from store_snapshot("on a new host")
            lineage_file.write_bytes(memory)
            server.require("DELETE", "holdfast/snapshot")
            yield from store_snapshot("without the cluster's record")
        finally:
            server.stop()


def unfinished_restore(checkout: Path, folder: Path) -> Iterator[str]:
    """Check that a run warns of the restore, and that its repetition names the first backup and finishes it."""
    snapshots = folder / "holdfast/snapshots"
    record = snapshots / ".unfinished-restore-holdfast"
    (backup,) = snapshots.glob("before-restore*.snap")
    for path in (record, backup):
        path.touch()  # After a day, a restore is no repetition.
    with Controller(checkout, folder).stopping_servers() as controller:
        if record.name not in controller.play("build", holdfast_snapshot_dir=str(snapshots)):
            yield "build does not warn of the unfinished restore"
        output = controller.play(
            "restore", holdfast_snapshot_dir=str(snapshots), holdfast_snapshot_file=str(snapshots / "kept.snap")
        )
        if backup.name not in output:
            yield "the repeated restore does not name the first backup"
        if record.exists():
            yield "the repeated restore stays unfinished"
        if controller.client().ask("GET", SECRET_PATH).data != {"value": "in the snapshot"}:
            yield "the cluster lacks the snapshot's data"


def unfinished_migration(checkout: Path, folder: Path) -> Iterator[str]:
    """Check that the repeated command moves the data of the stopped cluster, and proves the move."""
    with Controller(checkout, folder).stopping_servers() as controller:
        controller.play("build")
        controller.play("migrate", holdfast_migrate_from="old", holdfast_confirm="old")
        if controller.client().ask("GET", SECRET_PATH).data != {"value": "in the old cluster"}:
            yield "the new cluster lacks the old one's data"
        if controller.client("old").sealed() is not None:
            yield "the old cluster runs"


def write_only(checkout: Path, folder: Path) -> Iterator[str]:
    """Check that the recorded hashes still tell a changed password from an unchanged one, once they are moved."""
    with Controller(checkout, folder).stopping_servers() as controller:
        controller.play("build")
        if b"users/ann" in controller.client().require("GET", "holdfast-config/record").body:
            yield "the hashes stay where dry runs read them"
        yield from change_one_password(controller)


def secret_hashes(checkout: Path, folder: Path) -> Iterator[str]:
    """Check that the hashes in holdfast-config/secret-hashes still tell a changed password from an unchanged one."""
    controller = Controller(checkout, folder)
    server = controller.client()
    try:
        server.start()
        server.unseal(json.loads((folder / "holdfast/secrets/init.json").read_text())["keys"])
        wait_for(server.active, "the server must serve")
        yield from change_one_password(controller)
    finally:
        server.stop()


def change_one_password(controller: Controller) -> Iterator[str]:
    """Change the declared password of bob. ann has chosen her own, which must stay."""

    def logs_in(name: str, password: str) -> bool:
        return controller.client().ask("POST", f"auth/userpass/login/{name}", {"password": password}).status == 200

    controller.play("configure", holdfast_config=declared_users(ann="first of ann", bob="second of bob"))
    if not logs_in("ann", "chosen by ann"):
        yield "an unchanged password is sent again"
    if not logs_in("bob", "second of bob"):
        yield "a changed password is not sent"


def installed(checkout: Path, folder: Path) -> Iterator[str]:
    """Check that the role keeps the installation of a stopped OpenBao, and sets disable_standby_reads."""
    replace_program(folder, stand_in("2.6.2"), RELEASE_FILE)
    yield from configure_again(Controller(checkout, folder))
    if "disable_standby_reads = true" not in (folder / OPENBAO_CONFIGURATION).read_text().splitlines():
        yield "the role does not set disable_standby_reads"


def plugins(checkout: Path, folder: Path) -> Iterator[str]:
    """Check that the role declares the plugins of a stopped OpenBao, and keeps the files that its catalog names."""
    executable = Path("/bin/true")
    replace_program(folder, stand_in("2.7.4"), plugin_mirror.RELEASE_FILE)
    replace_plugins(folder, executable)
    catalog_files = values_of("command", (folder / OPENBAO_CONFIGURATION).read_text())
    with plugin_mirror.publishing(folder, executable):
        yield from configure_again(Controller(checkout, folder, cache=folder / "cache"))
    configuration = (folder / OPENBAO_CONFIGURATION).read_text()
    (directory,) = map(Path, values_of("plugin_directory", configuration))
    for name in sorted({*catalog_files, *values_of("command", configuration)}):
        if not os.access(directory / name, os.X_OK) or (directory / name).read_bytes() != executable.read_bytes():
            yield f"the plugin directory lacks {name}"
    for mount in plugin_mirror.MOUNTS:
        blocks = "".join(re.findall(rf'plugin "auth" "{mount}" {{.*?}}', configuration, re.DOTALL))
        if f"v{plugin_mirror.VERSION}" not in values_of("version", blocks):
            yield f"the role does not declare the plugin of auth/{mount}"


def values_of(setting: str, configuration: str) -> list[str]:
    """Return the texts that a configuration gives to a setting, in any block."""
    return re.findall(rf'^ *{setting} = "(.*)"$', configuration, re.MULTILINE)


def configure_again(controller: Controller) -> Iterator[str]:
    """Check that the roles write the configuration of a stopped OpenBao again, and keep its program."""
    folder = controller.folder
    program = folder / "holdfast/opt/current/bin/bao"
    installed_at = program.stat().st_mtime_ns
    roles = ["holdfast.raft.holdfast_pki", "holdfast.raft.holdfast_node"]
    (folder / "play.yml").write_text(json.dumps([{"hosts": "holdfast", "gather_facts": False, "roles": roles}]))
    # Another log level makes the role write the configuration again.
    variables = {"holdfast_node_state": "configured", "holdfast_node_log_level": "warn"}
    for kind, name in (("ca", "ca.pem"), ("cert", "holdfast1.pem"), ("key", "holdfast1.key")):
        variables[f"holdfast_node_tls_{kind}_src"] = str(folder / "holdfast/pki" / name)
    controller.play(str(folder / "play.yml"), **variables)
    if program.stat().st_mtime_ns != installed_at:
        yield "the role takes the installation for damaged"
    if values_of("log_level", (folder / OPENBAO_CONFIGURATION).read_text()) != ["warn"]:
        yield "the role does not write the configuration"


def stand_in(version: str) -> bytes:
    """Return an executable that passes for this version of OpenBao."""
    return Path("/bin/true").read_bytes() + f"github.com/openbao/openbao {version}".encode()


def replace_program(folder: Path, content: bytes, release_file: str) -> None:
    """Put `content` in the place of OpenBao's program, and its hash and size in the place of the recorded ones."""
    home = folder / "holdfast/opt/current"
    (home / "bin/bao").write_bytes(content)
    (home / "bin/bao").chmod(0o755)
    with zipfile.ZipFile(folder / release_file, "w") as release:
        release.writestr("bao", content)
    digest = hashlib.sha256(content)
    (home / ".complete").write_text(digest.hexdigest())
    if (record := home / ".record").exists():
        recorded = record.read_text().splitlines()[0].partition("=")[2]
        encoded = base64.urlsafe_b64encode(digest.digest()).decode().rstrip("=")
        record.write_text(record.read_text().replace(recorded, f"{encoded},{len(content)}"))


def replace_plugins(folder: Path, executable: Path) -> None:
    """Put an executable into each plugin's file, and its hash in the place of the recorded one."""
    content = executable.read_bytes()
    for path in (folder / "holdfast/opt/plugins").iterdir():
        path.write_bytes(content)
    configuration = folder / OPENBAO_CONFIGURATION
    (recorded,) = set(values_of("sha256sum", configuration.read_text()))
    configuration.write_text(configuration.read_text().replace(recorded, hashlib.sha256(content).hexdigest()))


CHECKS: dict[str, Check] = {
    "adopted": adopted,
    "installed": installed,
    "installed-without-record": installed,
    "plugins": plugins,
    "secret-hashes": secret_hashes,
    "snapshot-job": snapshot_job,
    "unfinished-migration": unfinished_migration,
    "unfinished-restore": unfinished_restore,
    "write-only": write_only,
}


def check(
    checkout: Path, archive: Path, change: Callable[[Path], object] | None = None, examine: Check | None = None
) -> list[str]:
    """Check a copy of a set, and return the faults. `change` can damage it first, and `examine` replaces its check."""
    name = archive.name.removesuffix(".tar.xz")
    examine = examine or CHECKS[name]
    # Servers keep their recorded ports, so another run of the same set waits.
    with locked(name), tempfile.TemporaryDirectory(prefix="holdfast-released-") as place:
        folder = Path(place)
        unpack(archive, folder)
        edit_texts(folder, lambda text: text.replace(FOLDER, place))
        if change:
            change(folder)
        return run_check(f"{archive.parts[-3]} {name}", lambda: list(examine(checkout, folder)))


def main() -> int:
    checkout, wanted = Path(sys.argv[1]).resolve(), sys.argv[2:]
    archives = sorted(HERE.glob("*/files/*.tar.xz"))
    if wanted:
        archives = [archive for archive in archives if archive.name.removesuffix(".tar.xz") in wanted]
    if not archives:
        return report([f"there is no such set; choose from {', '.join(CHECKS)}"])
    if not shutil.which("rclone"):
        print("released-snapshot-job: skipped, rclone is not installed")
        archives = [archive for archive in archives if archive.name != "snapshot-job.tar.xz"]
    with ThreadPoolExecutor(max_workers=3) as pool:
        results = pool.map(lambda archive: check(checkout, archive), archives)
    return report([fault for faults in results for fault in faults])


if __name__ == "__main__":
    sys.exit(main())
