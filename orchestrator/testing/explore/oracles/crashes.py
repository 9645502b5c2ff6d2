"""Finds the crashes that an operator's framework has caught and logged, so that the process did not exit."""

import re

CRASH = re.compile(
    r"(Observed a panic|http2?: panic serving|panicked at|\bNull(?:Pointer|Reference)Exception\b"
    r"|(?<!raise )\b(?:Key|Index|Attribute|Type|UnboundLocal)Error(?=: |\()|'NoneType' object )[^\n]{0,120}"
)
"""What Go, Rust, Java, C#, Python and JavaScript print for a missing value. Deliberate errors look different."""


def find_logged_crashes(output: str) -> dict[str, str]:
    """For each kind of crash, the text of its last occurrence."""
    return {match[1]: match[0] for match in CRASH.finditer(output)}
