"""Creates a user's controller with the arguments of its own constructor."""

import inspect
from annotationlib import Format
from collections.abc import Mapping, Sequence
from inspect import Parameter
from typing import Any

from orchestrator.client.client import Client
from orchestrator.client.informers import Informers
from orchestrator.client.recorder import EventRecorder
from orchestrator.controllers.framework.controller import Controller

RESERVED_ATTRIBUTES = ("client", "informers", "recorder", "caches", "queue", "context", "status_pacer")


def select_arguments(controllers: Sequence[type[Controller]], arguments: Mapping[str, Any]) -> list[dict[str, Any]]:
    """For each class, the arguments that its constructor takes. Raises ``TypeError`` if one is missing or unused."""
    selections = []
    for controller in controllers:
        signature = _read_signature(controller)
        connection = RESERVED_ATTRIBUTES[:3] if _takes_connection(controller) else ()
        names = signature.parameters.keys() - connection
        takes_all = any(parameter.kind is Parameter.VAR_KEYWORD for parameter in signature.parameters.values())
        selections.append({name: arguments[name] for name in arguments if takes_all or name in names})
        try:
            signature.bind(*connection, **selections[-1])
        except TypeError as error:
            raise TypeError(f"cannot create {controller.__name__}: {error}") from None
    if unused := set(arguments).difference(*selections):
        classes = " or ".join(controller.__name__ for controller in controllers)
        raise TypeError(f"no constructor of {classes} takes the argument {min(unused)!r}")
    return selections


def create_controller(
    controller: type[Controller],
    client: Client,
    informers: Informers,
    recorder: EventRecorder,
    arguments: Mapping[str, Any],
) -> Controller:
    if _takes_connection(controller):
        return controller(client, informers, recorder, **arguments)
    instance = controller(**arguments)
    if taken := next((name for name in RESERVED_ATTRIBUTES if name in vars(instance)), ""):
        raise TypeError(f"{controller.__name__} sets self.{taken}, which Controller uses; choose another name")
    Controller.__init__(instance, client, informers, recorder)
    return instance


def _takes_connection(controller: type[Controller]) -> bool:
    """Whether the constructor is that of ``Controller``, or passes its arguments on to it as the built-in ones do."""
    parameters = _read_signature(controller).parameters
    has_connection = "informers" in parameters or "recorder" in parameters
    return has_connection or any(each.kind is Parameter.VAR_POSITIONAL for each in parameters.values())


def _read_signature(controller: type[Controller]) -> inspect.Signature:
    """An annotation may name a class that only type checkers import."""
    return inspect.signature(controller, annotation_format=Format.FORWARDREF)
