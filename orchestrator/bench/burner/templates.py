"""The Go templates of job files and objects, with kube-burner's rule that a missing key is an error."""

import math
import os
import random
import string
import time
import uuid
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, NoReturn

import yaml

from orchestrator.api.files.syntax import FileSyntaxError, decode_text
from orchestrator.apimachinery.gotemplate import Template, TemplateError
from orchestrator.apimachinery.gotemplate.functions import Functions
from orchestrator.apimachinery.gotemplate.values import index_value
from orchestrator.bench.failure import BenchmarkError

MAX_STEPS = 10_000_000
"""The limit of one rendering. It only stops a template that would run for minutes."""


class StrictValues(dict[str, Any]):
    """A map of template data in which a missing field is an error, as with Go's option ``missingkey=error``."""

    def get(self, key: str, default: Any = None) -> Any:
        if key not in self:
            raise TemplateError(f'map has no entry for key "{key}"')
        return self[key]


class CurrentTime(StrictValues):
    """The result of ``now``, with the Unix times of Go's ``Time``. It cannot be printed as a whole."""

    def __init__(self) -> None:
        nanoseconds = time.time_ns()
        divisors = {"Unix": 10**9, "UnixMilli": 10**6, "UnixMicro": 10**3, "UnixNano": 1}
        super().__init__({name: nanoseconds // divisor for name, divisor in divisors.items()})

    def __iter__(self) -> NoReturn:
        raise TemplateError(f"Podium supports now only with a field: {', '.join(self.keys())}")


def convert_maps(value: Any, map_type: type[dict[str, Any]]) -> Any:
    """A copy of ``value`` in which every map has the type ``map_type``."""
    if isinstance(value, dict):
        return map_type({key: convert_maps(item, map_type) for key, item in value.items()})
    return [convert_maps(item, map_type) for item in value] if isinstance(value, list) else value


def _make_random_text_function(alphabet: str) -> Callable[[int], str]:
    return lambda length: "".join(random.choices(alphabet, k=length))


def read_text_file(path: Path) -> str:
    """Raises ``BenchmarkError``."""
    try:
        return decode_text(path.read_bytes())
    except OSError as error:
        raise BenchmarkError(f"cannot read {path}: {error.strerror}") from error
    except FileSyntaxError as error:
        raise BenchmarkError(f"{path}: {error}") from error


FUNCTIONS: Functions = {
    "Binomial": math.comb,
    "GetIPAddress": lambda addresses, iteration, count: " ".join(addresses.split(" ")[iteration * count :][:count]),
    "GetSubnet16": lambda index: f"{(index >> 8) + 1 & 255}.{index & 255}.0.0/16",
    "GetSubnet24In16": lambda index, offset: f"{(index >> 8) + 1 & 255}.{index & 255}.{offset & 255}.0/24",
    "GetSubnet24": lambda index: f"{(index >> 16) + 1 & 255}.{index >> 8 & 255}.{index & 255}.0/24",
    "ReadFile": lambda path: read_text_file(Path(path)),
    "append": lambda values, value: [*values, value],
    "atoi": lambda text: int(text) if text.lstrip("+-").isdecimal() else 0,
    "env": lambda name: os.environ.get(name, ""),
    "get": lambda values, key: dict.get(values, key, ""),
    "index": lambda value, *keys: index_value(convert_maps(value, dict), *keys),
    "now": CurrentTime,
    "randAlpha": _make_random_text_function(string.ascii_letters),
    "randAlphaNum": _make_random_text_function(string.ascii_letters + string.digits),
    "randInt": random.randrange,
    "randNumeric": _make_random_text_function(string.digits),
    "repeat": lambda count, text: text * count,
    "toYaml": lambda value: yaml.safe_dump(convert_maps(value, dict)).removesuffix("...\n").removesuffix("\n"),
    "untilStep": lambda start, stop, step: list(range(start, stop, step)) if step else [],
    "uuidv4": lambda: str(uuid.uuid4()),
}
"""The functions of kube-burner and Sprig that the template engine lacks. ``get`` and ``index`` allow missing keys."""


class TemplateFile:
    """A template that may call the definitions in the files ``libraries``. Raises ``BenchmarkError``."""

    def __init__(self, path: Path, libraries: Sequence[Path] = ()) -> None:
        self.path = path
        try:
            self._template = Template("\n".join(map(read_text_file, (path, *libraries))), FUNCTIONS)
        except TemplateError as error:
            raise BenchmarkError(f"{path}: {error}") from error

    def render(self, values: dict[str, Any], *, allow_missing: bool) -> str:
        try:
            return self._template.render(values if allow_missing else convert_maps(values, StrictValues), MAX_STEPS)
        except TemplateError as error:
            raise BenchmarkError(f"{self.path}: {error}") from error
