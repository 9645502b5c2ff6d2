"""In each version but the default, Podium answers all cases as a real kube-apiserver that serves the version did."""

import pytest

from tests.oracle.expectations import find_unlisted_differences
from tests.oracle.groups import GROUPS
from tests.oracle.versions import OTHER_VERSIONS

pytestmark = [pytest.mark.nightly, pytest.mark.slow, pytest.mark.real_loop]


@pytest.mark.parametrize("version", OTHER_VERSIONS)
def test_podium_answers_as_an_earlier_kubernetes(version, tmp_path):
    assert find_unlisted_differences(version, list(GROUPS), tmp_path) == {}
