"""Each pair of ``Cluster``'s arguments runs a pod, or is refused with the name of an argument."""

import asyncio
import copy
import inspect
import re
import tempfile
from functools import partial
from itertools import combinations

import pytest

from orchestrator.cluster.errors import ConfigError
from orchestrator.testing import run
from podium import Cluster
from tests.e2e.images import IMAGE, require_docker
from tests.embedding.arguments import ARGUMENTS

CI_ARGUMENTS = {"runtime", "data_dir", "clock", "seed", "load_balancer_addresses"}


def list_pairs():
    for pair in combinations(ARGUMENTS, 2):
        if len(options := dict(pair)) == 2:
            marks = [pytest.mark.e2e if options.get("runtime") == "docker" else pytest.mark.slow]
            marks += [] if options.keys() <= CI_ARGUMENTS else [pytest.mark.nightly]
            title = "-".join(f"{name}={value}" if isinstance(value, str) else name for name, value in pair)
            yield pytest.param(options, marks=marks, id=title)


def list_refused_arguments(options):
    names, is_real = options.keys(), "runtime" in options
    refusals = {
        "images": options.get("runtime") != "process",
        "history": "data_dir" not in names,
        "begin": not names & {"clock", "seed"},
        "clock": names & {"runtime", "data_dir"} or ("seed" in names and options.get("clock") == "auto"),
        "seed": names & {"runtime", "data_dir", "serve"},
        "load_balancer_addresses": is_real,
        "behaviours": is_real,
        "service_cidr": is_real and "," in options.get("service_cidr", ""),
    }
    return [name for name in names if refusals.get(name)]


async def run_pod(options):
    image = IMAGE if options.get("runtime") == "docker" else "podium/sh"
    spec = {"containers": [{"name": "main", "image": image, "command": ["sleep", "600"]}]}
    async with Cluster(**copy.deepcopy(options)) as cluster:
        await cluster.wait("serviceaccount/default", "exists")
        await cluster.apply({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "one"}, "spec": spec})
        await cluster.wait("pod/one", "Ready")


def test_every_argument_has_a_value_here_and_a_row_in_the_reference():
    names = list(inspect.signature(Cluster).parameters)
    assert list(dict(ARGUMENTS)) == names == re.findall(r"(?m)^ *\| ``(\w+)`` \|", Cluster.__doc__)


@pytest.mark.parametrize("options", list(list_pairs()))
def test_a_pair_runs_a_pod_or_is_refused_by_name(options, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    if options.get("runtime") == "docker":
        require_docker()
    run_program = partial(run, seed=options["seed"]) if "seed" in options else asyncio.run
    if refused := list_refused_arguments(options):
        with pytest.raises(ConfigError, match="|".join(refused)):
            run_program(run_pod(options))
    else:
        run_program(run_pod(options))
    assert not list(tmp_path.glob("podium-*"))
