"""An update in which some parts fail."""

from unittest.mock import Mock

import pytest

from orchestrator.network.partial_update import PartialUpdater, UpdateTarget
from orchestrator.network.proxy.errors import RulesError


class Table:
    """Refuses negative numbers, and two equal numbers."""

    def __init__(self):
        self.contents = []
        self.checks = 0
        self.is_broken = False
        self.boundary = Mock(suspended={})
        self.updater = PartialUpdater(UpdateTarget(self.apply, self.check, lambda key: key), self.boundary)

    async def check(self, parts):
        self.checks += 1
        if self.is_broken or any(part < 0 for part in parts.values()) or len(set(parts.values())) < len(parts):
            raise RulesError("refused")

    async def apply(self, parts, keys):
        await self.check(parts)
        self.contents.append(parts)

    @property
    def blamed(self):
        return [call.args[0] for call in self.boundary.report_failure.call_args_list]


async def test_failing_parts_are_found_in_few_trials_and_the_rest_is_applied_in_one_step():
    table, good = Table(), {str(number): number for number in range(1000)}
    await table.updater.update(good | {"17": -1, "800": -2})
    assert table.blamed == ["17", "800"]
    assert table.contents == [{key: part for key, part in good.items() if key not in table.blamed}]
    assert table.checks < 50


async def test_an_object_keeps_its_last_part_and_is_not_tried_again_until_it_changes_or_its_retry_is_due():
    table = Table()
    await table.updater.update({"a": 1, "b": 2})
    await table.updater.update({"a": -1, "b": 3})
    await table.updater.update({"a": -1, "b": 4})
    assert (table.contents[-1], table.blamed) == ({"a": 1, "b": 4}, ["a"])
    table.updater.allow_retry("a")
    await table.updater.update({"a": -1, "b": 4})
    assert (table.contents[-1], table.blamed) == ({"a": 1, "b": 4}, ["a", "a"])
    await table.updater.update({"a": 5, "b": 4})
    assert table.contents[-1] == {"a": 5, "b": 4}


async def test_of_two_parts_that_fail_together_the_later_part_is_at_fault():
    table = Table()
    await table.updater.update({"a": 1, "b": 2, "c": 1})
    assert (table.contents, table.blamed) == ([{"a": 1, "b": 2}], ["c"])


async def test_a_failure_that_belongs_to_no_object_is_raised():
    table = Table()
    table.is_broken = True
    with pytest.raises(RulesError, match="refused"):
        await table.updater.update({"a": 1, "b": 2})
    assert table.blamed == []
