"""Mistakes of an embedder. Each message says what was expected and found."""


class NotDeterministic(RuntimeError):
    """A seed was given, but runs on this event loop are not reproducible."""

    def __init__(self, seed: int, loop: str) -> None:
        super().__init__(seed, loop)
        self.seed = seed
        self.loop = loop

    def __str__(self) -> str:
        return (
            f"seed={self.seed} replays only on a deterministic loop, found {self.loop}: run the program with "
            f"podium.testing.run(main, seed={self.seed}), or a test with the mark cluster(seed={self.seed})"
        )


class TimeIsReal(RuntimeError):
    """An operation that needs virtual time was called on a cluster in real time."""

    def __init__(self, what: str) -> None:
        super().__init__(what)
        self.what = what

    def __str__(self) -> str:
        return f'{self.what} needs virtual time, found the real clock: Cluster(clock="virtual")'


class NotSimulated(RuntimeError):
    """A fault can be injected only into a simulated component, but this cluster uses the real one."""

    def __init__(self, fault: str, part: str) -> None:
        super().__init__(fault, part)
        self.fault = fault
        self.part = part

    def __str__(self) -> str:
        return f'the fault "{self.fault}" needs {self.part}'


class NotServed(RuntimeError):
    """An operation such as ``kubeconfig()`` was called on a cluster without an HTTPS port."""

    def __str__(self) -> str:
        return "a kubeconfig needs an HTTPS server, found none: Cluster(serve=True)"


class NoSuchNode(LookupError):
    """The cluster has no node ``name``; ``known`` lists those it has."""

    def __init__(self, name: str, known: list[str]) -> None:
        super().__init__(name)
        self.name = name
        self.known = known

    def __str__(self) -> str:
        return f"expected an actor's path or one of the nodes {', '.join(self.known) or 'none'}, found {self.name!r}"


class NoSuchServiceAccount(LookupError):
    """An operator was to run as a ServiceAccount that does not exist."""

    def __init__(self, namespace: str, name: str) -> None:
        super().__init__(namespace, name)
        self.namespace = namespace
        self.name = name

    def __str__(self) -> str:
        return f"there is no ServiceAccount {self.name} in the namespace {self.namespace}; apply it first"


class ControllerLoop(RuntimeError):
    """A controller reconciles an object without end, so that virtual time cannot go on. ``write`` may be empty."""

    def __init__(self, controller: str, subject: str, write: str) -> None:
        super().__init__(controller, subject, write)
        self.controller = controller
        self.subject = subject
        self.write = write

    def __str__(self) -> str:
        cause = (
            f"Each reconcile causes the next one by a write such as: {self.write}. Write only what has changed"
            if self.write
            else "Its last reconcile wrote nothing. Check that a requeue has a delay, and what else changes the object"
        )
        return f"{self.controller} was stopped, because it reconciles {self.subject} in an endless loop. {cause}."
