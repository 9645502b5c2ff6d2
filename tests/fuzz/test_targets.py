"""No input makes a parser raise anything but its own error."""

import random

import pytest

from tests.fuzz.mutation import mutate_input
from tests.fuzz.targets import TARGETS

MUTATIONS = 400


@pytest.mark.slow
@pytest.mark.parametrize("name", TARGETS)
def test_a_parser_accepts_or_refuses_mutations_of_valid_input(name):
    target, source = TARGETS[name], random.Random(34)
    for _ in range(MUTATIONS):
        data = source.choice(target.seeds)
        for _ in range(source.randint(1, 2)):
            data = mutate_input(data, target.seeds, source)[:20_000]
        target.run(data)
