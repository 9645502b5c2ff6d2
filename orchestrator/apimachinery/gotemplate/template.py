"""A parsed template."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from orchestrator.apimachinery.gotemplate.budget import MAX_STEPS, StepBudget
from orchestrator.apimachinery.gotemplate.errors import TemplateError
from orchestrator.apimachinery.gotemplate.functions import BUILT_IN, SPRIG, Functions
from orchestrator.apimachinery.gotemplate.parser import Break, Continue, Scope, compile_template


class Template:
    """A parsed Go template. It can call ``functions`` besides those of Go and Sprig. Raises ``TemplateError``."""

    def __init__(self, text: str, functions: Functions) -> None:
        with _report_template_errors():
            self._run = compile_template(text, {**BUILT_IN, **SPRIG, **functions})

    def render(self, data: Any, max_steps: int | None = MAX_STEPS) -> str:
        """Renders the template with ``data`` as ``.``. Raises ``TemplateError``, also after ``max_steps`` steps."""
        scope = Scope(data, [], StepBudget(max_steps))
        scope.variables["$"] = data
        with _report_template_errors():
            self._run(scope)
        return "".join(scope.out)


@contextmanager
def _report_template_errors() -> Iterator[None]:
    try:
        yield
    except Break, Continue:
        raise TemplateError("{{ break }} or {{ continue }} outside {{ range }}") from None
    except RecursionError:
        raise TemplateError("the template or one of its values is nested too deeply") from None
