"""Generates values and manifests that YAML and JSON libraries disagree about."""

import json
from random import Random

PLAIN_SCALARS = (
    *("0400", "0o644", "0x1F", "0b11", "08", "1_000", "+1", "1e3", "1.0", ".5", "1.5e-7", "1:30", "12e03"),
    *("yes", "No", "on", "y", "n", "true", "2001-01-01", "2001-01-01T00:00:00Z", "=", "1.2.3", "0.1"),
    *("1234567890123456789", "9007199254740993", "-9223372036854775808"),
)
"""Each is valid without quotes, where its type depends on the reader."""
FRAGMENTS = (
    *PLAIN_SCALARS,
    *(
        "",
        "~",
        "null",
        "<<",
        ".inf",
        "---",
        "...",
        "- ",
        ": ",
        " #",
        "|",
        ">",
        "&a",
        "*a",
        "!",
        "%",
        "{",
        "'",
        '"',
        "\\",
    ),
    *("\n", "\n", "\n\n", " \n", "\n ", " ", "\t", "\r", "\r\n", "\x1b", "\x7f", "\x85", "\xa0"),
    *("\u2028", "\u2029", "\ufeff", "é", "😀", "word " * 30),
)


def generate_string(random: Random) -> str:
    return "".join(random.choices(FRAGMENTS, k=random.choice((1, 1, 2, 3, 6))))


def generate_value(random: Random, depth: int = 2):
    match random.randrange(6 if depth else 4):
        case 0:
            return random.choice((True, False, 0, 2**53 + 1, 2**63 - 1, -(2**63), 0.1, 1.5e-7, 1.5e300))
        case 4:
            return [generate_value(random, depth - 1) for _ in range(random.randrange(4))]
        case 5:
            return {generate_string(random): generate_value(random, depth - 1) for _ in range(random.randrange(4))}
    return generate_string(random)


def generate_widget(random: Random, name: str) -> dict:
    spec = {f"v{index}": generate_value(random) for index in range(25)}
    return {"apiVersion": "example.com/v1", "kind": "Widget", "metadata": {"name": name}, "spec": spec}


def generate_files(seed: int) -> dict[str, str]:
    """The texts of files by their names, in each form that kubectl reads. Together they have seven Widgets."""
    random = Random(seed)
    first, second, third, fourth = (generate_widget(random, f"json-{seed}-{index}") for index in range(4))
    third["metadata"] |= {"resourceVersion": "7", "uid": "0b0e7a52-5d4c-4c0e-9f6c-3f1f6a3d9a11"}
    header = "apiVersion: example.com/v1, kind: Widget"
    scalars = ", ".join(random.sample(PLAIN_SCALARS, len(PLAIN_SCALARS)))
    return {
        "unended.yaml": "apiVersion: example.com/v1\nkind: Widget\n"
        f"metadata: {{name: end-{seed}}}\nspec:\n  a: |\n    b",
        "several.json": f"{json.dumps(first)}\n{json.dumps(second, indent=2)}",
        "export.json": json.dumps({"apiVersion": "example.com/v1", "kind": "WidgetList", "items": [third, fourth]}),
        "list.yaml": "apiVersion: v1\r\nkind: List\r\nitems:\r\n"
        f"- {{{header}, metadata: {{name: plain-{seed}}}, spec: &spec {{values: [{scalars}]}}}}\r\n"
        f"- {{{header}, metadata: {{name: merged-{seed}}}, spec: {{<<: *spec, on: 0644}}}}\r\n",
    }
