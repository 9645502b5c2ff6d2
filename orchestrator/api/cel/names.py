"""The names of fields in expressions, which allow fewer characters than JSON."""

import re

RESERVED = frozenset(
    {"as", "break", "const", "continue", "else", "for", "function", "if", "import", "let", "loop", "package"}
    | {"namespace", "return", "var", "void", "while", "true", "false", "null", "in"}
)
"""Words that cannot be the names of variables."""
_NAME = re.compile(r"[A-Za-z_][A-Za-z0-9_]*")
_ESCAPABLE = re.compile(r"[A-Za-z_.\-/][A-Za-z0-9_.\-/]*")
_ESCAPE_SEQUENCES = {"__": "__underscores__", ".": "__dot__", "-": "__dash__", "/": "__slash__"}
_SPECIAL_CHARACTERS = re.compile(r"__|[.\-/]")
_ESCAPED = re.compile(r"__([^_]+)__")


def is_identifier(text: str) -> bool:
    """Whether the text can be the name of a variable."""
    return _NAME.fullmatch(text) is not None and text not in RESERVED


def escape_field_name(name: str) -> str:
    """The name of a field in expressions: ``foo-bar`` becomes ``foo__dash__bar``. "" if there is none."""
    if name in RESERVED:
        return f"__{name}__"
    if _ESCAPABLE.fullmatch(name) is None:
        return ""
    return _SPECIAL_CHARACTERS.sub(lambda match: _ESCAPE_SEQUENCES[match[0]], name)


def unescape_field_name(name: str) -> str:
    """The reverse of ``escape_field_name``."""
    if "__" not in name:
        return name
    characters = {sequence.strip("_"): character for character, sequence in _ESCAPE_SEQUENCES.items()}
    return _ESCAPED.sub(lambda match: characters.get(match[1], match[1] if match[1] in RESERVED else match[0]), name)
