"""Each check of the sequences fails on a real cluster that has its fault."""

import os
from functools import partial

import pytest

from tests.laptop import checks, events
from tests.laptop.machine import start_laptop
from tests.support.polling import block_until

pytestmark = [
    pytest.mark.e2e,
    pytest.mark.nightly,
    pytest.mark.skipif(os.geteuid() != 0, reason="only root can become another user"),
]


def expect_failure(laptop, check, text):
    def fails():
        try:
            check(laptop)
        except AssertionError as error:
            return text in str(error)

    block_until(fails, timeout_seconds=90, interval_seconds=3, description=f"a failure with {text!r}")


def test_each_check_passes_at_first_and_notices_its_fault():
    with start_laptop("docker") as laptop:
        laptop.run(events.UP)
        checks.deploy_workloads(laptop)
        events.change_address(laptop)
        checks.check_cluster(laptop, 0)

        checks.run_in_pod(laptop, "deployment/web", "busybox rm /www/data/log")
        expect_failure(laptop, partial(checks.check_claim_has_data, lines=1), "found []")

        laptop.replace_name_server()
        expect_failure(laptop, checks.check_name_server_is_current, "nslookup")

        laptop.run("podium delete networkpolicy deny")
        expect_failure(laptop, checks.check_forbidden_traffic_is_blocked, "'web', 'neighbour', 'isolated'")
        expect_failure(laptop, checks.check_old_addresses_are_blocked, "reaches one of")

        checks.run_in_pod(laptop, "deployment/web", "busybox rm /www/index.html")
        expect_failure(laptop, checks.check_services_answer, "['nothing', 'neighbour']")
        expect_failure(laptop, checks.check_pods_are_ready, "['client', 'isolated']")
        expect_failure(laptop, checks.check_why_finds_no_problem, "readiness")

        laptop.run("podium down --keep-containers")
        expect_failure(laptop, checks.check_doctor_finds_no_problem, "it is not running")
