"""``podium why`` names what the generator broke, and has no complaint about what works."""

import asyncio

import pytest

from tests.diagnostics.generated.check import check_healthy_seed, check_stuck_seed
from tests.diagnostics.generated.faults import FAULTS
from tests.diagnostics.generated.scenario import ALL_KINDS

pytestmark = [pytest.mark.nightly, pytest.mark.slow]


@pytest.mark.parametrize("seed", range(len(FAULTS)))
def test_the_broken_field_is_named_until_it_is_repaired(seed: int) -> None:
    assert [verdict for verdict in asyncio.run(check_stuck_seed(seed)) if not verdict.is_right] == []


@pytest.mark.parametrize("seed", range(len(ALL_KINDS)))
def test_a_healthy_application_gets_no_complaint(seed: int) -> None:
    assert [verdict for verdict in asyncio.run(check_healthy_seed(seed)) if not verdict.is_right] == []
