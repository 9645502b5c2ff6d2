"""A parsed template."""

from __future__ import annotations

from typing import Any

from orchestrator.apimachinery.gotemplate.functions import BUILT_IN, SPRIG, Functions
from orchestrator.apimachinery.gotemplate.parser import Scope, compile_template


class Template:
    """A parsed Go template. It can call ``functions`` besides those of Go and Sprig. Raises ``TemplateError``."""

    def __init__(self, text: str, functions: Functions) -> None:
        self._run = compile_template(text, {**BUILT_IN, **SPRIG, **functions})

    def render(self, data: Any) -> str:
        """Renders the template with ``data`` as the value of ``.``. Raises ``TemplateError``."""
        scope = Scope(data, [])
        scope.variables["$"] = data
        self._run(scope)
        return "".join(scope.out)
