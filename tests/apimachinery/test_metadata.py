from typing import Any

import msgspec
import pytest

from orchestrator.apimachinery.encoded import decode_part, encode_part
from orchestrator.apimachinery.metadata import decode_metadata_shallow

MANAGED = [{"manager": "m", "operation": "Update", "fieldsV1": {"f:spec": {}}}]


def test_managed_fields_stay_encoded_and_unchanged() -> None:
    metadata: dict[str, Any] = {"uid": "u", "name": "web", "labels": {"a": "b"}, "managedFields": MANAGED}
    light = decode_metadata_shallow(encode_part(metadata))
    assert isinstance(light["managedFields"], msgspec.Raw)
    assert decode_part(encode_part(light)) == metadata


@pytest.mark.parametrize("metadata", [{}, {"name": "web", "generation": 3}, {"name": "web", "newer": [1]}])
def test_decoding_and_encoding_metadata_changes_nothing(metadata: dict[str, Any]) -> None:
    assert decode_metadata_shallow(encode_part(metadata)) == metadata


def test_the_resource_version_is_set_if_the_revision_is_known() -> None:
    assert decode_metadata_shallow(encode_part({"name": "web"}), 7) == {"name": "web", "resourceVersion": "7"}
