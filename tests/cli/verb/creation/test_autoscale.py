from argparse import Namespace

import pytest

from orchestrator.cli.errors import CommandError
from orchestrator.cli.verb.creation.autoscale import build_cpu_target


def test_a_load_is_a_share_of_the_requests_or_an_amount() -> None:
    assert build_cpu_target(Namespace(cpu="", cpu_percent=80)) == {"type": "Utilization", "averageUtilization": 80}
    assert build_cpu_target(Namespace(cpu="50%", cpu_percent=80)) == {"type": "Utilization", "averageUtilization": 50}
    assert build_cpu_target(Namespace(cpu="500m", cpu_percent=80)) == {"type": "AverageValue", "averageValue": "500m"}
    with pytest.raises(CommandError, match="expected a load such as 50% or 500m, found 'x%'"):
        build_cpu_target(Namespace(cpu="x%", cpu_percent=80))
