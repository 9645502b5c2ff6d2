"""Draws a sequence of operations. A model of the cluster decides which operations the guides permit at each step."""

import random
from dataclasses import dataclass, field

MACHINES = (1, 2, 3)
WEIGHTS = {
    "join": 3,
    "remove": 2,
    "down": 2,
    "up": 4,
    "kill": 2,
    "rotate": 2,
    "backup": 4,
    "restore": 6,
    "copy": 3,
    "rollback": 8,
    "recover": 2,
}
"""``copy`` is the step of an upgrade that prepares a ``rollback``."""
PREPARATIONS = ("backup", "copy")
LENGTHS = range(3, 8)


@dataclass(frozen=True)
class Operation:
    name: str
    machine: int = 0
    variant: str = ""

    def __str__(self) -> str:
        return " ".join(str(part) for part in (self.name, self.machine, self.variant) if part)


@dataclass
class Model:
    """What an administrator knows about the cluster. Each set holds numbers of machines."""

    roles: dict[int, str] = field(default_factory=lambda: {1: "member"})
    """``member`` or ``node``, for each machine that should be in the cluster at the end."""
    voters: set[int] = field(default_factory=lambda: {1})
    running: set[int] = field(default_factory=lambda: {1})
    stale: set[int] = field(default_factory=set)
    """The machines that may have to join again, because the state went back or they missed a rotation."""
    joined: set[int] = field(default_factory=lambda: {1})
    backup_machine: int = 0
    has_copy: bool = False

    @property
    def servers(self) -> list[int]:
        """The members of the current cluster that run."""
        return sorted(self.voters & self.running - self.stale)

    @property
    def working(self) -> list[int]:
        """The machines that run pods for the current cluster."""
        return sorted(self.running & self.roles.keys() - self.stale)

    @property
    def is_complete(self) -> bool:
        """Whether every machine that has ever joined runs pods for the current cluster."""
        return self.joined == set(self.working)

    @property
    def has_majority(self) -> bool:
        return 2 * len(self.servers) > len(self.voters)

    def list_operations(self) -> list[Operation]:
        stopped = sorted(self.roles.keys() - self.running)
        operations = [Operation("up", machine) for machine in stopped]
        for machine in sorted(self.running):
            operations += [Operation("down", machine, variant) for variant in ("", "keep-containers")]
            operations += [Operation("kill", machine, variant) for variant in ("daemon", "power")]
        current_members = sorted(self.voters - self.stale)
        if len(self.voters) > 1:
            operations += [Operation("recover", machine) for machine in current_members]
        if self.backup_machine and self.roles.get(self.backup_machine) == "member":
            operations.append(Operation("restore", self.backup_machine))
        if self.has_copy:
            operations.append(Operation("rollback"))
        return operations + (self._list_operations_of_a_majority() if self.has_majority else [])

    def _list_operations_of_a_majority(self) -> list[Operation]:
        operations = [Operation("rotate", variant=key) for key in ("authority", "authority", "service-account")]
        operations += [Operation("backup", machine) for machine in self.servers]
        if set(self.servers) == self.voters:
            operations.append(Operation("copy"))
        for machine in MACHINES:
            role = self.roles.get(machine)
            if role != "member" or machine in self.stale:
                operations.append(Operation("join", machine, "member"))
            if role is None or (role == "node" and machine in self.stale):
                operations.append(Operation("join", machine, "node"))
            other_servers, other_voters = set(self.servers) - {machine}, self.voters - {machine}
            if role and machine not in self.stale and 2 * len(other_servers) > len(other_voters):
                operations.append(Operation("remove", machine))
        return operations

    def apply(self, operation: Operation) -> None:
        machine, voters_before = operation.machine, set(self.voters)
        nodes = {number for number, role in self.roles.items() if role == "node"}
        match operation.name:
            case "join":
                self.roles[machine] = operation.variant
                self.running.add(machine)
                self.joined.add(machine)
                self.stale.discard(machine)
                if operation.variant == "member":
                    self.voters.add(machine)
                    self.has_copy = False
            case "remove":
                del self.roles[machine]
                self.voters.discard(machine)
                self.running.discard(machine)
            case "down" | "kill":
                self.running.discard(machine)
            case "up":
                self.running.add(machine)
            case "rotate" if operation.variant == "authority":
                self.stale |= self.roles.keys() - self.running
            case "backup":
                self.backup_machine = machine
            case "copy":
                self.has_copy = True
            case "rollback":
                self.running |= self.voters
                self.stale = self.stale - self.voters | nodes
            case "restore" | "recover":
                self.running = self.running & nodes | {machine}
                self.voters, self.stale, self.has_copy = {machine}, self.roles.keys() - {machine}, False
        if self.voters != voters_before:
            self.has_copy = False


def draw_plan(seed: int) -> list[Operation]:
    """The sequence of a seed. The sequence begins with one running server, which one or two machines join."""
    generator, model = random.Random(seed), Model()
    joining = MACHINES[1 : generator.choice((2, 3, 3))]
    plan = [Operation("join", machine, generator.choice(("member", "member", "node"))) for machine in joining]
    for operation in plan:
        model.apply(operation)
    for remaining in reversed(range(generator.choice(LENGTHS))):
        permitted = model.list_operations()
        names = sorted({operation.name for operation in permitted})
        if not remaining or plan[-1].name in PREPARATIONS:
            names = [name for name in names if name not in PREPARATIONS]
        (name,) = generator.choices(names, [WEIGHTS[name] for name in names])
        plan.append(generator.choice([operation for operation in permitted if operation.name == name]))
        model.apply(plan[-1])
    return plan
