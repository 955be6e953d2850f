# SPDX-License-Identifier: GPL-3.0-or-later
"""The checks that need tools of their own. `make gates` and `make test-slow` run them; see docs/develop/testing.md.

    python -m tools.release.checks CHECK [ARGUMENT…]

Working files go to .state/gates, except those that ansible-test stores in ~/.ansible/test. A check that needs a missing
Python version or program is reported and skipped.
"""

from __future__ import annotations

import importlib.metadata
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import typing as t

import yaml

from tools import live_server
from tools.checkout import copy, files
from tools.ci.pythons import interpreter
from tools.generate import site_pages as site
from tools.local_cluster import build_archive
from tools.release.artefact import build as build_artefact

ROOT = pathlib.Path(__file__).resolve().parents[2]
PLACE = ROOT / ".state" / "gates"
OWN = f"{sys.version_info.major}.{sys.version_info.minor}"
OWN_CORE = f"ansible-core=={importlib.metadata.version('ansible-core')}"
CORES = {
    "2.18": ("3.11", "3.12", "3.13"),
    "2.19": ("3.11", "3.12", "3.13"),
    "2.20": ("3.12", "3.13", "3.14"),
    "2.21": ("3.12", "3.13", "3.14"),
    "2.22": ("3.13", "3.14", "3.15"),
}
UNIT = tuple(
    line for line in (ROOT / "tests/unit/requirements.txt").read_text().splitlines() if not line.startswith("#")
)
# ansible-test downloads a pip installer from its own server. This replacement needs only a package index.
INSTALLER_CACHE = pathlib.Path.home() / ".ansible" / "test" / "cache"
INSTALLERS = ("get_pip_24_2.py", "get_pip_25_2.py")  # Those of ansible-core 2.19 and 2.22.
BOOTSTRAP = """import subprocess, sys
subprocess.run([sys.executable, "-m", "ensurepip"], stdout=subprocess.DEVNULL, check=True)
words = [word for word in sys.argv[1:] if word not in ("--no-setuptools", "--no-wheel")]
sys.exit(subprocess.run([sys.executable, "-m", "pip", "install", *words]).returncode)
"""
SIGN_IN_TESTS = "tests/clients/test_browser_sign_in.py"
TERRAFORM_TESTS = "tests/clients/test_terraform.py"
BUILDER = "ansible-builder==3.2.0"
COLLECTIONS = "ansible==12.3.0"  # Includes awx.awx 24.6.1 and community.hashi_vault 7.1.0.
OPENTOFU = ("opentofu=1.11.5", "terraform-provider-vault=5.9.0")
TYPESCRIPT = "typescript@7.1.2"
HVAC_TESTS = (  # Required by the tests of hvac 2.4.0. Its mock of an OpenID provider needs the second line.
    *("pytest==7.4.4", "parameterized==0.8.1", "pyhcl==0.4.5", "packaging==23.2", "requests"),
    *(
        "flask==3.1.3",
        "werkzeug==3.1.9",
        "flask-sqlalchemy==3.1.1",
        "sqlalchemy==2.1.3",
        "authlib==1.6.9",
        "jwcrypto==1.5.6",
    ),
)


def run(*command: str | pathlib.Path, directory: pathlib.Path = ROOT, **environment: str) -> bool:
    """Run a command without capturing its output, and return whether it succeeded."""
    print("+", *command, flush=True)
    return (
        subprocess.run(
            [str(word) for word in command], cwd=directory, env={**os.environ, **environment}, check=False
        ).returncode
        == 0
    )


def venv(name: str, *packages: str, python: str = sys.executable) -> pathlib.Path:
    """Return the bin directory of a venv with these packages.

    Create the venv if necessary, or raise CalledProcessError.
    """
    place, mark = PLACE / name, PLACE / name / "made-of"
    if not mark.exists() or mark.read_text() != " ".join(packages):
        shutil.rmtree(place, ignore_errors=True)
        subprocess.run([python, "-m", "venv", str(place)], check=True)
        subprocess.run(
            [str(place / "bin" / "pip"), "install", "--quiet", "--disable-pip-version-check", *packages], check=True
        )
        mark.write_text(" ".join(packages))
    return place / "bin"


def job_image() -> pathlib.Path:
    """Return the bin directory of a venv with the job image's packages.

    If the image's Python is missing, use a compatible one.
    """
    has = yaml.safe_load((ROOT / "awx" / "execution-environment.yml").read_text())["dependencies"]
    core, runner = (has[name]["package_pip"] for name in ("ansible_core", "ansible_runner"))
    own = python(has["python_interpreter"]["package_system"].removeprefix("python"))
    needs = (ROOT / "meta" / "ee-requirements.txt").read_text().split()
    return venv("awx-image", core, runner, *needs, python=own or python_for(minor(core)))


def minor(requirement: str) -> str:
    """Return the minor version of a requirement, such as `2.18` for `ansible-core==2.18.1`."""
    return ".".join(requirement.partition("==")[2].split(".")[:2])


def artefact() -> pathlib.Path:
    """Build the Galaxy artefact from the current checkout and return its path."""
    return build_artefact(ROOT, PLACE, names=files(tracked=True))


def prepare(tree: pathlib.Path) -> None:
    """Prepare `tree` for ansible-test: make it a git repository, and provide the pip installer.

    ansible-test sees only the files of the enclosing repository, and the main repository ignores everything in .state.
    """
    subprocess.run(["git", "init", "--quiet", str(tree)], check=True)
    subprocess.run(["git", "add", "--all"], cwd=tree, check=True)
    INSTALLER_CACHE.mkdir(parents=True, exist_ok=True)
    for name in INSTALLERS:
        if not (INSTALLER_CACHE / name).exists():
            (INSTALLER_CACHE / name).write_text(BOOTSTRAP)


def sanity_of_artefact() -> bool:
    """Run the sanity tests on the artefact. Exclude the server, which has its own linters."""
    tree = PLACE / "tree" / "ansible_collections" / "holdfast" / "raft"
    shutil.rmtree(PLACE / "tree", ignore_errors=True)
    tree.mkdir(parents=True)
    # tarfile's filters need Python 3.11.4, and Debian 12 has 3.11.2.
    subprocess.run(["tar", "-xzf", artefact(), "-C", tree], check=True)
    shutil.copytree(ROOT / "tests/sanity", tree / "tests/sanity")  # The artefact has no tests.
    prepare(tree)
    return ansible_test("sanity", tree, "--requirements", "--exclude=node/")


def sanity_of_checkout(*options: str) -> bool:
    """Run the sanity tests on all files of the collection, its tests included. `options` are for ansible-test."""
    if not shutil.which("shellcheck"):
        print("shellcheck: skipped, it is not installed", flush=True)
    excluded = ("node", "bench", "tools", "tests/released")
    return ansible_test("sanity", checkout(), "--requirements", *options, *(f"--exclude={name}/" for name in excluded))


def checkout(place: str = "checkout") -> pathlib.Path:
    """Copy this checkout into the layout that ansible-test requires.

    Checks that can run concurrently must use different values of `place`.
    """
    tree = PLACE / place / "ansible_collections" / "holdfast" / "raft"
    shutil.rmtree(PLACE / place, ignore_errors=True)
    copy(files(), tree)
    prepare(tree)
    return tree


def ansible_test(kind: str, tree: pathlib.Path, *options: str, packages: tuple[str, ...] = ()) -> bool:
    programs = venv(kind, OWN_CORE, *packages)
    search = os.pathsep.join([str(programs), os.environ["PATH"]])
    command = (programs / "ansible-test", kind, "--local", "--python", OWN, "--color", "no", *options)
    return run(*command, directory=tree, PATH=search, ANSIBLE_COLLECTIONS_PATH="", ANSIBLE_CONFIG="")


def integration() -> bool:
    tree = checkout()
    (tree / "tests/integration/integration_config.yml").write_text(
        f"holdfast_node_archive: {build_archive(ROOT / '.state' / 'cache')}\n"
    )
    return ansible_test("integration", tree, packages=("requests", "cryptography"))


def ee() -> bool:
    """Check the execution environment's definition and requirements.

    The image is not built, because that needs a registry.
    """
    programs = venv("builder", BUILDER)
    with tempfile.TemporaryDirectory() as work:
        galaxy = pathlib.Path(sys.executable).parent / "ansible-galaxy"
        installed = run(
            galaxy,
            "collection",
            "install",
            "--offline",
            "--force",
            "-p",
            work,
            artefact(),
            ANSIBLE_COLLECTIONS_PATH=work,
        )
        command = [str(programs / "ansible-builder"), "introspect", work]
        found = subprocess.run(command, capture_output=True, text=True, check=False).stdout
        wanted = (ROOT / "meta/ee-requirements.txt").read_text().split()
        listed = all(requirement in found for requirement in wanted)
        print(found, "" if listed else f"ansible-builder does not find {' and '.join(wanted)}", flush=True)
        shutil.copytree(ROOT / "awx", f"{work}/awx")
        definition = ("-f", f"{work}/awx/execution-environment.yml", "-c", f"{work}/context")
        created = run(programs / "ansible-builder", "create", *definition)
    imported = run(venv("requirements", *wanted) / "python", "-c", "import cryptography, requests")
    return installed and listed and created and imported


def importer() -> bool:
    programs = venv("importer", "galaxy-importer==0.4.45", OWN_CORE)
    return run(
        programs / "python",
        "-m",
        "galaxy_importer.main",
        artefact(),
        directory=PLACE,
        PATH=f"{programs}{os.pathsep}{os.environ['PATH']}",
    )


def collections() -> str:
    """Return the directory with the third-party collections. Install them if necessary, or raise CalledProcessError."""
    place = PLACE / "collections"
    if not place.exists():
        subprocess.run(
            [sys.executable, "-m", "pip", "install", "--quiet", "--no-deps", "--target", str(place), COLLECTIONS],
            check=True,
        )
    return str(place)


def awx(*tests: str) -> bool:
    return run(sys.executable, "-m", "pytest", "-q", *tests, HOLDFAST_AWX_COLLECTIONS=collections())


def clients(*tests: str) -> bool:
    """Run the client tests. Tests whose client is unavailable are skipped with a reason."""
    found = {
        "HOLDFAST_CLIENT_COLLECTIONS": collections(),
        "VAULT_BIN": os.environ.get("VAULT_BIN") or live_server.vault(),
    }
    if os.environ.get("HVAC_SOURCE"):
        found["HVAC_PYTHON"] = str(venv("hvac", *HVAC_TESTS) / "python")
    return run(sys.executable, "-m", "pytest", "-q", "-rfEs", *tests, **found)


def ui() -> bool:
    """Check the types of the web UI and sign in through it, or report that both are skipped without npm."""
    if not shutil.which("npm"):
        print("ui: skipped, there is no npm", flush=True)
        return True
    options = ("--noEmit", "--checkJs", "--strict", "--noUnusedLocals", "--target", "es2023", "--module", "es2022")
    compiler = (
        "npm",
        "exec",
        "--yes",
        "--no-update-notifier",
        "--ignore-scripts",
        f"--package={TYPESCRIPT}",
        "--",
        "tsc",
    )
    typed = run(
        *compiler,
        *options,
        "node/src/holdfast/ui/app.js",
        npm_config_cache=str(PLACE / "npm"),
        npm_config_audit="false",
    )
    return run(sys.executable, "-m", "pytest", "-q", "-rfEs", SIGN_IN_TESTS) and typed


def terraform() -> bool:
    """Run the OpenTofu test, or report that it is skipped because OpenTofu cannot be installed."""
    try:
        program = live_server.from_conda_forge(PLACE / "opentofu", "tofu", *OPENTOFU)
    except OSError as exc:
        print(f"terraform: skipped, {exc}", flush=True)
        return True
    return run(sys.executable, "-m", "pytest", "-q", TERRAFORM_TESTS, TOFU_BIN=program)


def number(version: str) -> tuple[int, ...]:
    """Convert a version string to a tuple that can be compared."""
    return tuple(map(int, version.split(".")))


def python_for(version: str) -> str:
    """Return the path of an installed Python that supports this ansible-core version, or "" if there is none."""
    return next((found for name in CORES[version] if (found := python(name))), "")


def python(name: str) -> str:
    """Return the path of a Python version such as `3.12`, or "" if it is not installed."""
    return sys.executable if name == OWN else interpreter(name) or _of_pyenv(name)


def _of_pyenv(name: str) -> str:
    """Return the path of this Python version in pyenv, even if it is not active, or "" if there is none."""
    versions = pathlib.Path(os.environ.get("PYENV_ROOT") or pathlib.Path.home() / ".pyenv") / "versions"
    return next((str(path) for path in sorted(versions.glob(f"{name}.*/bin/python"))), "")


def core(version: str, *tests: str) -> bool:
    """Run the plugins' unit tests on an ansible-core version, or report that no Python for it is installed."""
    if not (found := python_for(version)):
        print(
            f"ansible-core-{version}: skipped, it needs Python {CORES[version][0]}, which is not on this machine",
            flush=True,
        )
        return True
    programs = venv(f"core-{version}", f"ansible-core=={version}.*", *UNIT, python=found)
    search = os.pathsep.join([str(programs), os.environ["PATH"]])
    arguments = tests or ["tests/unit/plugins"]
    return run(programs / "python", "-m", "pytest", "-q", "-n", "2", *arguments, PATH=search)


def documents() -> bool:
    programs = venv("site", *site.NEEDS)
    lint = ("lint-collection-docs", "--plugin-docs", "--validate-collection-refs=all")
    search = f"{programs}{os.pathsep}{os.environ['PATH']}"
    linted = run(
        programs / "antsibull-docs",
        *lint,
        checkout("documented"),
        PATH=search,
        ANSIBLE_COLLECTIONS_PATH=str(PLACE / "documented"),
    )
    return run(programs / "python", "-m", "tools.generate.site_pages", ROOT / "build" / "site") and linted


def molecule() -> bool:
    programs = pathlib.Path(sys.executable).parent
    return run(programs / "molecule", "test", "--all", PATH=f"{programs}{os.pathsep}{os.environ['PATH']}")


def licences() -> bool:
    return run(venv("reuse", "reuse==6.3.2") / "reuse", "lint", "--lines")


CHECKS: dict[str, t.Callable[..., bool]] = {
    "sanity-artefact": sanity_of_artefact,
    "sanity-checkout": sanity_of_checkout,
    "molecule": molecule,
    "importer": importer,
    "site": documents,
    "licences": licences,
    "awx": awx,
    "clients": clients,
    "ui": ui,
    "terraform": terraform,
    "integration": integration,
    "units": lambda: ansible_test("units", checkout(), "tests/unit/plugins/", packages=UNIT),
    "ee": ee,
    "core": core,
}


def main(name: str = "", *arguments: str) -> int:
    """Run a check, and return 0 if it passes."""
    if name not in CHECKS:
        sys.exit(f"name one of these checks: {', '.join(CHECKS)}")
    PLACE.mkdir(parents=True, exist_ok=True)
    return int(not CHECKS[name](*arguments))


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
