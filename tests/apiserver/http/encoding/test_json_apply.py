"""An apply body in JSON gives the same result as in the YAML parser, which reads JSON as a subset."""

from random import Random

from orchestrator.apimachinery.errors import StatusError
from orchestrator.apiserver.http.encoding import bodies
from orchestrator.client.protocol import PatchType

NUMBERS = ["0", "-0", "203", "1.0", "1.5", "1e3", "-0.0", "1e400", "010", str(2**63), str(2**64), str(-(2**63) - 1)]
CHARACTERS = ["a", " ", ":", "#", "<<", "'", "é", "ˋ", "😀", "\x7f", "\x85", "\x9f", "\u2028", "\ufeff", "\uffff"]
ESCAPES = ["\\n", "\\/", "\\\\", '\\"', "\\b", "\\u0000", "\\u003a", "\\u0085", "\\ud83d\\ude00", "\\ud800", "\\x41"]


def draw_string(random):
    return '"' + "".join(random.choice(random.choice(["abc"] * 6 + [CHARACTERS, ESCAPES])) for _ in range(2)) + '"'


def draw_object(random, depth):
    colon, comma = random.choice([(":", ","), (": ", ", "), (" :\t", ",\r\n\t")])
    fields = [draw_string(random) + colon + draw_value(random, depth) for _ in range(random.randrange(4))]
    return "{" + comma.join(fields) + "}"


def draw_value(random, depth):
    match random.randrange(6 if depth else 4):
        case 0:
            return random.choice(NUMBERS)
        case 1:
            return random.choice(["true", "false", "null", "7", "yes"])
        case 4:
            return f"[{draw_value(random, depth - 1)},{draw_value(random, depth - 1)}]"
        case 5:
            return draw_object(random, depth - 1)
    return draw_string(random)


def convert(body):
    try:
        return bodies.patch_to_msgpack(body, PatchType.APPLY)
    except StatusError as error:
        return error.status


def test_generated_bodies_give_the_result_of_the_yaml_parser(monkeypatch):
    random = Random(1)
    texts = [draw_object(random, 2).encode() for _ in range(1500)]
    assert sum(bodies._parse_yaml_as_json(text) is not None for text in texts) > 600
    results = list(map(convert, texts))
    monkeypatch.setattr(bodies, "_parse_yaml_as_json", lambda body: None)
    for text, result in zip(texts, results, strict=True):
        assert result == convert(text), text
