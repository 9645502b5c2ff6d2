import pytest

from orchestrator.kubelet.runtime.docker.limits import OpenFileLimit, raise_open_files, restrict_to_rootless


@pytest.mark.parametrize(
    ("soft", "hard", "raised"), [(1024, 524288, [524288]), (1024, 2**30, [2**20]), (4096, 4096, []), (2**21, 2**30, [])]
)
def test_the_soft_limit_of_open_files_rises_to_the_hard_limit(soft, hard, raised):
    ulimits = raise_open_files(f"Max processes  9  9  processes\nMax open files   {soft}   {hard}   files\n")
    assert ulimits == [{"Name": "nofile", "Soft": limit, "Hard": hard} for limit in raised]


async def test_the_default_ulimits_of_the_administrator_stay():
    sandbox = {"HostConfig": {"Ulimits": [{"Name": "nofile", "Soft": 100, "Hard": 200}]}}
    assert await OpenFileLimit().build_ulimits(None, sandbox) == []


def test_a_rootless_engine_gets_only_the_limits_that_it_can_set():
    host = restrict_to_rootless({"CpuShares": 2, "Memory": 9, "OomScoreAdj": -997}, ["cpu"])
    assert host.pop("OomScoreAdj") >= 0
    assert host == {"Memory": 9}
