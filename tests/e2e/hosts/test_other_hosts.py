import pytest

from tests.e2e.hosts.site import check_host
from tests.e2e.hosts.table import CASES, COMMON_CASES, HOSTS

pytestmark = [pytest.mark.nightly, pytest.mark.e2e]


@pytest.mark.parametrize(("name", "runtime"), [case for case in CASES if case not in COMMON_CASES])
def test_pods_work_and_the_host_keeps_its_network(name, runtime, tmp_path):
    check_host(HOSTS[name], runtime, tmp_path)
