"""The copy of a log gets each line once."""

import random

import pytest

from orchestrator.kubelet.logs.copying import TAIL_SIZES, fetch_missing_lines


def make_line(time, text="text", tag="F"):
    return f"{time} stdout {tag} {text}\n".encode()


async def fetch_from(log, copied, *, has_ended=False, sizes=None):
    async def fetch_tail(count):
        if sizes is not None:
            sizes.append(count)
        return log[-count:] if count else list(log)

    return await fetch_missing_lines(fetch_tail, copied, has_ended=has_ended)


@pytest.mark.parametrize("seed", range(10))
async def test_equal_lines_and_parts_of_long_lines_are_copied_once(seed):
    source, log, copy, time = random.Random(seed), [], [], 0
    for _ in range(40):
        for _ in range(source.choice([0, 1, 2, 5, 200])):
            time += source.random() < 0.3
            log.append(make_line(time, source.choice("ab"), source.choice("FFP")))
        missing = await fetch_from(log, copy)
        assert not missing.has_gap
        copy += missing.lines
    log.append(make_line(time + 1))
    assert copy + (await fetch_from(log, copy)).lines == log


async def test_a_silent_log_costs_one_small_request():
    log, sizes = [make_line(time) for time in range(500)], []
    assert await fetch_from(log, log, sizes=sizes) == ([], False)
    assert sizes == [TAIL_SIZES[0]]


async def test_the_end_of_the_container_finishes_its_last_line_once():
    log = [make_line(1), make_line(2, tag="P")]
    assert (await fetch_from(log, log[:1])).lines == []
    assert (await fetch_from(log, log[:1], has_ended=True)).lines == [make_line(2)]
    assert (await fetch_from(log, [log[0], make_line(2)], has_ended=True)).lines == []


async def test_lines_that_the_engine_has_deleted_are_a_gap():
    assert await fetch_from([make_line(5)], [make_line(1)]) == ([make_line(5)], True)
