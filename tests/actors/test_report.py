"""Statuses and statistics as responses of a web framework, and settings that are given as text."""

import pydantic
import pytest
from fastapi.encoders import jsonable_encoder

from actors import Actor, BlockingPool, JobState, JobStatus, Supervisor, System, child, one_for_all, permanent
from actors.jobs.job import Inspect, Job
from actors.mailbox import Overflow
from actors.message import type_name
from actors.statistics import Node


def test_the_status_of_a_job_is_a_response_and_a_response_model():
    status, adapter = JobStatus(JobState.DONE, 1), pydantic.TypeAdapter(JobStatus)
    expected = {"state": "done", "attempts": 1, "progress": None, "error": ""}
    assert jsonable_encoder(status) == adapter.dump_python(adapter.validate_python(status), mode="json") == expected
    assert adapter.validate_python(expected) == status
    assert adapter.json_schema(mode="serialization")["properties"].keys() == expected.keys()


async def test_nested_reports_are_converted():
    async with System() as system:
        await system.spawn(Actor, name="one")
        tree = system.tree()
    data = pydantic.TypeAdapter(Node).dump_python(tree, mode="json")
    assert data == jsonable_encoder(tree)
    assert data["children"][0]["statistics"]["handled"] == 0


def test_a_setting_that_is_given_by_its_name_takes_effect():
    assert child(Actor, restart="permanent").restart is permanent
    assert Supervisor("one_for_all").strategy is one_for_all


@pytest.mark.parametrize(
    "create", [lambda text: child(Actor, restart=text), Supervisor, Overflow, lambda text: BlockingPool(1, text)]
)
def test_an_unknown_setting_is_refused(create):
    with pytest.raises(ValueError, match="'always' is not a valid"):
        create("always")


async def test_the_handle_of_a_job_can_be_a_response():
    async with System("web") as system:
        assert jsonable_encoder([Job(system.ref("jobs"), "1", Inspect)]) == [
            {"id": "1", "kind": type_name(Inspect), "ref": "web/jobs"}
        ]
