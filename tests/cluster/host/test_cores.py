"""The usable and the free cores follow the affinity, the cgroup's limit and the work of other processes."""

import os

import pytest

from orchestrator.cluster.host import cores


@pytest.fixture
def machine(tmp_path, monkeypatch):
    """A process that may use four of eight cores."""
    monkeypatch.setattr(cores, "PROC", tmp_path)
    monkeypatch.setattr(cores, "CGROUP_ROOT", tmp_path / "cgroup")
    monkeypatch.setattr(os, "sched_getaffinity", lambda pid: {0, 1, 2, 3}, raising=False)
    (tmp_path / "self").mkdir()
    (tmp_path / "self/cgroup").write_text("0::/outer/inner\n")
    (tmp_path / "cgroup/outer/inner").mkdir(parents=True)
    (tmp_path / "cgroup/outer/inner/cpu.max").write_text("max 100000\n")
    return tmp_path


@pytest.mark.parametrize(("quota", "usable"), [("max", 4), ("250000", 2), ("50000", 1), ("900000", 4)])
def test_the_limit_of_an_ancestor_cgroup_counts(machine, quota, usable):
    (machine / "cgroup/outer/cpu.max").write_text(f"{quota} 100000\n")
    assert cores.count_usable_cores() == usable


def test_only_the_idle_time_of_allowed_cores_is_free(machine, monkeypatch):
    def write_ticks(idle_by_core, total):
        rows = [f"cpu{core} {total - idle} 0 0 {idle} 0 0 0 0 0 0" for core, idle in enumerate(idle_by_core)]
        (machine / "stat").write_text("\n".join(["cpu  1 2 3 4 5 6 7 8 9 0", *rows, "ctxt 5"]))

    write_ticks([0] * 8, 0)
    monkeypatch.setattr(cores.time, "sleep", lambda seconds: write_ticks([10, 5, 0, 0, 10, 10, 10, 10], 10))
    assert cores.measure_free_cores() == 1.5


def write_cgroup_files(machine, files):
    (machine / "self/cgroup").write_text("5:memory:/outer\n4:cpu,cpuacct:/outer/inner\n0::/outer/inner\n")
    for name, number in files.items():
        (machine / "cgroup" / name).parent.mkdir(parents=True, exist_ok=True)
        (machine / "cgroup" / name).write_text(f"{number}\n")


@pytest.mark.parametrize("folder", ["cpu", "cpu/outer/inner"])
@pytest.mark.parametrize(("quota", "usable"), [(-1, 4), (250_000, 2)])
def test_the_quota_of_cgroup_v1_counts(machine, folder, quota, usable):
    write_cgroup_files(machine, {f"{folder}/cpu.cfs_quota_us": quota, f"{folder}/cpu.cfs_period_us": 100_000})
    assert cores.count_usable_cores() == usable


@pytest.mark.parametrize("name", ["outer/memory.max", "outer/memory.high", "memory/outer/memory.limit_in_bytes"])
def test_a_core_is_free_only_with_memory_for_a_process(machine, monkeypatch, name):
    monkeypatch.setattr(os, "getloadavg", lambda: (0, 0, 0), raising=False)
    write_cgroup_files(machine, {name: cores.PROCESS_BYTES})
    assert cores.measure_free_cores() == 1
