"""A value of the wrong shape is tracked as a whole, so that validation can refuse it."""

from typing import Any

import pytest

from orchestrator.api.schema import load_schema
from orchestrator.apimachinery.managed_fields.apply import update_managed_fields


@pytest.mark.parametrize("spec", ["x", ["x"], 1])
def test_a_text_in_place_of_an_object_is_owned_as_a_whole(spec: Any) -> None:
    entry: dict[str, Any] = {"manager": "a", "operation": "Update", "apiVersion": "apps/v1", "fieldsType": "FieldsV1"}
    entry |= {"fieldsV1": {"f:spec": {"f:replicas": {}}}}
    live = {"metadata": {"managedFields": [entry]}, "spec": {"replicas": 1}}
    type = load_schema().type("apps", "v1", "Deployment")
    entries = update_managed_fields(live, {"metadata": {}, "spec": spec}, type, "b", version="apps/v1", now=1.0)
    assert entries[-1]["fieldsV1"] == {"f:spec": {}}
