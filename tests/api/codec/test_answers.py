"""The decoder of answers. ``tests/oracle/answers`` compares its effects with kube-apiserver."""

import msgspec
import pytest

from orchestrator.api.codec.answers import Answer, AnswerError, CaseInsensitive, Int32, decode_object


class Status(msgspec.Struct):
    denied: bool = False
    reason: str = ""
    code: Int32 = 0
    groups: list[str] = []
    patch: bytes = b""


class Review(msgspec.Struct):
    status: Status | None = None


class Claims(CaseInsensitive, frozen=True):
    iss: str = ""


@pytest.mark.parametrize(
    ("content", "status"),
    [
        (b'{"status": {"denied": true, "reason": null, "groups": [null]}}', Status(denied=True, groups=[""])),
        (b'{"status": {"denied": true, "denied": null}, "status": {"code": 1}}', Status(denied=True, code=1)),
        (b'{"status": {"Denied": true, "other": 1e999}}', Status()),
        (rb'{"status": {"reason": "\ud800 \ud83d\ude00 \\ud800"}}', Status(reason="\ufffd \U0001f600 \\ud800")),
        (b'{"status": {"reason": "\xe9"}}', Status(reason="\ufffd")),
        (b'{"status": {"patch": "YQ==\\n"}}', Status(patch=b"a")),
        (b'\xef\xbb\xbf{"status": {"denied": true}}', Status(denied=True)),
        (b"status: {denied: true}", Status(denied=True)),
    ],
)
def test_an_answer_is_read_as_go_reads_it(content, status):
    assert decode_object(content, Review, "a/v1", "Review").status == status


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (b"", "is empty"),
        (b'{"status": {"denied": "secret"}}', r"^expected bool at \$.status.denied, found string$"),
        (b'{"status": {"code": 1.0}}', "expected integer"),
        (b'{"status": {"code": 2147483648}}', "out of range"),
        (b'{"other": NaN}', "NaN is no JSON value"),
        (b'{"apiVersion": "a/v2"}', "expected a/v1, Kind=Review, got a/v2"),
        (b'{"other": ' + b"[" * 1_000_000, "invalid JSON"),
    ],
    ids=range(7),
)
def test_an_answer_that_go_refuses_is_refused(content, message):
    with pytest.raises(AnswerError, match=message):
        decode_object(content, Review, "a/v1", "Review")


def test_the_standard_decoder_ignores_the_case_of_names():
    assert Answer('{"ISS": "a", "iß": "b"}'.encode()).decode(Claims) == Claims("a")
