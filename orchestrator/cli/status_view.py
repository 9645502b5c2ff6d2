"""Formats the output of ``podium status``: a summary, the components and problems, or also all actors. Pure."""

import textwrap
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

from orchestrator.cli.hints import adapt_quoted_commands
from orchestrator.cluster.degradation import RENEWAL_PROBLEM, Degradation
from orchestrator.daemon.progress import format_duration
from orchestrator.terminal.table import format_number_table

Object = dict[str, Any]
HEALTHY, DEGRADED, DOWN = "●", "◐", "○"
ALIVE_STATES = ("running", "starting", "idle", "working")
SHARED_LINE_CHILDREN = 6
"""The minimum number of healthy sibling actors of one kind that share a line, so 1,000 kubelets print one line."""
NAME_WIDTH = 15
MAIN_COMPONENTS = ("store", "apiserver", "server", "control-plane", "scheduler", "controllers", "network", "nodes")
MAX_UNREADY_LISTED = 3
COLUMNS = ("MAILBOX", "MSG/S", "HANDLED", "RESTARTS")
QUEUE_COLUMNS = ("WAITING", "OLDEST", "CPU")
MAX_QUEUES_LISTED = 5
"""The table of queues has every component with a backlog, and is filled up to this length by CPU time."""
COLUMN_WIDTH = 10
BACKLOG_SECONDS = 1.0
"""A component whose oldest key has waited this long is named as being behind."""
FULL_MEMBER = f"{DOWN} the disk of this member is full: until it has room, use another member"


def render_status(status: Object, width: int, *, with_actors: bool = False, objects: str = "") -> list[str]:
    """The lines, cut at ``width``. ``with_actors`` adds all components, queues and actors.

    ``objects`` is the line about the problems of objects, which ends in a command and is therefore never cut.
    """
    status = {**status, "tree": name_actors_for_people(status["tree"])}
    unready = format_unready_nodes(status.get("unready") or [], width)
    lines = [
        format_summary(status),
        *format_components(status, is_complete=with_actors),
        *format_member_urls(status),
        *format_backlogs(status["tree"]),
        *format_member_problems(status),
        *format_degradations(status, width),
        *format_certificates(status.get("certificates"), with_problem=not is_renewal_degraded(status)),
        *(format_identity(status) if with_actors else ()),
        *unready,
    ]
    if with_actors:
        lines += ["", *format_queues(status["tree"]), *format_actor_tree(status["tree"], width)]
    lines = [line if len(line) <= width else line[: width - 1] + "…" for line in lines]
    lines[1:1] = [f"{'objects'.ljust(NAME_WIDTH)}{objects}"] if objects else []
    return lines


def name_actors_for_people(tree: Object) -> Object:
    """The tree with the names that text uses for the actors at its top level."""
    children = tree.get("children") or []
    return {**tree, "children": children}


def format_summary(status: Object) -> str:
    store, nodes = status.get("store") or {}, status.get("nodes") or {}
    members = len(status.get("members") or ()) or store.get("members", 1)
    detail = " on etcd" if status.get("onEtcd") else f", leader {store.get('leader') or 'none'}"
    parts = [
        f"podium {status['version']}",
        f"up {format_duration(status['uptimeSeconds'])}",
        f"{members} members{detail}" if members > 1 else "1 member",
        f"revision {format_thousands(status['revision'])}",
        format_count(nodes.get("total", 0), "node"),
        format_count(status.get("pods", 0), "pod"),
    ]
    if status.get("processes", 1) > 1:
        parts.append(f"{status['processes']} processes")
    return " · ".join(parts)


def format_identity(status: Object) -> Iterator[str]:
    """The line with the cluster's ID and incarnation, if the server reports them."""
    if cluster := status.get("cluster"):
        origin = f" ({cluster['cause']} at {cluster['since']})" if "since" in cluster else ""
        yield f"cluster {cluster['id'][:8]} · incarnation {cluster['incarnation']}{origin}"


def format_backlogs(tree: Object) -> Iterator[str]:
    """A line for each controller or scheduler that is behind."""
    for actor in walk_actors(tree):
        if (queue := actor.get("queue")) and queue["oldestSeconds"] >= BACKLOG_SECONDS:
            waiting, age = format_thousands(queue["depth"]), format_seconds(queue["oldestSeconds"])
            yield f"{DEGRADED} {actor['name']} is behind: {waiting} waiting, the oldest for {age}"


def format_queues(tree: Object) -> Iterator[str]:
    """The table of the busiest controllers and the scheduler, followed by an empty line."""
    queues = [(actor["name"], actor["queue"]) for actor in walk_actors(tree) if "queue" in actor]
    if not queues:
        return
    queues.sort(key=lambda entry: (-entry[1]["depth"], -entry[1]["cpuSeconds"]))
    del queues[max(MAX_QUEUES_LISTED, sum(queue["depth"] > 0 for _, queue in queues)) :]
    rows = [["BUSIEST QUEUES", *QUEUE_COLUMNS]]
    for name, queue in queues:
        oldest = format_seconds(queue["oldestSeconds"]) if queue["depth"] else "-"
        rows.append([name, format_thousands(queue["depth"]), oldest, format_seconds(queue["cpuSeconds"])])
    yield from format_number_table(rows, gap=0, number_width=COLUMN_WIDTH)
    yield ""


def format_seconds(seconds: float) -> str:
    return f"{seconds:.2f} s" if seconds < 60 else format_duration(seconds)


def lacks_leader(status: Object) -> bool:
    """Whether the server cannot read objects, because it has no majority or its disk is full."""
    return bool(status.get("members")) and not status.get("onEtcd") and not status["store"].get("leader")


def lacks_majority(status: Object) -> bool:
    return lacks_leader(status) and not status["store"].get("stalled")


def format_member_urls(status: Object) -> Iterator[str]:
    for member in status.get("members") or ():
        if url := member.get("url"):
            yield f"member {member['member']}".ljust(NAME_WIDTH) + f"{HEALTHY if member['connected'] else DOWN} {url}"


def format_member_problems(status: Object) -> Iterator[str]:
    """A line for each member that is unreachable or has no vote, and a line if there is no majority."""
    members = status.get("members") or ()
    for member in members:
        if not member["connected"]:
            yield f"{DOWN} member {member['member']} is not reachable"
        elif not member["voter"]:
            yield f"{DEGRADED} member {member['member']} is a learner and has no vote yet"
    if lacks_majority(status):
        yield f"{DOWN} no majority: pods keep running, but objects cannot be read or changed"
    elif lacks_leader(status):
        yield FULL_MEMBER


def format_degradations(status: Object, width: int) -> Iterator[str]:
    for field, label in ("degradations", "degraded"), ("warnings", "warning"):
        for entry in status.get(field) or ():
            line = adapt_quoted_commands(Degradation(**entry).format_line(label))
            yield from textwrap.wrap(f"{DEGRADED} {line}", width, subsequent_indent="  ")


def is_renewal_degraded(status: Object) -> bool:
    """Whether a failed renewal has lasted long enough to be among the degradations."""
    return any(entry["problem"].startswith(RENEWAL_PROBLEM) for entry in status.get("degradations") or ())


def format_certificates(certificates: Object | None, *, with_problem: bool = True) -> Iterator[str]:
    """The line about the next expiry, a rotation in progress and a failed renewal, if the server reports them."""
    if certificates is None:
        return
    expiry = certificates["nextExpiry"]
    parts = [f"next expiry {expiry['time'][:10]} ({expiry['name']}, {round(expiry['seconds'] / 86400)} days)"]
    if certificates["rotating"]:
        parts.append(f"rotating {', '.join(certificates['rotating'])}")
    if certificates["pendingMembers"]:
        parts.append(f"members without the new keys: {', '.join(map(str, certificates['pendingMembers']))}")
    yield f"certificates: {' · '.join(parts)}"
    if with_problem and certificates["problem"]:
        yield f"{RENEWAL_PROBLEM}: {certificates['problem']}"


def format_components(status: Object, *, is_complete: bool) -> Iterator[str]:
    """One line per component. Store, API server and nodes show their own stats, the others their actors.

    Unless the list ``is_complete``, the healthy components that are not among ``MAIN_COMPONENTS`` share a line.
    """
    store, nodes = status.get("store") or {}, status.get("nodes") or {}
    store_stats = [format_count(store.get("keys", 0), "key"), f"log {format_bytes(store.get('log_bytes', 0))}"]
    server_stats = [
        f"{format_rate(status.get('requestsPerSecond', 0))} req/s",
        format_count(status.get("watches", 0), "watch", "es"),
    ]
    stats_by_component = {
        "store": store_stats,
        "apiserver": server_stats,
        "server": [*store_stats, *server_stats],
        "nodes": [f"{format_thousands(nodes.get('ready', 0))} of {format_thousands(nodes.get('total', 0))} ready"],
    }
    seen: set[str] = set()
    omitted = 0
    for branch in status["tree"].get("children") or ():
        name = get_component_name(branch["name"])
        seen.add(name)
        health = compute_health(branch)
        if not is_complete and name not in MAIN_COMPONENTS and health.alive == health.total and health.worst is None:
            omitted += 1
            continue
        yield format_component_line(
            name,
            branch,
            stats_by_component.get(name),
            nodes_missing=name == "nodes" and has_unready_nodes(nodes),
            with_actors=is_complete,
        )
    if "nodes" not in seen:
        symbol = DEGRADED if has_unready_nodes(nodes) else HEALTHY
        yield f"{'nodes'.ljust(NAME_WIDTH)}{symbol}  {' · '.join(stats_by_component['nodes'])}"
    if omitted:
        yield f"{f'{omitted} more'.ljust(NAME_WIDTH)}{HEALTHY}  --actors lists them"


def format_unready_nodes(nodes: Sequence[Object], width: int) -> Iterator[str]:
    """Yields why each of the first ``MAX_UNREADY_LISTED`` unready nodes is not ready, wrapped to ``width``."""
    indent = " " * (NAME_WIDTH + 3)
    for node in nodes[:MAX_UNREADY_LISTED]:
        text = f"{node['name']}: {node['message']}"
        yield from textwrap.wrap(text, width, initial_indent=indent, subsequent_indent=f"{indent}  ")


def has_unready_nodes(nodes: Object) -> bool:
    return bool(nodes.get("ready", 0) < nodes.get("total", 0))


def get_component_name(name: str) -> str:
    """The name shown for a branch of the actor tree."""
    return {"api": "apiserver", "kubelets": "nodes"}.get(name, name)


class BranchHealth(NamedTuple):
    alive: int
    total: int
    restarts: int
    waiting: int
    worst: Object | None
    """The actor with the most restarts; None without any restart."""


def compute_health(node: Object) -> BranchHealth:
    actors = [actor for actor in walk_actors(node) if not actor.get("children")]
    alive = sum(is_alive(actor) for actor in actors)
    worst = max(walk_actors(node), key=lambda actor: actor.get("restarts", 0), default=None)
    restarts = sum(actor.get("restarts", 0) for actor in walk_actors(node))
    waiting = sum(actor.get("mailbox", 0) + actor.get("queue", {}).get("depth", 0) for actor in walk_actors(node))
    return BranchHealth(alive, len(actors), restarts, waiting, worst if worst and worst.get("restarts") else None)


def walk_actors(node: Object) -> Iterator[Object]:
    yield node
    for child in node.get("children") or ():
        yield from walk_actors(child)


def is_alive(actor: Object) -> bool:
    return str(actor.get("state", "running")).lower() in ALIVE_STATES


def format_component_line(
    name: str, branch: Object, stats: Sequence[str] | None, *, nodes_missing: bool = False, with_actors: bool = True
) -> str:
    branch_health = compute_health(branch)
    parts = list(stats or ())
    if branch_health.total > 1 and (with_actors or branch_health.alive < branch_health.total):
        parts.append(f"{branch_health.alive} of {branch_health.total} actors")
    if not stats and (with_actors or not parts):
        parts.append(
            f"{format_thousands(branch_health.waiting)} waiting"
            if with_actors
            else "running"
            if branch_health.alive
            else "not running"
        )
    if branch_health.worst is not None:
        parts.append(format_restarts(branch_health.worst))
    symbol = (
        DOWN
        if branch_health.alive == 0
        else DEGRADED
        if branch_health.alive < branch_health.total or nodes_missing or branch_health.worst
        else HEALTHY
    )
    return f"{name.ljust(NAME_WIDTH)}{symbol}  {' · '.join(parts)}"


def format_restarts(actor: Object) -> str:
    reason = " ".join(str(actor.get("lastRestartReason") or "").split())
    times = format_count(actor["restarts"], "time")
    return f"{actor['name']} restarted {times}" + (f": {reason}" if reason else "")


def format_actor_tree(root: Object, width: int) -> list[str]:
    """Indented names on the left, columns of numbers on the right."""
    label_width = max(len("ACTOR"), width - COLUMN_WIDTH * len(COLUMNS) - 1)
    rows = [["ACTOR", *COLUMNS]]
    for text, cells in iter_tree_rows(root, "", ""):
        rows.append([text if len(text) <= label_width else text[: label_width - 1] + "…", *cells])
    return format_number_table(rows, gap=0, number_width=COLUMN_WIDTH)


def iter_tree_rows(node: Object, first_prefix: str, child_prefix: str) -> Iterator[tuple[str, list[str]]]:
    state = "" if is_alive(node) else f" ({node.get('state')})"
    yield f"{first_prefix}{node['name']}{state}", format_stat_cells([node])
    groups = group_children(node.get("children") or ())
    for index, group in enumerate(groups):
        last = index == len(groups) - 1
        lead, below = ("└─ ", "   ") if last else ("├─ ", "│  ")
        if len(group) == 1:
            yield from iter_tree_rows(group[0], child_prefix + lead, child_prefix + below)
        else:
            actors = [actor for child in group for actor in walk_actors(child)]
            yield (
                f"{child_prefix}{lead}{group[0]['name']} … {group[-1]['name']} ({format_thousands(len(group))})",
                format_stat_cells(actors),
            )


def group_children(children: Sequence[Object]) -> list[list[Object]]:
    """Groups of children that share a line; an actor that restarted or is down has its own line."""
    runs: list[list[Object]] = []
    for child in children:
        if (
            runs
            and can_share_line(child)
            and runs[-1][0].get("kind") == child.get("kind")
            and can_share_line(runs[-1][0])
        ):
            runs[-1].append(child)
        else:
            runs.append([child])
    groups: list[list[Object]] = []
    for run in runs:
        groups += [run] if len(run) >= SHARED_LINE_CHILDREN else [[child] for child in run]
    return groups


def can_share_line(node: Object) -> bool:
    return not node.get("children") and is_alive(node) and not node.get("restarts")


def format_stat_cells(actors: Sequence[Object]) -> list[str]:
    def sum_field(field: str) -> float:
        return sum(actor.get(field) or 0 for actor in actors)

    restarts = int(sum_field("restarts"))
    return [
        format_thousands(int(sum_field("mailbox"))),
        format_rate(sum_field("perSecond")),
        format_thousands(int(sum_field("handled"))),
        format_thousands(restarts) if restarts else "-",
    ]


def format_count(count: int, noun: str, plural: str = "s") -> str:
    return f"{format_thousands(count)} {noun}{'' if count == 1 else plural}"


def format_thousands(value: int) -> str:
    """Format an integer with a space between thousands: ``8 812 441``."""
    return f"{value:,}".replace(",", " ")


def format_rate(value: float) -> str:
    return format_thousands(round(value)) if value >= 10 or value == int(value) else f"{value:.1f}"


def format_bytes(count: int) -> str:
    amount = float(count)
    for unit in ("B", "KB", "MB"):
        if amount < 1000:
            return f"{amount:.0f} {unit}"
        amount /= 1000
    return f"{amount:.1f} GB"
