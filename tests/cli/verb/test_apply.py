from orchestrator.api.files.manifests import Manifest
from orchestrator.cli.remote.connection import ApiError
from orchestrator.cli.verb.apply import describe_outcome, explain_error


def test_the_output_says_whether_the_object_was_created_configured_or_unchanged() -> None:
    assert describe_outcome(201, None, "1", dry=False) == "created"
    assert describe_outcome(200, "1", "1", dry=False) == "unchanged"
    assert describe_outcome(200, "1", "2", dry=False) == "configured"
    assert describe_outcome(200, "1", "1", dry=True) == "configured"


def test_a_conflict_names_the_option_that_overrides_it() -> None:
    error = ApiError({"code": 409, "reason": "Conflict", "message": 'Apply failed with 1 conflict: conflict with "x"'})
    assert explain_error(Manifest("f", {}), error).endswith("; --force-conflicts takes the fields over")
