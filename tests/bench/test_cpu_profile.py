from orchestrator.bench.cpu_profile import CpuProfiler, find_stack_component

VERB = "orchestrator/apiserver/writes/status.py:update_status"
WRITER = "orchestrator/apiserver/writes/queue.py:_prepare"
WORKER = "actors/_core/worker.py:Workers._work"


def test_a_pure_function_is_charged_to_its_caller() -> None:
    assert (
        find_stack_component(
            ("orchestrator/apimachinery/managed_fields/layouts.py:Mapped.compare", VERB, WRITER, WORKER)
        )
        == "apiserver: status"
    )


def test_shared_server_code_is_charged_to_the_verb_that_called_it() -> None:
    assert (
        find_stack_component(("orchestrator/apiserver/managed_fields.py:own_by_update", VERB, WRITER))
        == "apiserver: status"
    )


def test_shared_server_code_without_a_verb_has_its_own_entry() -> None:
    assert find_stack_component((WRITER, WORKER)) == "apiserver: chain and commit"


def test_each_controller_has_its_own_entry() -> None:
    assert (
        find_stack_component(("orchestrator/controllers/workloads/replicaset.py:plan", WORKER))
        == "controller: replicaset"
    )


def test_other_stacks_belong_to_the_actor_library_or_the_loop() -> None:
    assert find_stack_component((WORKER, "runners.py:Runner.run")) == "actors"
    assert find_stack_component(("runners.py:Runner.run",)) == "loop"


def test_the_measured_time_is_divided_in_proportion_to_the_samples() -> None:
    profiler = CpuProfiler()
    profiler.stacks.update({(VERB,): 3, (WORKER,): 1})
    profiler.seconds, profiler.gc_seconds = 0.5, 0.1
    rows = dict(line.rsplit(maxsplit=1) for line in profiler.format_table(1000).splitlines())
    assert rows["  apiserver: status"] == "300.0"
    assert rows["  actors"] == "100.0"
    assert rows["  garbage collector"] == "100.0"
