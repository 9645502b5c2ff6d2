"""Variants of a JSON document, with a null, missing, extra, mistyped or special value in each field."""

import json

ANY_TYPE = ("null", "true", "0", '"x"', "[]", "{}")
BY_TYPE = {
    bool: ("false", '"true"', "1"),
    str: ('""', '["x"]', '"<\\u00e9\\ud83d\\ude00 \\"\\\\>"', '"a\\ud800b"', '"a\udcffb"'),
    int: ("-1", "1.5", "403.0", "1e2", '"403"', "2147483648", "9223372036854775808", "1e999", "NaN"),
    list: ("[null]", '[""]', "[1]", "[[]]", "[{}]", '""', "false"),
    dict: ('{"extra":null}', '{"extra":[1e999]}', '""'),
}
"""JSON texts. A lone surrogate stands for a byte that is not UTF-8."""


class Text(str):
    """JSON text inside a document. It counts as a number."""

    __slots__ = ()


def encode(value):
    if isinstance(value, Text):
        return str(value)
    if isinstance(value, dict):
        return _join_members((key, encode(item)) for key, item in value.items())
    return f"[{','.join(map(encode, value))}]" if isinstance(value, list) else json.dumps(value)


def _join_members(members):
    return "{" + ",".join(f"{json.dumps(key)}:{text}" for key, text in members) + "}"


def iter_variants(document, special=None, only=""):
    """Yield the name and text of each variant whose path begins with ``only``.

    ``special`` has further values for some paths, such as ``.status.code``.
    """
    yield "unchanged", encode(document)
    for name, text in dict(_vary_value(document, "", special or {})).items():
        if name.startswith(only):
            yield name.encode(errors="backslashreplace").decode(), text


def _vary_value(value, path, special):
    texts = (*ANY_TYPE, *BY_TYPE[int if isinstance(value, Text) else type(value)], *map(encode, special.get(path, ())))
    yield from ((f"{path} = {text}", text) for text in texts if text != encode(value))
    if isinstance(value, list) and value:
        rest = "".join(f",{encode(item)}" for item in value[1:])
        yield from ((name, f"[{text}{rest}]") for name, text in _vary_value(value[0], f"{path}[0]", special))
    elif isinstance(value, dict):
        members = [(key, encode(item)) for key, item in value.items()]
        yield f"{path} has an extra field", _join_members([*members, ("unknown", '{"a":[1,null]}')])
        for index, (key, text) in enumerate(members):
            place = f"{path}.{key}"
            replacements = {
                f"{place} is missing": [],
                f"{place} in capitals": [(key.upper(), text)],
                f"{place} again as null": [(key, text), (key, "null")],
                f"{place} again as {{}}": [(key, text), (key, "{}")],
                f"{place} first as 0": [(key, "0"), (key, text)],
            }
            replacements |= {name: [(key, varied)] for name, varied in _vary_value(value[key], place, special)}
            for name, replacement in replacements.items():
                yield name, _join_members([*members[:index], *replacement, *members[index + 1 :]])
