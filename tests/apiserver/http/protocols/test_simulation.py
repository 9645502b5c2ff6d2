import pytest

from tests.apiserver.http.protocols.harness import PROTOCOLS
from tests.apiserver.http.protocols.simulation import simulate

pytestmark = [pytest.mark.real_loop, pytest.mark.slow]


@pytest.mark.parametrize("protocol", PROTOCOLS)
@pytest.mark.parametrize("seed", range(1, 11))
async def test_heavy_clients_get_the_expected_results_and_leave_nothing_behind(seed, protocol):
    assert (await simulate(seed, protocol)).total() >= 5
