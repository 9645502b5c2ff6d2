"""The sequences that seeds draw."""

import inspect
import itertools

import pytest

from tests.laptop import events
from tests.laptop.plan import ENGINES, EVENTS, STEPS, choose_engine, draw_plan


@pytest.mark.parametrize("first", [*range(9), 202701040000000])
def test_nine_consecutive_seeds_have_every_event_on_every_engine(first):
    pairs = {(choose_engine(seed), step.event) for seed in range(first, first + 9) for step in draw_plan(seed)}
    assert pairs == set(itertools.product(ENGINES, EVENTS))


def test_the_seeds_of_the_release_check_have_every_engine_and_every_event():
    assert tuple(map(choose_engine, range(3))) == ENGINES
    assert {step.event for seed in range(3) for step in draw_plan(seed)} == set(EVENTS)


def test_a_seed_always_draws_the_same_steps_and_an_upgrade_only_as_the_first():
    for seed in range(100):
        plan = draw_plan(seed)
        assert (len(plan), plan) == (STEPS, draw_plan(seed))
        assert "upgrade" not in [step.event for step in plan[1:]]


def test_every_variant_is_drawn_and_fits_the_function_of_its_event():
    steps = {step for seed in range(100) for step in draw_plan(seed)}
    assert steps == {(event, variant) for event, variants in EVENTS.items() for variant in variants}
    for event, variant in steps:
        assert ("variant" in inspect.signature(getattr(events, event)).parameters) == bool(variant)
