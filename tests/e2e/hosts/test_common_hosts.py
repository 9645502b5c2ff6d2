import pytest

from tests.e2e.hosts.site import check_host
from tests.e2e.hosts.table import COMMON_CASES, HOSTS

pytestmark = pytest.mark.e2e


@pytest.mark.nightly_except("all-servers-after-up")
@pytest.mark.parametrize(("name", "runtime"), COMMON_CASES)
def test_pods_work_and_the_host_keeps_its_network(name, runtime, tmp_path):
    check_host(HOSTS[name], runtime, tmp_path)
