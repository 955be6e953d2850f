# SPDX-License-Identifier: GPL-3.0-or-later
# Everything is made below .venv/, .state/, build/ and dist/, as snapshots in snapshots/ with their keys in old-keys/, and as wheels in roles/holdfast_node/files/.
SHELL := /bin/bash
.DELETE_ON_ERROR:
.DEFAULT_GOAL := help

PYTHON ?= python3
VENV := .venv
BIN := $(VENV)/bin
COLLECTION := build/ansible_collections/holdfast/raft
INVENTORY ?= inventories/local.yml
# Where the nodes of this machine are, and the inventory with all that there may be.
STATE = $(or $(HOLDFAST_STATE_DIR),.state/local)
CLEAN_INVENTORY = $(if $(filter inventories/local.yml,$(INVENTORY)),inventories/local-grow.yml,$(INVENTORY))
# What released versions offered and stored, and the programs that look for it.
RELEASED ?= ../shared/released
# How many pairs `make bench BASE=<commit>` measures.
PAIRS ?= 7
# How long `make attack` searches for inputs that break a parser, for each of them.
SECONDS ?= 900
# What `make dist` packs: one wheel set per Python, machine and C library.
TARGETS ?= $(foreach p,311 312 313 314,$(foreach m,x86_64 aarch64,cp$(p)-$(m)-glibc2.28))

# What `make dist` packs besides, such as "aws postgresql"; see the extras in node/pyproject.toml.
EXTRAS ?=

# The cluster of this machine has its token beside it; one that a shell still has may be another cluster's.
ifeq ($(INVENTORY),inventories/local.yml)
unexport VAULT_TOKEN BAO_TOKEN VAULT_CACERT BAO_CACERT
endif

export PATH := $(CURDIR)/$(BIN):$(PATH)
export ANSIBLE_CONFIG := $(CURDIR)/ansible.cfg
export ANSIBLE_COLLECTIONS_PATH := $(CURDIR)/build
export ANSIBLE_HOME := $(CURDIR)/.state/ansible
export RUFF_CACHE_DIR := $(CURDIR)/.state/ruff
export MYPY_CACHE_DIR := $(CURDIR)/.state/mypy
export PYTEST_ADDOPTS := -p no:cacheprovider

.PHONY: help
help: ## Show the targets
	@grep -hE '^[a-z-]+:.*##' $(MAKEFILE_LIST) | sort | awk -F':.*## ' '{printf "  make %-14s %s\n", $$1, $$2}'

# What the playbooks need on this machine. The other tools are for work on the repository.
$(BIN)/.plays: requirements/dev.txt
	@$(PYTHON) -c 'import sys; sys.exit(sys.version_info < (3, 11))' 2>/dev/null || \
	  { echo "Python 3.11 or later is needed: sudo apt install python3 python3-venv, or make PYTHON=/path/to/python3.11"; exit 1; }
	@$(PYTHON) -c 'import ensurepip, venv' 2>/dev/null || \
	  { echo "The venv module is missing: sudo apt install python3-venv"; exit 1; }
	@echo "Setting up Ansible in $(VENV), once"
	@$(PYTHON) -m venv $(VENV)
	@$(BIN)/pip install --quiet --disable-pip-version-check -c requirements/dev.txt ansible-core requests cryptography
	@touch $@

# The command line, .venv/bin/holdfast.
$(BIN)/.server: $(BIN)/.plays node/pyproject.toml
	@echo "Installing holdfast in $(VENV), once"
	@$(BIN)/pip install --quiet --disable-pip-version-check --use-pep517 -c requirements/dev.txt -e ./node
	@touch $@

$(BIN)/.ready: $(BIN)/.server requirements/dev.txt
	@echo "Setting up the development tools in $(VENV), once: a minute or two, and 500 MB"
	@$(BIN)/pip install --quiet --disable-pip-version-check --use-pep517 -r requirements/dev.txt
	@touch $@

$(COLLECTION):
	@mkdir -p $(dir $@) && ln -sfn ../../.. $@

.PHONY: venv
venv: $(BIN)/.ready $(COLLECTION)

.PHONY: plays
plays: $(BIN)/.plays $(COLLECTION)

# What these playbooks print: the steps and the end; with VERBOSE=1 every task.
ifndef VERBOSE
cluster status grow snapshot clean: export ANSIBLE_STDOUT_CALLBACK ?= holdfast.raft.brief
endif

.PHONY: cluster
cluster: plays $(BIN)/.server ## Build three nodes on this machine, or bring them up to date
	@ansible-playbook -i $(INVENTORY) playbooks/build.yml

.PHONY: status
status: plays ## Show the cluster of this machine
	@ansible-playbook -i $(INVENTORY) playbooks/status.yml

.PHONY: grow
grow: plays ## Add two nodes to the three of this machine
	@ansible-playbook -i inventories/local-grow.yml playbooks/grow.yml

.PHONY: snapshot
snapshot: plays ## Save a snapshot of the cluster of this machine in snapshots/
	@ansible-playbook -i $(INVENTORY) playbooks/snapshot.yml

.PHONY: stop
stop: plays ## Stop one node of this machine, such as NODE=n2; `make cluster` starts and unseals it
	@[ -n "$(NODE)" ] || { echo "Say which one, such as: make stop NODE=n2"; exit 1; }
	@$(BIN)/python tools/local_cluster.py "$(STATE)" "$(NODE)"
	@echo "$(NODE) is stopped. make cluster starts it again."

.PHONY: clean
clean: ## Stop the nodes of this machine and remove all they left but snapshots
	@if [ -x $(BIN)/ansible-playbook ]; then \
	  if [ -d $(STATE) ]; then \
	    $(MAKE) --no-print-directory $(COLLECTION) && ansible-playbook -i $(CLEAN_INVENTORY) playbooks/clean.yml; \
	  fi; \
	fi
	@for state in $(sort $(STATE) $(wildcard .state/* .state/*/*/cluster)); do \
	  if ls $$state/run/*/state.json >/dev/null 2>&1; then \
	    echo "Nodes may run below $$state: stop them with 'make venv' and 'make clean HOLDFAST_STATE_DIR=$$state' before their data goes"; \
	    exit 1; \
	  fi; \
	done
	rm -rf .state build dist roles/holdfast_node/files/*.whl

.PHONY: distclean
distclean: clean ## Also remove the tools
	rm -rf $(VENV)

.PHONY: demo
demo: venv ## Build, fill, grow, shrink, snapshot, restore, restore into a new cluster; MODE=ha_storage: on PostgreSQL
	$(BIN)/python tools/demo.py $(MODE)

.PHONY: check
check: venv ## Linters and types
	@$(MAKE) --no-print-directory --jobs=2 --output-sync check-node check-collection

.PHONY: check-node
check-node:
	cd node && ../$(BIN)/ruff check . && ../$(BIN)/mypy && ../$(BIN)/mypy --config-file tests/mypy.ini tests && ../$(BIN)/lint-imports --no-cache

TYPES = cd build && ../$(BIN)/mypy --strict --explicit-package-bases --namespace-packages --ignore-missing-imports \
  $(foreach kind,action filter module_utils modules plugin_utils,-p ansible_collections.holdfast.raft.plugins.$(kind))

.PHONY: check-collection
check-collection:
	$(TYPES)
	cd tests && ../$(BIN)/mypy --strict --ignore-missing-imports -p hosts
	ruff check plugins tests tools roles bench && ruff format --check plugins tests tools roles bench
	yamllint -s .
	ansible-lint --offline
	antsibull-changelog lint

PYTEST := $(CURDIR)/$(BIN)/python -m pytest -q -n 3 --dist loadfile --no-loadscope-reorder --tb=short
# A test runs in `make test` unless a marker moves it to `make test-slow` or `make gates`; see docs/testing.md.
SLOW := slow or root or postgres
FAST_NODE_TESTS := -m "not ($(SLOW))"
SLOW_NODE_TESTS := -m "$(SLOW)" --durations=12
FAST_TESTS := -m "not (gate or live or $(SLOW))"
SLOW_TESTS := -m "not (gate or live) and ($(SLOW))" --durations=12
PARTS := $(BIN)/python -m tools.ci.run_targets

.PHONY: test
test: venv ## Linters, types and the fast tests: under 10 minutes, without root; KEEP_GOING=1 continues after a failure
	@$(PARTS) check test-node-fast test-collection-fast

.PHONY: test-slow
test-slow: venv ## The other tests of CI; those that need root, PostgreSQL or Vault are skipped without them
	@$(PARTS) --jobs=2 test-node-slow docs test-released test-sanity test-roles test-live test-collection-slow test-hosts

# These run many playbooks, and save a quarter of their time by compiling each Ansible module only once.
test-collection-slow test-live test-roles: export PYTHONPATH := $(CURDIR)/tools/bytecode_cache$(PYTHONPATH:%=:%)
test-collection-slow test-live test-roles: export HOLDFAST_BYTECODE_CACHE := $(CURDIR)/.state/bytecode

.PHONY: test-all
test-all: venv ## make test, then make test-slow
	@$(PARTS) test test-slow

.PHONY: test-node-fast
test-node-fast: venv
	cd node && $(PYTEST) $(FAST_NODE_TESTS)

.PHONY: test-node-slow
test-node-slow: venv
	cd node && $(PYTEST) $(SLOW_NODE_TESTS)
	$(BIN)/python -m tools.ci.pythons

.PHONY: test-collection-fast
test-collection-fast: venv
	$(PYTEST) $(FAST_TESTS) tests/playbooks tests/unit

.PHONY: test-collection-slow
test-collection-slow: venv
	$(PYTEST) $(SLOW_TESTS) tests/playbooks tests/unit

.PHONY: quick
quick: venv ## Linters on what differs from origin/main, and the unit tests that are quick: about three minutes
	@changed() { git diff --name-only --diff-filter=d "$$(git merge-base HEAD origin/main 2>/dev/null || echo HEAD)" -- "$$@"; \
	    git ls-files --others --exclude-standard -- "$$@"; }; set -e -o pipefail; \
	  changed '*.py' | xargs -r ruff check; \
	  changed '*.py' ':!node' | xargs -r ruff format --check; \
	  changed '*.yml' | xargs -r yamllint -s; \
	  changed 'playbooks/*.yml' 'roles/*.yml' | xargs -r ansible-lint --offline; \
	  if [ -n "$$(changed 'plugins/*.py')" ]; then ($(TYPES)); fi; \
	  cd node; changed 'src/*.py' | sed 's|^node/||' | xargs -r mypy
	cd node && $(PYTEST) $(FAST_NODE_TESTS) tests/unit
	$(PYTEST) $(FAST_TESTS) tests/unit

.PHONY: test-node
test-node: venv ## Tests of the node; its unit tests also on every other Python >= 3.11 of this machine
	cd node && $(PYTEST) --durations=12
	$(BIN)/python -m tools.ci.pythons

.PHONY: test-released
test-released: venv ## Whether all that released versions offered and stored is still there, where RELEASED has it
	@[ -d $(RELEASED) ] || { echo "test-released: skipped, there is no $(RELEASED)"; exit 0; }; \
	python3 $(RELEASED)/check_surface.py . || exit 1; \
	command -v initdb >/dev/null || compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null || \
	  { echo "released-data: skipped, PostgreSQL is not installed"; exit 0; }; \
	python3 $(RELEASED)/check_data.py $(BIN)/holdfast

.PHONY: test-units
test-units: venv ## Unit tests of the collection
	$(PYTEST) tests/unit

LIVE_TESTS ?= live and not gate
LIVE_SEQUENCES ?= tests/playbooks/test_sequences.py

.PHONY: test-live
test-live: venv ## The modules on servers of the OpenBao or Vault that BAO_BIN names, else on a Vault of conda-forge
	@program=$$($(BIN)/python tools/live_server.py) || exit 1; \
	[ -n "$$program" ] || { echo "test-live: skipped, there is no OpenBao or Vault"; exit 0; }; \
	BAO_BIN="$$program" $(BIN)/python -m pytest -q -n 3 --dist loadfile --durations=12 -m "$(LIVE_TESTS)" tests/live \
	  tests/playbooks/test_stored_keys.py tests/playbooks/test_fakes.py $(LIVE_SEQUENCES)

.PHONY: sim
sim: venv ## The consensus under 500 seeds of crashes, cuts, bad disks and torn writes
	cd node && ../$(BIN)/python -m tests.sim 1 500

.PHONY: generate
generate: venv ## Regenerate the reference pages, the roles' argument specifications and awx/
	@for tool in role_docs server_docs cli_docs awx_jobs; do $(BIN)/python -m tools.generate.$$tool || exit 1; done

.PHONY: tables
tables: venv ## Write the tables of docs/compatibility.md anew; with BAO_BIN=<OpenBao's program> ask that one too
	cd node && ../$(BIN)/python -m tests.compatibility

.PHONY: mutants
mutants: venv ## Whether the simulator finds faults that are put in on purpose
	cd node && ../$(BIN)/python -m tests.sim.mutants

.PHONY: faults
faults: venv ## Real servers under kills, sleeps, cuts, bad disks and bad clocks; a million acknowledged writes under kill -9
	cd node && HOLDFAST_FAULTS=long ../$(BIN)/python -m pytest -q tests/chaos
	cd node && ../$(BIN)/python -m tests.raft.kills 1000000

.PHONY: attack
attack: venv ## Inputs that break a parser are searched for, SECONDS (900) for each parser; then floods on a real cluster
	cd node && ../$(BIN)/python -m tests.fuzz $(SECONDS)
	cd node && HOLDFAST_ATTACK=long ../$(BIN)/python -m pytest -q tests/fuzz/test_floods.py

.PHONY: test-plays
test-plays: venv ## Whole plays on local nodes: a cluster from build to clean, what operators get wrong, an AWX job
	$(PYTEST) --durations=12 -m "not gate" tests/playbooks

.PHONY: test-molecule
test-molecule: venv ## The molecule scenarios: a cluster, and each role
	$(BIN)/python -m tools.ci.run_molecule test

.PHONY: test-roles
test-roles: venv
	$(BIN)/python -m tools.ci.run_molecule test -s holdfast_node -s holdfast_pki

.PHONY: test-sanity
test-sanity: venv
	$(BIN)/python -m tools.release.checks sanity-checkout

.PHONY: docs
docs: venv ## Build the documentation site in build/site/html
	$(BIN)/python -m tools.release.checks site

.PHONY: hosts
hosts: venv ## Scenarios on real hosts (systemd-nspawn, needs root); SCENARIO=build runs one, or several
	cd tests && ../$(BIN)/python -m hosts $(SCENARIO)

.PHONY: gates
gates: venv ## What a release has to pass besides: ansible-test sanity, Galaxy's importer, web pages, AWX, real clients, other ansible-core; GATE=sanity runs one
	$(BIN)/python -m tools.release.checks $(GATE)

.PHONY: test-hosts
test-hosts: venv ## Three of the scenarios of `make hosts`
	cd tests && ../$(BIN)/python -m hosts --where-possible replace second_controller library

WHEEL = SOURCE_DATE_EPOCH=1767225600 $(BIN)/pip wheel --quiet --disable-pip-version-check --use-pep517 --no-deps -w roles/holdfast_node/files

.PHONY: dist
dist: plays ## Build the Galaxy artefact and the server's archive for sites without internet, in dist/
	@rm -f roles/holdfast_node/files/*.whl dist/holdfast-raft-*.tar.gz && mkdir -p dist
	@echo "Building the wheels of the server and of pysyncobj"
	@$(WHEEL) ./node
	@$(WHEEL) -r <(awk '/^[^ ]/ { wanted = /^pysyncobj==/ } wanted' roles/holdfast_node/files/requirements.lock)
	@echo "Building the server's archive, for holdfast_node_archive on a controller without internet"
	@$(BIN)/python roles/holdfast_node/files/build_archive.py --progress --cache dist $(TARGETS:%=--target=%) $(EXTRAS:%=--extra=%)
	@echo "Packing the collection, for ansible-galaxy collection install"
	@$(BIN)/python -m tools.release.artefact dist

.PHONY: collection
collection: ## Build only the Galaxy artefact, in dist/; needs ansible-galaxy and no internet
	@$(PYTHON) -m tools.release.artefact --without-wheels dist

.PHONY: release
release: venv ## Build what is published from REPOSITORY=https://…, if all places name the same version
	$(BIN)/python -m tools.release.version
	$(BIN)/python -m tools.release.prepare $(REPOSITORY)
	$(MAKE) --no-print-directory dist

.PHONY: lock
lock: venv ## Resolve the dependencies anew
	tools/lock

.PHONY: bench
bench: venv ## Measure, beside the OpenBao or Vault that BAO_BIN names; with BASE=<commit> only what is faster or slower than that commit
ifdef BASE
	$(BIN)/python -m bench.compare $(BASE) --pairs $(PAIRS)
else
	$(BIN)/python -m bench
	$(BIN)/python -m bench.raft_layer
	$(BIN)/python -m bench.tokens
endif
