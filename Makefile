# The commands for users and developers. `.ci/run` uses the same targets.
PYTHON ?= python3
VENV := .venv
BIN := $(VENV)/bin
RUNTIME := $(VENV)/.installed
DEV := $(VENV)/.installed-dev

.PHONY: up down install test test-pythons wheels test-slow test-examples test-clients test-envtest test-kr8s test-kubespawner test-starts test-e2e test-cri test-csi test-operators test-postgres test-week test-tools test-charts conformance conformance-gateway check format explore-actors simulate-actors kill-machines explore-cluster simulate-cluster simulate simulate-long mutants mutant lock ui schema cri oracle oracle-compare oracle-endurance clean help

help: ## list the targets
	@grep -hE '^[a-z%-]+:.*## ' $(MAKEFILE_LIST) | sed 's/:.*## /\t/' | expand -t 18

up: install ## start a cluster in the background and run examples/web.yaml on it
	@$(BIN)/podium up --detach --runtime process --demo examples/web.yaml

down: ## stop the cluster
	@if [ -x $(BIN)/podium ]; then $(BIN)/podium down; else echo "Podium is not installed here, so it is not running"; fi

install: $(RUNTIME) ## create .venv with the command .venv/bin/podium

$(VENV)/bin/python:
	@$(PYTHON) -c 'import sys; sys.exit("Podium needs Python 3.11 or newer, found %s: try make PYTHON=python3.11" % sys.version.split()[0]) if sys.version_info < (3, 11) else None'
	@$(PYTHON) -m venv $(VENV) || { echo "no venv module: on Debian and Ubuntu, apt-get install python3-venv"; exit 1; }

$(RUNTIME): requirements.lock pyproject.toml | $(VENV)/bin/python
	@$(BIN)/python -m pip install --quiet --disable-pip-version-check -r requirements.lock
	@$(BIN)/python -m pip install --quiet --disable-pip-version-check --no-deps --editable .
	@$(BIN)/python -m compileall -q actors orchestrator
	@touch $@

$(DEV): requirements-dev.lock $(RUNTIME)
	@$(BIN)/python -m pip install --quiet --disable-pip-version-check -r requirements-dev.lock
	@touch $@

test: $(DEV) ## run the unit tests: under two minutes on two cores
	@$(BIN)/python -m pytest -q

test-slow: $(DEV) ## run the tests marked slow
	@$(BIN)/python -m pytest -q -m "slow and not e2e and not prove" $(ARGS)

test-examples: $(DEV) ## run the tests of the examples: embedding, and operators with kopf, kr8s, lightkube and kubernetes
	@$(BIN)/python -m pytest -q -m "" -p no:hypothesispytest -W ignore::ResourceWarning -W ignore::pytest.PytestUnraisableExceptionWarning $(ARGS) examples

test-e2e: $(DEV) ## run the tests with kubectl, helm and Docker, where installed
	@$(BIN)/python -m pytest -q -m "e2e" $(ARGS)

test-operators: $(DEV) ## run operators on Docker, built with Go into .cache
	@$(BIN)/python -m pytest -q -m operators tests/operators

test-csi: $(DEV) ## run a CSI driver with the sidecars of Kubernetes, built with Go into .cache
	@$(BIN)/python -m pytest -q -m operators tests/operators/test_csi.py

test-week: $(DEV) ## run the test of an operator's virtual week 100 times, or RUNS=N
	@$(BIN)/python -m pytest -q -x -m "" -p no:hypothesispytest -W ignore::ResourceWarning \
		-W ignore::pytest.PytestUnraisableExceptionWarning --keep-duplicates \
		$$(yes examples/operators/test_tokens.py | head -n $(or $(RUNS),100))

test-cri: $(DEV) ## run the same tests of pods with containerd, as root
	@E2E_RUNTIMES=cri $(BIN)/python -m pytest -q -m "e2e" tests/e2e tests/kubelet/runtime/test_cri.py

test-clients: install ## run the tests in Go, Java, JavaScript and Rust of tests/clients, where the tools are installed
	@PATH="$(CURDIR)/$(BIN):$$PATH" sh tests/clients/run.sh

test-envtest: install ## run the suites of LeaderWorkerSet and JobSet, written for envtest; needs Go
	@PATH="$(CURDIR)/$(BIN):$$PATH" tests/clients/envtest/run.sh $(ARGS)

test-kr8s: install ## run the tests of kr8s, whose source is in the directory SOURCE; needs kubectl
	@PATH="$(CURDIR)/$(BIN):$$PATH" tests/clients/kr8s/run.sh "$(SOURCE)" $(ARGS)

test-postgres: $(DEV) ## test actors whose state is in PostgreSQL, where that is installed
	@$(BIN)/python -m pip install --quiet "asyncpg>=0.30,<1"
	@$(BIN)/python -m pytest -q -m "" tests/actors/durable/test_postgres.py

test-kubespawner: install ## run the tests of KubeSpawner, whose source is in the directory SOURCE
	@PATH="$(CURDIR)/$(BIN):$$PATH" tests/clients/kubespawner/run.sh "$(SOURCE)" $(ARGS)

test-starts: install ## run `podium test` 1,000 times, or RUNS=N, and look for what is left behind
	@$(BIN)/python -m tests.cli.starts --runs $(or $(RUNS),1000)

test-tools: $(DEV) ## run the tests of kubectl and helm with three versions of kubectl, and with helm 3 and 4, which Go builds
	@E2E_KUBECTLS=kubectl-1.32,kubectl-1.34,kubectl-1.37 E2E_HELMS=helm,helm-4 $(BIN)/python -m pytest -q -m "e2e" tests/e2e/test_kubectl.py tests/e2e/test_helm.py

conformance: $(DEV) ## run Kubernetes' conformance suite on two nodes with Docker: E2E=directory of e2e.test, ARGS="--areas apps"
	@$(BIN)/python -m tests.conformance "$(E2E)" $(ARGS)

conformance-gateway: $(DEV) ## build the conformance suite of Gateway API with Go, and run it on Docker
	@$(BIN)/python -m tests.conformance.gateway $(ARGS)

test-charts: $(DEV) ## run the workloads of Helm charts with a stand-in for their programs: ARGS="DIR/postgresql DIR/redis"
	@$(BIN)/python -m tests.charts $(ARGS)

check: $(DEV) ## check format, lint, types and import rules
	@$(BIN)/ruff format --check .
	@$(BIN)/ruff check .
	@$(BIN)/lint-imports
	@$(BIN)/mypy

format: $(DEV) ## format the code
	@$(BIN)/ruff format .
	@$(BIN)/ruff check --fix .

bench-%: $(DEV) ## run a benchmark: reconcile, scheduler, store, api, etcd, containers, actors, start, embedding, rules, endpoints, router
	@$(BIN)/python -m bench.$*

prove-%: $(DEV) ## run a long randomized test: actors, powercut, members, scheduler, chaos, placement
	@$(BIN)/python tools/prove.py $*

prove-machines: $(DEV) ## test three machines in two networks, as root: lose one, get it back, delete one
	@$(BIN)/python -m pytest -q -m prove tests/e2e/test_machines.py

prove-traffic: $(DEV) ## test that no request fails while pods are replaced, drained and killed, and other clusters come and go
	@$(BIN)/python -m pytest -q -m prove tests/e2e/test_traffic.py tests/e2e/test_neighbours.py

prove-faults: $(DEV) ## test what pods notice when Docker, containerd, a container or the machine fails, as root
	@$(BIN)/python -m pytest -q -m prove tests/e2e/test_faults.py tests/e2e/test_docker_faults.py

prove-history: $(DEV) ## test the recorded history at 1,000 random revisions, and its size during an hour
	@PODIUM_MOMENTS=1000 PODIUM_SECONDS=3600 $(BIN)/python -m pytest -q tests/store/archive

prove-forks: $(DEV) ## compare what 30 operations do to a copy of a cluster with what they then do to the cluster
	@$(BIN)/python -m pytest -q tests/testing/test_fork_outcomes.py -m "slow or prove"

prove-day: $(DEV) ## simulate a day of 100 CronJobs, 20 autoscaled Deployments and three lost nodes, and print its seconds
	@$(BIN)/python -m pytest -q -m slow tests/cluster/test_day.py

test-pythons: $(DEV) ## test the actor library on every installed Python version
	@$(BIN)/python tools/test_pythons.py

wheels: install ## build wheels of podium and podium-actors into dist/
	@$(BIN)/python -m pip wheel --quiet --no-deps --wheel-dir dist . ./actors

explore-actors: $(DEV) ## test the actor library with 10,000 seeded schedules
	@$(BIN)/python -m tests.actors.explore --seeds $(or $(SEEDS),10000) --jobs 2

simulate-actors: $(DEV) ## test the actor library with 100,000 seeded schedules, from FIRST=N
	@$(BIN)/python -m tests.actors.explore --seeds $(or $(SEEDS),100000) --first $(or $(FIRST),0) --jobs 2

kill-machines: $(DEV) ## kill processes that share actors through etcd, for ten minutes or SECONDS=N
	@$(BIN)/python -m tests.actors.machines --seconds $(or $(SECONDS),600)

simulate: $(DEV) ## simulate 10,000 seeded groups of stores, as CI does
	@$(BIN)/python -m tests.store.explore --seeds 10000 --jobs 2

simulate-long: $(DEV) ## simulate 400,000 groups of stores and 100,000 clusters; continues after an interruption
	@$(BIN)/python -m tests.store.prove --seeds $(or $(SEEDS),400000)
	@$(BIN)/python -m tests.cluster.explore --seeds 100000 --jobs $$(nproc) --summary $(SWARM)

explore-cluster: $(DEV) ## simulate 600 seeded clusters under faults, or SEEDS=N
	@$(BIN)/python -m tests.cluster.explore --seeds $(or $(SEEDS),600) --jobs 2

SWARM := bench/results/swarm.json

simulate-cluster: $(DEV) ## simulate 10,000 clusters; continues after an interruption, with the state in bench/results/swarm.json
	@$(BIN)/python -m tests.cluster.explore --seeds $(or $(SEEDS),10000) --jobs $(or $(JOBS),2) --summary $(SWARM)

mutants: $(DEV) ## check that the simulations find each planted bug
	@$(BIN)/python -m tests.mutants

mutant: $(DEV) ## check that the simulations find your own bug: PATCH=file
	@$(BIN)/python -m tests.mutants --patch "$(PATCH)"

schema: $(DEV) ## regenerate the schema of the Kubernetes API
	@$(BIN)/python tools/generate_schema.py

PROTOC := $(VENV)/protoc
CRI := orchestrator/kubelet/runtime/cri/api.proto orchestrator/kubelet/devices/api.proto \
	orchestrator/kubelet/csi/api.proto tests/csi/controller.proto

cri: ## regenerate the messages for container runtimes, device plugins and CSI drivers
	@$(PYTHON) -m venv $(PROTOC)
	@$(PROTOC)/bin/python -m pip install --quiet grpcio-tools==1.74.0 setuptools
	@$(PROTOC)/bin/python -m grpc_tools.protoc -I . --python_out=. --pyi_out=. $(CRI)

api-docs: $(DEV) ## regenerate docs/api/actors.md from signatures and docstrings
	@$(BIN)/python tools/api_docs.py

oracle: $(DEV) ## record the answers of a real kube-apiserver: KUBE_APISERVER=path ETCD=path
	@$(BIN)/python -m tests.oracle.record --apiserver "$(KUBE_APISERVER)" --etcd "$(ETCD)"

oracle-compare: $(DEV) ## send generated requests to a real kube-apiserver and to Podium: KUBE_APISERVER=path ETCD=path SEED=N REQUESTS=N
	@$(BIN)/python -m tests.oracle.generated.compare .cache/oracle-$(or $(SEED),1).jsonl.gz --apiserver "$(KUBE_APISERVER)" --etcd "$(ETCD)" --seed $(or $(SEED),1) --requests $(or $(REQUESTS),5000)

oracle-endurance: $(DEV) ## send 100,000 generated requests to Podium, or REQUESTS=N
	@$(BIN)/python -m tests.oracle.generated.endurance --seed $(or $(SEED),1) --requests $(or $(REQUESTS),100000)

ui: ## build the web page into orchestrator/ui/site; needs Node.js
	@cd orchestrator/ui/web && npm ci --silent && npm run --silent build

lock: $(DEV) ## update the locked dependencies
	@$(BIN)/python -m pip install --quiet uv
	@$(BIN)/uv pip compile --quiet --universal --python-version 3.11 --no-header pyproject.toml -o requirements.lock
	@$(BIN)/uv pip compile --quiet --universal --python-version 3.11 --no-header --group dev -c requirements.lock pyproject.toml -o requirements-dev.lock

clean: ## remove the virtual environment and all caches
	@rm -rf $(VENV) .mypy_cache .ruff_cache .pytest_cache .hypothesis .import_linter_cache
