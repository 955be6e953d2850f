# SPDX-License-Identifier: GPL-3.0-or-later
# Targets write to .venv/, .state/, build/ and dist/. Snapshots go to snapshots/, their keys to old-keys/,
# and wheels to roles/holdfast_node/files/.
SHELL := /bin/bash
.DELETE_ON_ERROR:
.DEFAULT_GOAL := help

# The interpreter for a new .venv. If you set it to another one than .venv has, .venv is replaced.
PYTHON ?= python3
TESTED_PYTHONS := 3.11 3.12 3.13 3.14 3.15
VENV := .venv
BIN := $(VENV)/bin
COLLECTION := build/ansible_collections/holdfast/raft
# Without an inventory, the local cluster's targets use the one for its current size.
INVENTORY ?=
OTHER_INVENTORY = $(filter-out inventories/local.yml,$(INVENTORY))
# The local cluster's state directory, and an inventory that lists every server it can have.
STATE = $(or $(HOLDFAST_STATE_DIR),.state/local)
CLEAN_INVENTORY = $(or $(OTHER_INVENTORY),inventories/local-grow.yml)
# The directory with the interfaces and stored data of released versions, and the scripts that check them.
RELEASED ?= tests/released
# The number of paired measurements for `make bench BASE=<commit>`.
PAIRS ?= 7
# The number of seconds for which `make attack` fuzzes each parser.
SECONDS ?= 900
# The platforms that `make dist` packs wheels for: Python version, architecture and C library.
TARGETS ?= $(foreach p,$(subst .,,$(TESTED_PYTHONS)),$(foreach m,x86_64 aarch64,cp$(p)-$(m)-glibc2.28))
# The optional dependencies that `make dist` includes, such as "aws postgresql"; see the extras in node/pyproject.toml.
EXTRAS ?=

PLAYBOOK_TARGETS := cluster status grow shrink snapshot restore
RUN_PLAYBOOK = $(BIN)/python -m tools.local_make $@ $(INVENTORY) $(OR_BLAME_PYTHON)

# Append this to a command. If that fails on a Python that is newer than the tested ones, it says so.
NEWEST_PYTHON := $(lastword $(TESTED_PYTHONS))
OR_BLAME_PYTHON = || { status=$$?; $(BIN)/python -I tools/untested_python.py $(NEWEST_PYTHON); exit $$status; }

# Put this before a command that may build a wheel. pip would split an absolute path at its spaces.
BUILD_CONSTRAINTS := roles/holdfast_node/files/build-constraints.txt
WITH_BUILD_CONSTRAINTS = PIP_CONSTRAINT="$$PIP_CONSTRAINT $(BUILD_CONSTRAINTS)" \
  PIP_BUILD_CONSTRAINT="$$PIP_BUILD_CONSTRAINT $(BUILD_CONSTRAINTS)"
PIP = $(WITH_BUILD_CONSTRAINTS) $(BIN)/pip --quiet --disable-pip-version-check

# The local cluster's token is in its state directory. A token in the environment may belong to another cluster.
ifeq ($(OTHER_INVENTORY),)
unexport VAULT_TOKEN BAO_TOKEN VAULT_CACERT BAO_CACERT
# The playbooks then name make targets as the next steps.
$(PLAYBOOK_TARGETS): export HOLDFAST_LOCAL_MAKE := 1
endif

# Without its cache of compiled code, each playbook compiles hundreds of files. Container images often turn that off.
$(PLAYBOOK_TARGETS): export PYTHONDONTWRITEBYTECODE :=

# Look for PYTHON before .venv is added to PATH, because that has programs of the same names.
PYTHON_PATH := $(or $(shell command -v "$(PYTHON)"),$(PYTHON))

export PATH := $(CURDIR)/$(BIN):$(PATH)
export ANSIBLE_CONFIG := $(CURDIR)/ansible.cfg
export ANSIBLE_COLLECTIONS_PATH := $(CURDIR)/build
export ANSIBLE_HOME := $(CURDIR)/.state/ansible
export RUFF_CACHE_DIR := $(CURDIR)/.state/ruff
export MYPY_CACHE_DIR := $(CURDIR)/.state/mypy
export PYTEST_ADDOPTS := -p no:cacheprovider
# With `user = true` in pip.conf, pip would refuse to install in .venv.
export PIP_USER := 0

USER_TARGETS := $(PLAYBOOK_TARGETS) stop demo clean distclean collection dist
CONTRIBUTOR_TARGETS := quick test check generate docs
describe = for target in $(1); do sed -n "s/^\($$target\):.*\#\# /  make \1\t/p" Makefile; done | expand -t 23

# Scripts read the complete list from `make -s help`, as the check of the released interfaces does.
.PHONY: help
help: ## Show the everyday targets, or with -s all of them
ifeq ($(findstring s,$(firstword -$(MAKEFLAGS))),)
	@echo "Try a cluster on this machine, or build the collection:"; $(call describe,$(USER_TARGETS)); echo
	@echo "Make a change:"; $(call describe,$(CONTRIBUTOR_TARGETS)); echo
	@echo "docs/develop/testing.md has the other targets, and make -s help lists them all."
else
	@$(call describe,'[a-z-]*')
endif

# A virtual environment and its interpreter have the same identity, so an activated .venv does not replace itself.
identity = $(shell "$(1)" -I -c 'import os, sys; print(os.path.realpath(sys.base_prefix), sys.version_info[:2], sys.abiflags)' 2>/dev/null)
# An exported PYTHON may be meant for other programs. It counts only if it is usable, and no command line has chosen one.
CHOSEN_ON_COMMAND_LINE := $(BIN)/.chosen
IS_EXPORTED_USABLE = $(shell "$(PYTHON_PATH)" -c 'import sys; sys.exit(sys.version_info < (3, 11))' 2>/dev/null && echo yes)
ifeq ($(origin PYTHON),environment)
IS_PYTHON_CHOSEN := $(if $(wildcard $(CHOSEN_ON_COMMAND_LINE)),,$(IS_EXPORTED_USABLE))
else
IS_PYTHON_CHOSEN := $(filter command,$(origin PYTHON))
endif
ifneq ($(IS_PYTHON_CHOSEN),)
ifneq ($(call identity,$(PYTHON_PATH)),$(call identity,$(BIN)/python))
OTHER_PYTHON := other-python
endif
endif
.PHONY: other-python
# Otherwise an existing .venv is updated with its own interpreter.
VENV_PYTHON := $(or $(if $(OTHER_PYTHON),,$(realpath $(BIN)/python)),$(PYTHON_PATH))

# Install only the packages that the playbooks need. The development tools are installed separately.
$(BIN)/.plays: requirements/dev.txt $(OTHER_PYTHON)
	@"$(VENV_PYTHON)" -c 'import sys; sys.exit(sys.version_info < (3, 11))' 2>/dev/null || \
	  { echo "Python 3.11 or later is needed: sudo apt install python3 python3-venv, or make PYTHON=/path/to/python3.11"; exit 1; }
	@"$(VENV_PYTHON)" -c 'import ensurepip, venv' 2>/dev/null || \
	  { echo "The venv module is missing: sudo apt install python3-venv"; exit 1; }
	@if [ -n "$(OTHER_PYTHON)" ] && [ -f $(VENV)/pyvenv.cfg ]; then \
	  echo "Replacing $(VENV), which has another Python than $(PYTHON)"; rm -rf $(VENV); \
	fi
	@echo "Setting up Ansible in $(VENV), once"
	@"$(VENV_PYTHON)" -m venv $(VENV)
	@$(if $(filter command,$(origin PYTHON)),touch $(CHOSEN_ON_COMMAND_LINE))
	@# After an update of the checkout, the installed server still has its old pins. The next rule replaces it.
	@$(PIP) install --no-warn-conflicts -c requirements/dev.txt ansible-core requests cryptography $(OR_BLAME_PYTHON)
	@# Ansible imports DSA, of which cryptography warns at each start.
	@echo 'import warnings; warnings.filterwarnings("ignore", "DSA is deprecated")' > \
	  "$$($(BIN)/python -I -c 'import site; print(site.getsitepackages()[0])')/no-dsa-warning.pth"
	@touch $@

# Install the command-line program, .venv/bin/holdfast.
$(BIN)/.server: $(BIN)/.plays node/pyproject.toml
	@echo "Installing holdfast in $(VENV), once"
	@$(PIP) install --use-pep517 -c requirements/dev.txt -e ./node $(OR_BLAME_PYTHON)
	@touch $@

$(BIN)/.ready: $(BIN)/.server requirements/dev.txt
	@echo "Setting up the development tools in $(VENV), once: a minute or two, and 500 MB"
	@$(PIP) install --use-pep517 --no-compile -r requirements/dev.txt $(OR_BLAME_PYTHON)
	@touch $@

$(COLLECTION):
	@mkdir -p $(dir $@) && ln -sfn ../../.. $@

.PHONY: venv
venv: $(BIN)/.ready $(COLLECTION)

.PHONY: plays
plays: $(BIN)/.plays $(COLLECTION)

# These targets print only the main steps and the result. VERBOSE=1 prints every task.
# A user's callback applies only if it needs no other collection, because ANSIBLE_COLLECTIONS_PATH hides those.
ifeq ($(filter default minimal oneline ansible.builtin.% holdfast.raft.%,$(ANSIBLE_STDOUT_CALLBACK)),)
$(PLAYBOOK_TARGETS) clean: export ANSIBLE_STDOUT_CALLBACK := $(if $(VERBOSE),default,holdfast.raft.brief)
unexport ANSIBLE_STDOUT_CALLBACK
endif

.PHONY: cluster
cluster: plays $(BIN)/.server ## Build a local three-server cluster, or start and update the one that exists
	@$(RUN_PLAYBOOK)

.PHONY: status
status: plays ## Show the local cluster's status
	@$(RUN_PLAYBOOK)

.PHONY: grow
grow: plays ## Grow the local cluster from three servers to five
	@$(RUN_PLAYBOOK)

.PHONY: shrink
shrink: plays ## Shrink the local cluster from five servers to three
	@$(RUN_PLAYBOOK)

.PHONY: snapshot
snapshot: plays ## Save a snapshot of the local cluster in snapshots/
	@$(RUN_PLAYBOOK)

# Check the arguments before any goal runs. Make would notice a stray one only after the restore.
ifneq ($(filter restore,$(MAKECMDGOALS)),)
quoted = '$(subst ','\'',$(1))'
GIVEN_NAMES := $(filter FILE,$(.VARIABLES)) $(foreach _name,$(.VARIABLES),$(if $(filter command,$(origin $(_name))),$(_name)))
RESTORE_ERROR := $(shell "$(or $(wildcard $(BIN)/python),$(PYTHON))" -I tools/restore_arguments.py $(MAKELEVEL) \
  $(foreach goal,$(MAKECMDGOALS),$(call quoted,$(goal))) $(foreach _name,$(GIVEN_NAMES),$(call quoted,$(_name)=$(value $(_name)))) \
  || echo "The arguments cannot be checked, so nothing was restored. Run make cluster first")
$(if $(RESTORE_ERROR),$(error $(RESTORE_ERROR)))
endif

# A `$` in the file's name is not a variable.
restore: override export FILE := $(value FILE)

.PHONY: restore
restore: plays ## Restore the local cluster's newest snapshot, or FILE=path
	@$(RUN_PLAYBOOK)

.PHONY: stop
stop: plays ## Stop one local server, such as NODE=n2; `make cluster` restarts and unseals it
	@[ -n "$(NODE)" ] || { echo "Say which one, such as: make stop NODE=n2"; exit 1; }
	@$(BIN)/python -m tools.local_cluster "$(STATE)" "$(NODE)"
	@echo "$(NODE) is stopped. make cluster starts it again."

.PHONY: clean
clean: ## Stop the local servers and delete their data and all build output; snapshots are kept
	@if [ -x $(BIN)/ansible-playbook ]; then \
	  if [ -d "$(STATE)" ]; then \
	    $(MAKE) --silent $(COLLECTION) && ansible-playbook -i $(CLEAN_INVENTORY) playbooks/clean.yml; \
	  fi; \
	fi
	@for state in "$(STATE)" $(wildcard .state/* .state/*/*/cluster); do \
	  if ls "$$state"/run/*/state.json >/dev/null 2>&1; then \
	    echo "Nodes may run below $$state: stop them with 'make venv' and 'make clean HOLDFAST_STATE_DIR=$$state' before their data goes"; \
	    exit 1; \
	  fi; \
	done
	rm -rf .state build dist roles/holdfast_node/files/*.whl

.PHONY: distclean
distclean: clean ## Run `make clean` and also remove .venv/
	rm -rf $(VENV)

.PHONY: demo
demo: venv ## Demonstrate building, growing, shrinking, backing up and restoring a cluster; MODE=ha_storage uses PostgreSQL
	$(BIN)/python -m tools.demo $(MODE) $(OR_BLAME_PYTHON)

.PHONY: lint
lint: venv ## Run ruff and check the import contracts
	cd node && ruff check . && ruff format --check . && lint-imports --no-cache --no-logo
	ruff check plugins playbooks tests tools roles bench && ruff format --check plugins playbooks tests tools roles bench
	PYTHONPATH=build $(BIN)/lint-imports --no-cache --no-logo

.PHONY: check
check: venv ## Run all linters and type checks
	@$(MAKE) --no-print-directory --jobs=2 --output-sync check-ansible check-collection check-node lint

.PHONY: check-ansible
check-ansible: venv
	ansible-lint --offline

.PHONY: check-node
check-node:
	cd node && ../$(BIN)/mypy

# This runs at the same time as check-node, and mypy crashes if another run has locked its cache.
TYPES = cd build && ../$(BIN)/mypy --strict --explicit-package-bases --namespace-packages --ignore-missing-imports \
  --cache-dir "$$MYPY_CACHE_DIR/collection" \
  $(foreach kind,action filter module_utils modules plugin_utils,-p ansible_collections.holdfast.raft.plugins.$(kind))

CONTROLLER_CODE := $(addprefix plugins/,action callback filter inventory lookup plugin_utils) \
  roles/holdfast_node/files/build_archive.py

.PHONY: check-collection
check-collection:
	$(TYPES)
	vermin -t=3.9- --no-tips --violations -q plugins/module_utils plugins/modules roles/holdfast_node/files/supervise.py
	@# ansible-core 2.18 supports controllers with Python 3.11.
	vermin -t=3.11- --no-tips --violations -q $(CONTROLLER_CODE)
	yamllint -s .
	antsibull-changelog lint

# The number of test processes at once. Idle servers need processor time too, so more make two cores slower.
WORKERS ?= 3
test test-slow gates nightly: export PYTHONPATH := $(CURDIR)/tests/framework/startup
# A test runs in `make test` unless it has one of these markers, `live` or `gate`; see docs/develop/testing.md.
SLOW := slow or root or postgres
COLLECTION_TESTS := tests/playbooks tests/servers tests/unit
# Some tests run make, and must not inherit this run's options.
PYTEST = MAKEFLAGS= PYTHONHASHSEED=0 python -m pytest -q --tb=short -n $(WORKERS) $(if $(KEEP_GOING),,--exitfirst)
SUBMAKE = $(MAKE) --no-print-directory --jobs=1 $(if $(KEEP_GOING),--keep-going)
# Run some targets one after another, and list the tests that they skipped.
in_turn = set -o pipefail; $(SUBMAKE) $(1) 2>&1 | $(BIN)/python -m tools.ci.skips

.PHONY: test
test: venv ## Run the fast tests and linters (no root); KEEP_GOING=1 continues after a failure
	@$(call in_turn,lint test-collection-fast test-node-fast) $(OR_BLAME_PYTHON)

.PHONY: test-slow
test-slow: venv ## Run the remaining CI tests; tests are skipped if they need root, PostgreSQL or Vault and it is unavailable
	@$(call in_turn,test-programs test-collection-slow test-live test-node-slow)

.PHONY: test-all
test-all: venv ## Run `make test`, then `make test-slow`
	@$(SUBMAKE) test test-slow

# These checks are one process each. The longest start first, so that all end at about the same time.
.PHONY: test-programs
test-programs: venv
	@$(SUBMAKE) --jobs=$(WORKERS) --output-sync test-sanity test-released test-hosts check-ansible test-openbao \
	  test-molecule-default check-collection check-node check-workflows

.PHONY: test-collection-fast test-collection-slow test-node-fast test-node-slow
test-collection-fast: venv
	$(PYTEST) -m "not (gate or live or $(SLOW))" $(COLLECTION_TESTS)
test-collection-slow: venv
	$(PYTEST) -m "not (gate or live) and ($(SLOW))" $(COLLECTION_TESTS)
test-node-fast: venv
	cd node && $(PYTEST) -m "not (gate or $(SLOW))"
test-node-slow: venv
	cd node && $(PYTEST) -m "not gate and ($(SLOW))"

# Shell functions that list the files that differ from origin/main: `touched` with the deleted ones, `changed` without.
LIST_CHANGES = touched() { git diff --name-only --no-renames $$diff_filter "$$(git merge-base HEAD origin/main 2>/dev/null || echo HEAD)" -- "$$@" && \
    git ls-files --others --exclude-standard -- "$$@"; }; changed() { diff_filter=--diff-filter=d touched "$$@"; }

.PHONY: quick
quick: venv ## Lint the files that differ from origin/main, and run the fast tests of their side: node/ or the collection
	@$(LIST_CHANGES); set -e -o pipefail; \
	  changed '*.py' | xargs -r ruff check; \
	  changed '*.py' | xargs -r ruff format --check; \
	  changed '*.yml' | xargs -r yamllint -s; \
	  changed 'playbooks/*.yml' 'roles/*.yml' 'examples/*.yml' | xargs -r ansible-lint --offline; \
	  if [ -n "$$(changed 'plugins/*.py')" ]; then ($(TYPES)); fi; \
	  cd node; changed 'src/*.py' | sed 's|^node/||' | xargs -r mypy
	@$(LIST_CHANGES); suites=; \
	  [ -z "$$(touched ':!node')" ] || suites=test-collection-fast; \
	  [ -z "$$(touched node)" ] || suites="$$suites test-node-fast"; \
	  if [ -n "$$suites" ]; then $(SUBMAKE) $$suites; else echo "No file has changed. make test runs all fast tests."; fi

.PHONY: test-node
test-node: venv ## Run the server's tests
	@$(SUBMAKE) test-node-fast test-node-slow

.PHONY: test-pythons
test-pythons: venv ## Run `make cluster` and `make test` in a copy without .git, on the oldest Python or on VERSIONS="3.12 3.13"
	$(BIN)/python -m tools.ci.pythons $(VERSIONS)

.PHONY: test-released
test-released: venv ## Check compatibility with the interfaces, requests, inventories and data of released versions
	@[ -d "$(RELEASED)" ] || { echo "There is no directory $(RELEASED). Correct RELEASED, or leave it out."; exit 1; }
	$(BIN)/python "$(RELEASED)/check_surface.py" .
	$(BIN)/python tests/released/check_requests.py .
	$(BIN)/python tests/released/check_inventories.py .
	$(BIN)/python tests/released/check_files.py .
	@command -v initdb >/dev/null || compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null || \
	  { echo "released-data: skipped, PostgreSQL is not installed"; exit 0; }; \
	$(BIN)/python "$(RELEASED)/check_data.py" $(BIN)/holdfast

.PHONY: test-units
test-units: venv ## Run the collection's unit tests, and its tests with single servers
	$(PYTEST) -m "not gate" tests/servers tests/unit

.PHONY: test-live
test-live: venv ## Test the modules against the OpenBao or Vault binary in BAO_BIN, or else Vault from conda-forge
	@program=$$($(BIN)/python -m tools.live_server) || exit 1; \
	[ -n "$$program" ] || { echo "live: skipped, it needs OpenBao or Vault"; exit 0; }; \
	BAO_BIN="$$program" $(PYTEST) -m "live and not gate" tests/live $(COLLECTION_TESTS)

# CI sets only OPENBAO, so that its other tests still use Vault.
OPENBAO ?= $(BAO_BIN)

.PHONY: test-openbao
test-openbao: venv ## Test a restore and a returning standby on the OpenBao in BAO_BIN
	@[ -n "$(OPENBAO)" ] || { echo "openbao: skipped, the restore and the returning standby on OpenBao need BAO_BIN"; exit 0; }; \
	BAO_BIN="$(OPENBAO)" $(BIN)/python -m pytest -q -rfEs --tb=short tests/live/test_restored_standbys.py::test_unseal_keys \
	  tests/playbooks/test_sequences.py::test_a_returning_standby_serves_the_current_data

.PHONY: sim
sim: venv ## Run the Raft simulator with 500 seeds of crashes, partitions, disk failures and torn writes
	cd node && python -m tests.sim 1 500

.PHONY: generate
generate: venv ## Regenerate the reference pages, the roles' argument specifications, awx/ and the copied rules
	@for tool in role_docs server_docs cli_docs awx_jobs behaviour shipped_rules; do $(BIN)/python -m tools.generate.$$tool || exit 1; done

.PHONY: tables
tables: venv ## Regenerate the tables in docs/compatibility.md; BAO_BIN=<OpenBao binary> also queries OpenBao
	cd node && python -m tests.compatibility

.PHONY: mutants
mutants: venv ## Check that the simulator detects deliberately injected bugs
	cd node && python -m tests.sim.mutants

.PHONY: faults
faults: venv ## Test real servers with kills, pauses, partitions, disk and clock faults, then a million writes under kill -9
	cd node && HOLDFAST_FAULTS=long python -m pytest -q tests/chaos
	cd node && python -m tests.raft.kills 1000000

.PHONY: soak
soak: venv ## Run three servers under mixed load and kills for an hour, or for MINUTES; needs rclone
	$(BIN)/python -m bench.soak $(MINUTES)

.PHONY: attack
attack: venv ## Fuzz each parser for SECONDS (default 900), then run the flood tests on a local cluster
	cd node && python -m tests.fuzz $(SECONDS)
	cd node && HOLDFAST_ATTACK=long python -m pytest -q tests/fuzz/test_floods.py

.PHONY: test-plays
test-plays: venv ## Run the playbook tests on local servers: the cluster lifecycle, operator mistakes and AWX jobs
	$(PYTEST) -m "not gate" tests/playbooks

.PHONY: test-molecule
test-molecule: venv ## Run the Molecule scenarios for a cluster and for each role
	$(BIN)/molecule test --all

.PHONY: test-molecule-default
test-molecule-default: venv
	$(BIN)/molecule test

.PHONY: test-roles
test-roles: venv
	$(BIN)/molecule test -s holdfast_node -s holdfast_pki

.PHONY: test-sanity
test-sanity: venv
	$(BIN)/python -m tools.release.checks sanity-checkout --skip-test=pylint

.PHONY: docs
docs: venv ## Build the documentation site in build/site/html
	$(BIN)/python -m tools.release.checks site

.PHONY: hosts
hosts: venv ## Run the scenarios on systemd-nspawn hosts (needs root); SCENARIO=backups selects one or more
	cd tests && python -m hosts $(SCENARIO)

.PHONY: health
health: venv ## Change real clusters at random, and check what `status` says (needs root); CASES=7 selects seeds or changes
	cd tests && python -m health $(CASES)

.PHONY: gates
gates: venv ## Run or continue the release checks; GATE=hosts selects any others, LIST=1 shows them
	@$(BIN)/python -m tools.gates $(if $(filter-out 0,$(STRICT)),--strict) $(if $(filter-out 0,$(AGAIN)),--again) \
	  $(if $(filter-out 0,$(LIST)),--list) $(if $(MINUTES),--minutes='$(MINUTES)') $(GATE)

.PHONY: nightly
nightly: venv ## Run the random tests with new seeds, the soak, and today's share of the gates; SEED and TURN repeat a run, GATE selects some
	@$(BIN)/python -m tools.gates.nightly --seconds='$(SECONDS)' $(if $(SEED),--seed='$(SEED)') \
	  $(if $(TURN),--turn='$(TURN)') $(if $(filter-out 0,$(LIST)),--list) $(GATE)

.PHONY: check-workflows
check-workflows: venv ## Check the GitHub workflows with actionlint from conda-forge
	@$(BIN)/python -m tools.ci.workflows

.PHONY: test-hosts
test-hosts: venv ## Run the `make hosts` scenarios that are marked for CI
	cd tests && python -m hosts --ci

WHEEL = SOURCE_DATE_EPOCH=1767225600 $(PIP) wheel --use-pep517 --no-deps -w roles/holdfast_node/files

.PHONY: dist
dist: plays ## Build the Galaxy artefact and the server's archive for sites without internet, in dist/
	@rm -f roles/holdfast_node/files/*.whl dist/holdfast-raft-*.tar.gz && mkdir -p dist
	@echo "Building the wheels of the server and of pysyncobj"
	@$(WHEEL) ./node $(OR_BLAME_PYTHON)
	@$(WHEEL) -r <(awk '/^[^ ]/ { wanted = /^pysyncobj==/ } wanted' roles/holdfast_node/files/requirements.lock) $(OR_BLAME_PYTHON)
	@echo "Building the server's archive, for holdfast_node_archive on a controller without internet"
	@$(BIN)/python roles/holdfast_node/files/build_archive.py --progress --cache dist $(TARGETS:%=--target=%) $(EXTRAS:%=--extra=%)
	@echo "Packing the collection, for ansible-galaxy collection install"
	@$(BIN)/python -m tools.release.artefact dist $(OR_BLAME_PYTHON)

.PHONY: collection
collection: ## Build only the Galaxy artefact, in dist/; needs ansible-galaxy and no internet
	@"$(PYTHON)" -m tools.release.artefact --without-wheels dist

.PHONY: release
release: venv ## Check that the version numbers agree, then build the release for REPOSITORY=https://…
	$(BIN)/python -m tools.release.version
	$(BIN)/python -m tools.release.prepare $(REPOSITORY)
	$(MAKE) --no-print-directory dist

.PHONY: lock
lock: venv ## Resolve the dependencies again and update the lock files
	$(WITH_BUILD_CONSTRAINTS) tools/lock

.PHONY: bench
bench: venv ## Run the benchmarks, comparing with the OpenBao or Vault in BAO_BIN; BASE=<commit> compares with that commit instead
ifdef BASE
	$(WITH_BUILD_CONSTRAINTS) $(BIN)/python -m bench.compare $(BASE) --pairs $(PAIRS)
else
	$(WITH_BUILD_CONSTRAINTS) $(BIN)/python -m bench
	$(BIN)/python -m bench.playbooks
	$(BIN)/python -m bench.floors
	$(BIN)/python -m bench.conversion
	$(BIN)/python -m bench.bulk
	$(BIN)/python -m bench.engines
endif
