"""Random changes of an input that keep most of its structure."""

import re

from tests.fuzz.seeds import WORDS

_split_tokens = re.compile(rb'"[^"]*"|\w+|.', re.DOTALL).findall
_BRACKETED = re.compile(rb"\{[^{}]*\}|\[[^][]*\]")


def mutate_input(data, seeds, source):
    """Replace, repeat, drop or insert a token, or replace a bracketed part. ``source`` is a ``random.Random``."""
    tokens = _split_tokens(data) or [b""]
    start = source.randrange(len(tokens))
    word = source.choice(WORDS if source.random() < 0.5 else _split_tokens(source.choice(seeds)))
    match source.randrange(5):
        case 0 if parts := list(_BRACKETED.finditer(data)):
            part = source.choice(parts)
            return data[: part.start()] + source.choice([word, source.choice(parts)[0]]) + data[part.end() :]
        case 1:
            tokens[start:start] = tokens[start : start + source.randint(1, 8)] * source.choice((1, 1, 30, 1000))
        case 2:
            del tokens[start : start + source.randint(1, 4)]
        case 3:
            tokens.insert(start, word)
        case _:
            tokens[start] = word
    return b"".join(tokens)
