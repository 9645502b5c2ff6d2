"""What ``podium status`` says about a data directory whose daemon does not serve."""

from pathlib import Path

from orchestrator.cli.hints import format_podium_command
from orchestrator.cluster.errors import StartError
from orchestrator.cluster.host.disk_reserve import describe_needed_space, is_disk_full
from orchestrator.cluster.incarnation.record import is_rolled_back, read_incarnation_record, read_refusal
from orchestrator.daemon.datadir import STOP_MARKER, STOPPING, DaemonRecord, DataDirContents, DataDirKind, has_kept_pods
from orchestrator.daemon.joining.errors import JoinError


def explain_waiting_daemon(contents: DataDirContents) -> str:
    path = contents.path
    if contents.kind not in (DataDirKind.MEMBER, DataDirKind.GROUP) or _is_member_on_etcd(path):
        return f"Podium is starting in {path}"
    if full_dir := next(filter(is_disk_full, contents.daemon_dirs), None):
        return f"Podium is starting in {path}: the disk of {full_dir} is full; {describe_needed_space(full_dir)}"
    reason = "it waits for a majority of the members, or catches up with them"
    if is_rolled_back(path, read_incarnation_record(path)):
        reason = "its store is an older copy, so it waits for a majority of the members that were also rolled back"
    hint = f"; {format_recovery_hint(path)}" if contents.kind is DataDirKind.MEMBER else ""
    return f"Podium is starting in {path}: {reason}{hint}"


def _is_member_on_etcd(data_dir: Path) -> bool:
    from orchestrator.cluster.errors import StartError
    from orchestrator.cluster.members.state_file import read_member_state

    try:
        state = read_member_state(data_dir)
    except StartError:
        return False
    return state is not None and bool(state.store)


def format_recovery_hint(data_dir: Path) -> str:
    commands = ("down --keep-containers", "store member recover --yes", "up --detach")
    steps = ", then ".join(f"`{format_podium_command(command, data_dir)}`" for command in commands)
    return f"if the other members cannot start again, continue with this member alone: {steps}"


def explain_stopping_daemon(path: Path, record: DaemonRecord) -> str:
    progress = "" if record.stopping == STOPPING else f": {record.stopping}"
    return f"Podium is stopping in {path}{progress}; `{format_podium_command('down', path)}` waits for its end"


def explain_suspended_daemon(path: Path, record: DaemonRecord) -> str:
    return f"Podium does not respond in {path}: its process is suspended; `kill -CONT {record.pid}` resumes it"


def explain_silent_daemon(path: Path, record: DaemonRecord) -> str:
    logs = format_podium_command("logs --daemon", path)
    return (
        f"Podium does not respond in {path}, although process {record.pid} runs; check the machine's load and `{logs}`"
    )


def explain_stopped_daemon(contents: DataDirContents) -> str:
    path = contents.path
    if reason := find_reason_to_rejoin(contents):
        return f"Podium is not running in {path}: {reason}"
    start = format_podium_command("join" if contents.kind is DataDirKind.NODE else "up", path)
    with_pods = list(filter(has_kept_pods, contents.daemon_dirs))
    if any((daemon_dir / STOP_MARKER).exists() for daemon_dir in with_pods):
        down = format_podium_command("down", path)
        return f"Podium is not running in {path}, but its stop was interrupted; `{down}` ends the remaining pods"
    pods_note = " and adopts the pods that still run" if with_pods else ""
    return f"Podium is not running in {path}; `{start}` starts it{pods_note}"


def find_reason_to_rejoin(contents: DataDirContents) -> str:
    """Why the machine must join its cluster again, and the remedy; "" if no reason is known."""
    from orchestrator.daemon.joining.membership_file import format_rejoin_hint, read_last_membership, read_membership
    from orchestrator.daemon.member import check_may_start

    if contents.kind in (DataDirKind.NODE, DataDirKind.EMPTY):
        try:
            membership = read_membership(contents.path) or read_last_membership(contents.path)
        except JoinError as error:
            return (
                f"{error}; with an intact copy of the file, `{format_podium_command('join', contents.path)}` suffices"
            )
        except OSError:
            return ""  # An unreadable file has no reason.
        if membership is None or contents.kind is DataDirKind.NODE:
            return membership.refusal if membership else ""
        return f"node {membership.name} was removed from its cluster; {format_rejoin_hint(membership.url)}"
    try:
        check_may_start(contents.path)
    except StartError as error:
        return str(error)
    return read_refusal(contents.path)
