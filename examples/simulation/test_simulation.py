"""Two questions about the CI jobs in jobs.csv: which scheduler suits them, and how many nodes they need."""

import json
import os
import subprocess
import sys
from pathlib import Path

NODE = "cpu=8,memory=32Gi,price=0.4"


def simulate(*arguments, hash_seed=0):
    command = [Path(sys.executable).with_name("podium"), "simulate", "--trace", "jobs.csv", "-o", "json"]
    environment = {**os.environ, "PYTHONHASHSEED": str(hash_seed)}
    return subprocess.check_output([*command, *arguments], cwd=Path(__file__).parent, env=environment)


def test_packing_leaves_room_for_large_pods_and_the_result_is_repeatable(tmp_path):
    arguments = ("--nodes", f"count=4,{NODE}", "--scheduler", "default", "--scheduler", "packing.yaml")
    output = simulate(*arguments, "--report", tmp_path / "first.html")

    default, packing = json.loads(output)["schedulers"]
    assert default["podsRun"] == packing["podsRun"] == 40
    assert packing["waitSeconds"]["max"] < 60 < default["waitSeconds"]["max"]
    assert packing["packing"]["cpu"] > default["packing"]["cpu"]
    assert packing["costOfNodesInUse"] < default["costOfNodesInUse"]

    assert simulate(*arguments, "--report", tmp_path / "second.html", hash_seed=1) == output
    assert (tmp_path / "first.html").read_bytes() == (tmp_path / "second.html").read_bytes()


def test_the_jobs_need_four_nodes_to_start_within_a_minute():
    (result,) = json.loads(simulate("--nodes", NODE, "--scheduler", "packing.yaml", "--max-wait", "1m"))["schedulers"]

    longest_waits = {tried["nodes"]: tried["waitSeconds"]["max"] for tried in result["tried"]}
    assert result["neededNodes"] == 4
    assert longest_waits[4] <= 60 < longest_waits[3]
