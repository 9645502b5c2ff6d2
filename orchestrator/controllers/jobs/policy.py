"""A Job's pod failure policy and success policy. Pure."""

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.view import View
from orchestrator.controllers.framework.sorted_sets import RangeSet
from orchestrator.controllers.jobs import indexes as job_indexes

COUNT, IGNORE, FAIL_JOB, FAIL_INDEX = "Count", "Ignore", "FailJob", "FailIndex"


class FailureVerdict(msgspec.Struct, frozen=True):
    action: str = COUNT
    message: str = ""


COUNT_VERDICT = FailureVerdict()


def match_failure_policy(rules: list[Object], view: View) -> FailureVerdict:
    """The action of the first rule that matches the failed pod; without one the failure counts."""
    for number, rule in enumerate(rules):
        match_text = _describe_rule_match(rule, view)
        if match_text:
            return FailureVerdict(rule["action"], f"{match_text} matching {rule['action']} rule at index {number}")
    return COUNT_VERDICT


def _describe_rule_match(rule: Object, view: View) -> str:
    """What matches the rule, as text for the message; "" if nothing does."""
    codes = rule.get("onExitCodes")
    if codes:
        return _describe_exit_code_match(codes, view)
    for pattern in rule.get("onPodConditions") or ():
        for condition in view.status.get("conditions") or ():
            if condition.get("type") == pattern["type"] and condition.get("status") == pattern.get("status", "True"):
                return f"Pod {view.key} has condition {pattern['type']}"
    return ""


def _describe_exit_code_match(requirement: Object, view: View) -> str:
    status = view.status
    for container in [*(status.get("containerStatuses") or ()), *(status.get("initContainerStatuses") or ())]:
        terminated = (container.get("state") or {}).get("terminated")
        name = requirement.get("containerName")
        if not terminated or not terminated.get("exitCode") or (name and name != container["name"]):
            continue
        if (terminated["exitCode"] in requirement["values"]) == (requirement["operator"] == "In"):
            return f"Container {container['name']} for pod {view.key} failed with exit code {terminated['exitCode']}"
    return ""


def match_success_policy(rules: list[Object], completed: RangeSet) -> str:
    """The message for the first success policy rule that the succeeded indexes satisfy; "" if they satisfy none."""
    for number, rule in enumerate(rules):
        rule_indexes = job_indexes.parse_indexes(rule.get("succeededIndexes"))
        count = len(completed & rule_indexes if rule_indexes else completed)
        required_count = rule.get("succeededCount")
        if count and (count == len(rule_indexes) if required_count is None else count >= required_count):
            return f"Matched rules at index {number}"
    return ""
