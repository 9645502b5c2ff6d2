"""Expressions of configuration files, whose variables can have values of any type. Pure."""

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from orchestrator.api.cel.program import Program


def compile_dynamic(text: str, *variables: str) -> Program:
    """Compiles ``text`` to a program whose ``evaluate`` takes the values of ``variables``. Raises CelError."""
    from orchestrator.api.cel.checker import Environment
    from orchestrator.api.cel.program import compile_program
    from orchestrator.api.cel.types import DYN

    return compile_program(text, Environment(dict.fromkeys(variables, DYN)))
