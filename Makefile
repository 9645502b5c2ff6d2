# The commands for users and developers. `make help` lists those with a ## comment, each of which a suite must run.
PYTHON ?= python3
VENV := .venv
BIN := $(VENV)/bin
RUNTIME := $(VENV)/.installed
TEST := $(VENV)/.installed-test
DEV := $(VENV)/.installed-dev
# tools/runner sets JUNIT.
PYTEST = $(BIN)/python -m pytest -q $(if $(JUNIT),--junitxml="$(JUNIT)")
UNIT_TESTS = $(PYTEST) -p tests.support.medium -p tests.support.quick

.DEFAULT_GOAL := help
.PHONY: up down test check precheck format test-medium test-slow test-e2e test-examples test-compatibility test-engines test-vm test-full release-check coverage mutants bench-kubernetes conformance conformance-gateway test-operators test-charts test-envtest test-kr8s test-kubespawner oracle oracle-versions oracle-compare oracle-sequences oracle-validation oracle-access differential differential-compare kubernetes cri reference medium-list docs docs-serve ui lock wheels image install install-dev clean help

##@ Everyday

up: install ## start a cluster in the background and run examples/web.yaml on it
	@$(BIN)/podium up --detach --demo examples/web.yaml

down: ## stop the cluster
	@if [ -x $(BIN)/podium ]; then $(BIN)/podium down; else echo "Podium is not installed here, so it is not running"; fi

TEST_ARGS = $(or $(ARGS),--quick --numprocesses auto --maxprocesses 8 --dist worksteal)

test: $(if $(filter --quick,$(TEST_ARGS)),$(TEST),$(DEV)) ## run the quick unit tests on up to eight cores; ARGS=PATH runs all unit tests of that path on one core
	@$(UNIT_TESTS) $(TEST_ARGS)

check: $(DEV) ## check format, lint, types and import rules
	@$(BIN)/ruff format --check .
	@$(BIN)/ruff check .
	@$(BIN)/lint-imports
	@$(BIN)/mypy

precheck: $(DEV) ## before a push: checks, counts, unit tests, and slow tests of the packages changed SINCE=commit
	@$(BIN)/python -m tools.runner ci check counts unit unit-medium $(ARGS)
	@$(BIN)/python -m tests.support.changed $(SINCE)

format: $(DEV) ## format the code
	@$(BIN)/ruff format .
	@$(BIN)/ruff check --fix .

##@ More tests (.ci/run runs what CI runs)

test-medium: $(DEV) ## run the other unit tests
	@$(PYTEST) -m "medium and not slow and not e2e and not nightly" $(ARGS)

test-slow: $(DEV) ## run the tests marked slow
	@$(PYTEST) -m "slow and not e2e and not nightly" $(ARGS)

test-e2e: $(DEV) ## run the tests with kubectl, helm and Docker, where installed
	@$(PYTEST) -m "e2e and not nightly" $(ARGS)

test-examples: $(DEV) ## run the tests of the examples: embedding, and operators with kopf, kr8s, lightkube and kubernetes
	@$(PYTEST) -m "" -p tests.support.timeouts -p no:hypothesispytest -W ignore::ResourceWarning -W ignore::pytest.PytestUnraisableExceptionWarning $(ARGS) examples

test-compatibility: $(DEV) ## run the last release's manual and examples against the current code; ARGS=PATH selects tests
	@$(BIN)/python -m tests.compatibility $(ARGS)

test-engines: $(DEV) ## run the pod tests on the Docker, containerd and Podman of Debian unstable; needs root and mmdebstrap
	@$(BIN)/python -m tests.engines $(ARGS)

test-vm: $(DEV) ## test systemd, cgroup v2 and a reboot in a virtual machine; needs root and mmdebstrap
	@$(PYTEST) -m vm tests/engines/test_vm_rootless.py tests/engines/test_vm.py $(ARGS)

test-full: $(DEV) ## run what CI leaves out; resumes after an interruption; ARGS=--list or names of steps
	@$(BIN)/python -m tools.runner full $(ARGS)

release-check: ## run the steps that a release still has to pass, on a disposable machine; ARGS=--list; E2E=directory of e2e.test
	@E2E="$(E2E)" $(if $(HAS_DEFAULT_PYTHON),,PYTHON="$(PYTHON)") bash .ci/run --release $(ARGS)

oracle-access: $(DEV) ## compare who may do what with a recorded kube-apiserver; KUBE_APISERVER=path ETCD=path records it instead
	@$(BIN)/python -m tests.oracle.access.compare --apiserver "$(KUBE_APISERVER)" --etcd "$(ETCD)" $(ARGS)

coverage: $(DEV) ## measure the coverage of the unit tests, with an HTML report in .cache/coverage
	@$(PYTEST) --cov --cov-report=term:skip-covered --cov-report=html $(ARGS)

##@ Simulations and benchmarks

SIMULATE = $(BIN)/python -m tests.simulations $(if $(wildcard .git),--resume) --jobs $(or $(JOBS),2) --first $(or $(FIRST),0) \
	$(if $(SEEDS),--seeds $(SEEDS)) $(if $(MINUTES),--minutes $(MINUTES)) $(ARGS)

simulate-%: $(DEV) ## run a seeded simulation, such as cluster, store, actors or all: SEEDS=N FIRST=N|today MINUTES=N JOBS=N
	@$(SIMULATE) $(filter-out all,$*)

mutants: $(DEV) ## check that the simulations find each planted bug, or PATCH=file; plant random bugs with IN=paths or SINCE=commit
	@$(BIN)/python -m tests.mutants$(if $(IN)$(SINCE),.draw) $(IN) $(if $(SINCE),--since "$(SINCE)") $(if $(PATCH),--patch "$(PATCH)") $(ARGS)

fuzz-%: $(DEV) ## fuzz a parser for ten minutes: bodies, protobuf, patches, cel, selectors, spdy, grpc, templates, jsonpath
	@$(BIN)/python -m pip install --quiet "atheris>=3,<4"
	@$(BIN)/python -m tests.fuzz $* $(ARGS)

# Run the same workloads against Kubernetes and Podium: PEERS=folder SCALE=N
bench-kubernetes: $(DEV)
	@$(BIN)/python -m bench.kubernetes --peers "$(PEERS)" --scale $(or $(SCALE),1) $(ARGS)

bench-%: $(DEV) ## run a benchmark: kubernetes, features, counts, growth, kubelet, reconcile, scheduler, store, api, etcd, containers, actors, history, start, embedding, embedded_pod, rules, endpoints, router, soak, idle, stalls
	@$(BIN)/python -m bench.$* $(ARGS)

# Outside suites, which need other projects' programs or source. tests/conformance/README.md describes them.

# Run Kubernetes' conformance suite on two nodes with Docker: E2E=directory of e2e.test, ARGS="--areas apps"
conformance: $(DEV)
	@$(BIN)/python -m tests.conformance "$(E2E)" $(ARGS)

# Build the conformance suite of Gateway API with Go, and run it on Docker
conformance-gateway: $(DEV)
	@$(BIN)/python -m tests.conformance.gateway $(ARGS)

# Run operators and a CSI driver on Docker, built with Go into .cache: ARGS="-k csi"
test-operators: $(DEV)
	@$(PYTEST) -m operators tests/operators $(ARGS)

# Run the workloads of Helm charts with a stand-in for their programs: ARGS="DIR/postgresql DIR/redis"
test-charts: $(DEV)
	@$(BIN)/python -m tests.charts $(ARGS)

# Run the suites of LeaderWorkerSet and JobSet, written for envtest; needs Go
test-envtest: install
	@PATH="$(CURDIR)/$(BIN):$$PATH" tests/clients/envtest/run.sh $(ARGS)

# Run the tests of kr8s (needs kubectl) or KubeSpawner, whose source is in the directory SOURCE
test-kr8s test-kubespawner: test-%: install
	@PATH="$(CURDIR)/$(BIN):$$PATH" tests/clients/$*/run.sh "$(SOURCE)" $(ARGS)

# Record the answers of a real kube-apiserver: KUBE_APISERVER=path ETCD=path
oracle: $(DEV)
	@$(BIN)/python -m tests.oracle.record --apiserver "$(KUBE_APISERVER)" --etcd "$(ETCD)"

# Record a real kube-apiserver under other versions and gates: KUBE_APISERVER=path ETCD=path
oracle-versions: $(DEV)
	@$(BIN)/python -m tests.oracle.versions --apiserver "$(KUBE_APISERVER)" --etcd "$(ETCD)"

# Send generated requests to a real kube-apiserver and to Podium: KUBE_APISERVER=path ETCD=path SEED=N REQUESTS=N VERSION=1.N
oracle-compare: $(DEV)
	@$(BIN)/python -m tests.oracle.generated.compare .cache/oracle-$(or $(SEED),1).jsonl.gz --apiserver "$(KUBE_APISERVER)" --etcd "$(ETCD)" --seed $(or $(SEED),1) --requests $(or $(REQUESTS),5000) --version "$(VERSION)"

# Compare sequences of writes with a real kube-apiserver: KUBE_APISERVER=path ETCD=path SEED=N SEQUENCES=N VERSION=1.N
oracle-sequences: $(DEV)
	@$(BIN)/python -m tests.oracle.sequences.compare .cache/sequences-$(or $(SEED),1).jsonl.gz --apiserver "$(KUBE_APISERVER)" --etcd "$(ETCD)" --seed $(or $(SEED),1) --sequences $(or $(SEQUENCES),1000) --version "$(VERSION)"

# Compare the validation of every field with a kube-apiserver, which Go builds: VERSION=1.N.N ETCD=path
oracle-validation: $(DEV)
	@$(BIN)/python -m tests.oracle.validation.compare --record $(VERSION) --apiserver "$(KUBE_APISERVER)" --etcd "$(ETCD)" $(ARGS)

RECORD := $(BIN)/python -m tests.differential.record --binaries "$(KUBE_BINARIES)" --etcd "$(ETCD)"

# Record 100 scenarios of a real control plane for the tests: KUBE_BINARIES=directory ETCD=path FIRST=N
differential: $(DEV)
	@$(RECORD) --first $(or $(FIRST),0) tests/differential/recordings/from-$(or $(FIRST),0).jsonl.xz

# Play new scenarios on a real control plane and on Podium: KUBE_BINARIES=directory ETCD=path FIRST=N SEEDS=N VERSION=1.N
differential-compare: $(DEV)
	@$(RECORD) --first $(or $(FIRST),2000) --seeds $(or $(SEEDS),100) .cache/differential.jsonl.xz
	@$(BIN)/python -m tests.differential.replay .cache/differential.jsonl.xz --version "$(VERSION)"

##@ Generated files

# Regenerate the data of Kubernetes, or adopt a release and print the work list: VERSION=1.N.N; needs Go and etcd
kubernetes: $(DEV)
	@$(BIN)/python -m tools.kubernetes $(VERSION) $(ARGS)
	@$(if $(VERSION),$(MAKE) --no-print-directory oracle-validation ARGS=)

PROTOC := $(VENV)/protoc
CRI := orchestrator/kubelet/runtime/cri/api.proto orchestrator/kubelet/devices/api.proto \
	orchestrator/kubelet/csi/api.proto orchestrator/kubelet/dra/api.proto tests/csi/controller.proto

cri: ## regenerate the messages for container runtimes, device plugins, and CSI and DRA drivers
	@$(PYTHON) -m venv $(PROTOC)
	@$(PROTOC)/bin/python -m pip install --quiet grpcio-tools==1.74.0 setuptools
	@$(PROTOC)/bin/python -m grpc_tools.protoc -I . --python_out=. --pyi_out=. $(CRI)

reference: $(DEV) ## regenerate the manual's pages on commands and settings, and the members of the blocking cluster
	@$(BIN)/python -m tools.proxy_members
	@$(BIN)/python -m tools.docs reference

medium-list: $(DEV) ## measure the unit tests, or those of ARGS=PATH, and update the list of those that `make test` leaves out
	@$(UNIT_TESTS) --update-medium $(ARGS)

docs: $(DEV) ## build the documentation site into .cache/docs/site
	@$(BIN)/python -m tools.docs build

# Preview the documentation site in a browser
docs-serve: $(DEV)
	@$(BIN)/python -m tools.docs serve

ui: ## build the web page into orchestrator/ui/site; needs Node.js 26
	@cd orchestrator/ui/web && npm ci --silent && npm run --silent build

lock: $(DEV) ## lock the dependencies of pyproject.toml; ARGS=--upgrade chooses their newest versions
	@$(BIN)/python -m pip install --quiet uv
	@$(BIN)/uv pip compile $(ARGS) --quiet --universal --python-version 3.14 --no-header pyproject.toml -o requirements.lock
	@$(BIN)/uv pip compile $(ARGS) --quiet --universal --python-version 3.14 --no-header --group dev -c requirements.lock pyproject.toml -o requirements-dev.lock
	@$(BIN)/uv pip compile $(ARGS) --quiet --universal --python-version 3.14 --no-header --no-annotate --group test -c requirements-dev.lock -o requirements-test.lock
	@grep -E '^(grpclib|protobuf)==' requirements-test.lock > orchestrator/cli/kind/node/requirements.lock

wheels: install ## build wheels of podium and podium-actors into dist/
	@rm -f dist/podium-*.whl dist/podium_actors-*.whl
	@$(BIN)/python -m pip wheel --quiet --no-deps --wheel-dir dist . ./actors

# Build the OCI image of Podium on the current Docker engine: BASE_IMAGE=name TAG=name
image: install
	@$(BIN)/python -m orchestrator.cli.container.image $(if $(BASE_IMAGE),--base "$(BASE_IMAGE)") $(if $(TAG),--tag "$(TAG)")

##@ Environment

install: $(RUNTIME) ## create .venv with the command .venv/bin/podium

install-dev: $(DEV) ## add the development tools to .venv

clean: ## remove the virtual environment and all caches
	@rm -rf $(VENV) .mypy_cache .ruff_cache .pytest_cache .hypothesis .import_linter_cache

help: ## list these targets; the Makefile also has those for outside suites, Kubernetes releases and the image
	@awk -F ':.*## ' '/^##@/ { printf "%s%s\n", gap, substr($$0, 5); gap = "\n" } /^[a-z0-9%-]+:.*## / { sub("%", "NAME", $$1); printf "  %-21s%s\n", $$1, $$2 }' $(MAKEFILE_LIST)

HAS_DEFAULT_PYTHON = $(filter file,$(origin PYTHON))

$(VENV)/bin/python:
	@$(if $(HAS_DEFAULT_PYTHON),python=$$($(PYTHON) tools/choose_python.py) || exit 1;) \
	$(if $(HAS_DEFAULT_PYTHON),$$python,$(PYTHON)) -m venv $(VENV) || { echo "no venv module: on Debian and Ubuntu, apt-get install python3.14-venv"; exit 1; }

# $(call install-packages,ARGUMENTS,UV_OPTIONS,PIP_OPTIONS) uses uv where it is present; `make UV=` uses pip.
# uv does not read pip's configuration, so pip takes over if uv fails.
UV ?= $(shell command -v uv)
install-packages = $(if $(UV),"$(UV)" pip install --quiet --python $(BIN)/python $(2) $(1) ||) \
	$(BIN)/python -m pip install --quiet --disable-pip-version-check $(3) $(1)

# Only a new environment is compiled, because uv would compile every installed package.
$(RUNTIME): requirements.lock pyproject.toml orchestrator/version.py | $(VENV)/bin/python
	@$(BIN)/python -c 'import sys; sys.version_info >= (3, 14) or sys.exit("Podium needs Python 3.14 or newer, but $(VENV) has %s. Run `make clean` first." % sys.version.split()[0])'
	@$(call install-packages,-r requirements.lock,$(if $(wildcard $@),,--compile-bytecode))
	@$(call install-packages,--no-deps --editable .)
	@$(BIN)/python -m compileall -q actors orchestrator
	@touch $@

$(TEST): requirements-test.lock $(RUNTIME)
	@$(call install-packages,-r $<,,--no-compile)
	@touch $@

$(DEV): requirements-dev.lock $(RUNTIME)
	@$(call install-packages,-r $<,,--no-compile)
	@touch $@ $(TEST)
