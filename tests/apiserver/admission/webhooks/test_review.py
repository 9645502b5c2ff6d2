"""Valid and invalid responses of a webhook, and the messages of its denials."""

from typing import Any

import orjson
import pytest

from orchestrator.apiserver.admission.webhooks.denials import CallFailed, webhook_denied_error
from orchestrator.apiserver.admission.webhooks.review import parse_review_response

PATCH = "W3sib3AiOiAicmVtb3ZlIiwgInBhdGgiOiAiL2EifV0="  # [{"op": "remove", "path": "/a"}]


def encode_review(version: str = "v1", **response: Any) -> bytes:
    admission_response = {"uid": "1", "allowed": True, **response}
    return orjson.dumps(
        {"apiVersion": f"admission.k8s.io/{version}", "kind": "AdmissionReview", "response": admission_response}
    )


@pytest.mark.parametrize(
    ("body", "mutating", "fault"),
    [
        (b"no", True, "couldn't get version/kind; json parse error"),
        (b"{}", True, "webhook response was absent"),
        (encode_review(uid="2"), True, 'expected response.uid="1", got "2"'),
        (
            encode_review("v1beta1"),
            True,
            "expected admission.k8s.io/v1, Kind=AdmissionReview, got admission.k8s.io/v1beta1, Kind=AdmissionReview",
        ),
        (encode_review(patch=PATCH), True, "webhook returned response.patch but not response.patchType"),
        (encode_review(patchType="JSONPatch"), True, "webhook returned response.patchType but not response.patch"),
        (encode_review(patch=PATCH, patchType=""), True, 'webhook returned invalid response.patchType of ""'),
        (encode_review(patch="e30=", patchType="JSONPatch"), True, "undecodable patch"),  # {}
        (encode_review(patch=PATCH, patchType="Merge"), True, 'unsupported patch type "Merge"'),
        (encode_review(patch=PATCH, patchType="JSONPatch"), False, "validating webhook may not return response.patch"),
    ],
)
def test_an_invalid_answer_is_a_failed_call(body: bytes, mutating: bool, fault: str) -> None:
    with pytest.raises(CallFailed) as failure:
        parse_review_response(body, "v1", "1", mutating=mutating)
    assert fault in failure.value.reason


def test_a_patch_is_decoded() -> None:
    response = parse_review_response(encode_review(patch=PATCH, patchType="JSONPatch"), "v1", "1", mutating=True)
    assert (response.allowed, response.patch) == (True, [{"op": "remove", "path": "/a"}])


def test_a_denial_holds_even_if_its_patch_is_unusable() -> None:
    body = encode_review(allowed=False, patch="bm8=", patchType="JSONPatch")
    assert not parse_review_response(body, "v1", "1", mutating=True).allowed


def test_the_first_version_of_the_protocol_asks_for_less() -> None:
    body = orjson.dumps({"response": {"allowed": True, "patch": PATCH}})
    assert parse_review_response(body, "v1beta1", "1", mutating=True).patch


@pytest.mark.parametrize(
    ("status", "code", "message"),
    [
        (None, 400, "without explanation"),
        ({"reason": "Forbidden", "code": 403}, 403, ": Forbidden"),
        ({"message": "no", "reason": "Forbidden", "code": 200}, 400, ": no"),
    ],
)
def test_a_denial_has_the_webhooks_status(status: dict[str, Any] | None, code: int, message: str) -> None:
    error = webhook_denied_error("a.b.c", status)
    gap = "" if message.startswith(":") else " "
    assert (error.code, error.message) == (code, f'admission webhook "a.b.c" denied the request{gap}{message}')
