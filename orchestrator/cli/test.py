"""``podium test``: runs a command with a cluster of its own, which ends with the command.

A simulated cluster is in memory. The command starts at once, and its first request waits until the cluster is up. On a
busy machine the command waits. A cluster with real containers, or with settings that only a daemon has, is a daemon in
a temporary data directory.
"""

import argparse
import os
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator, Mapping
from contextlib import closing, contextmanager
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

from orchestrator.cli.clusters import feature_options
from orchestrator.cli.errors import CommandError

if TYPE_CHECKING:
    from orchestrator.cluster.early_listener import EarlyListener
    from orchestrator.kubelet.runtime.behaviour import Rule
    from orchestrator.kubelet.runtime.notices import Findings
    from orchestrator.testing.companion import BackgroundCluster

KEY_WRITING_SECONDS = 30.0
"""How long to wait for a cluster that is still starting: it writes keys into the directory that is removed next."""
FORWARDED_SIGNALS = tuple(getattr(signal, name) for name in ("SIGTERM", "SIGHUP") if hasattr(signal, name))
NOT_FOUND = 127
NOT_EXECUTABLE = 126
"""The exit codes of a shell for a command that cannot be started."""
MAX_NODES = 5000
LOG_LINES = 20
RUNTIMES = ("simulated", "docker", "cri", "process")
IN_MEMORY_SETTINGS = (
    *("nodes", "runtime", "behaviours", "scheduler", "service_cidr", "load_balancer_addresses", "delays"),
)
"""The fields of ``ClusterConfig`` that ``Cluster`` has too."""
IGNORED_SETTINGS = (
    *("dataDir", "name", "listen", "store", "etcd", "member", "members", "joins", "encryptionKeys", "backup"),
)
"""The settings by which a temporary cluster would take the place or the data of a lasting cluster."""
UNREAD_RECORD_MESSAGE = (
    "invented results and unused rules were not checked, which needs a running daemon in one process that takes faults"
)
BUSY_LOAD_PER_CORE = 4.0
"""At this load average per core or above, the command starts only after its cluster. Go clients give up a TLS handshake
after ten seconds, and on a busy machine a cluster can take longer to start."""


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.usage = "podium test [options] -- COMMAND [ARGUMENT ...]"
    parser.add_argument("--runtime", choices=RUNTIMES, help="what runs containers (default simulated)")
    parser.add_argument("--nodes", type=int, metavar="N", help="number of nodes (default 1)")
    parser.add_argument(
        "--config", type=Path, metavar="FILE", help="a YAML file of settings, as for `podium up`; options win over it"
    )
    parser.add_argument(
        "--virtual",
        action="store_true",
        help="let time jump ahead while the command waits for the cluster, up to an hour in a second",
    )
    parser.add_argument("--system-pods", action="store_true", help="run the usual pods of kube-system")
    parser.add_argument(
        "--kind",
        action="store_true",
        help="start no cluster, but give the command a program `kind`, and delete its clusters afterwards",
    )
    parser.add_argument(
        "--behaviours",
        type=Path,
        metavar="FILE",
        help="what simulated containers do: YAML with the daemon's setting `behaviours`, or only its list of rules",
    )
    parser.add_argument(
        "--strict",
        action="store_true",
        help="fail if a simulated container has invented a result, or if a rule or a fault was unused",
    )
    parser.add_argument(
        "--delays",
        action="store_true",
        help="let writes take effect as late as they usually do in Kubernetes, which reveals missing waits",
    )
    feature_options.add_feature_arguments(parser)
    parser.add_argument(
        "--envtest-controllers",
        choices=("none", "gc", "all"),
        default="none",
        help="the controllers of each envtest API server: none (default), gc for garbage collection and namespace "
        "deletion, or all",
    )


def run(options: argparse.Namespace) -> int:
    if not options.after:
        raise CommandError("podium test: expected a command, as in: podium test -- go test ./...", code=2)
    if options.kind:
        return _run_with_kind(options)
    options.settings = read_settings(options.config) if options.config else {}
    if options.delays:
        options.settings["delays"] = True
    options.runtime = options.runtime or options.settings.get("runtime", "simulated")
    options.nodes = options.settings.get("nodes", 1) if options.nodes is None else options.nodes
    if not 0 <= options.nodes <= MAX_NODES:
        raise CommandError(f"podium test: expected 0 to {MAX_NODES} nodes, found {options.nodes}", code=2)
    if options.runtime != "simulated" and (options.virtual or options.behaviours):
        raise CommandError("podium test: --virtual and --behaviours need the simulated runtime", code=2)
    if options.runtime != "simulated" and options.envtest_controllers != "none":
        raise CommandError("podium test: --envtest-controllers needs the simulated runtime", code=2)
    needs_daemon = options.runtime != "simulated" or not options.settings.keys() <= set(IN_MEMORY_SETTINGS)
    if needs_daemon and (options.virtual or options.behaviours or options.envtest_controllers != "none"):
        text = "--virtual, --behaviours and --envtest-controllers do not work with a daemon"
        raise CommandError(f"podium test: {options.config} has settings that need a daemon, and {text}", code=2)
    options.rules = read_rules(options.behaviours) if options.behaviours else []
    if options.settings.get("behaviours"):
        options.rules += read_rules(options.config)
    options.flags = read_feature_flags(options)
    # Until the command runs, a signal exits through Python, so that the temporary directory is removed.
    for number in FORWARDED_SIGNALS:
        signal.signal(number, lambda received, frame: sys.exit(128 + received))
    if needs_daemon:
        return _run_with_daemon(options)
    with tempfile.TemporaryDirectory(prefix="podium-test-", ignore_cleanup_errors=True) as name:
        code = _run_with_cluster(Path(name), options)
    sys.stdout.flush()
    sys.stderr.flush()
    # The cluster is in the memory of this process: there is nothing to stop.
    os._exit(code)


def read_settings(path: Path) -> dict[str, Any]:
    """The arguments of ``ClusterConfig`` that a configuration file sets, without ``IGNORED_SETTINGS``."""
    from orchestrator.cluster.config import FIELDS_BY_YAML_NAME, ClusterConfig, load, read_yaml_mapping
    from orchestrator.cluster.errors import ConfigError

    try:
        config, names = load(path, ClusterConfig(data_dir=Path())), read_yaml_mapping("config", path)
    except ConfigError as error:
        raise CommandError(f"podium test: {error}", code=2) from error
    if ignored := [name for name in names if name in IGNORED_SETTINGS]:
        print(f"podium test: the cluster is temporary, so it ignores {', '.join(ignored)}", file=sys.stderr)
    fields = (FIELDS_BY_YAML_NAME.get(name, name) for name in names if name not in ignored)
    return {field: getattr(config, field) for field in fields}


def read_feature_flags(options: argparse.Namespace) -> dict[str, str]:
    """The flags of kube-apiserver for the command's cluster. They are also the defaults of envtest's API servers."""
    from orchestrator.cluster.errors import ConfigError

    if flags := feature_options.collect_flags(options, feature_options.FLAGS_BY_OPTION):
        try:
            feature_options.check_flags(flags, flags)
        except ConfigError as error:
            raise CommandError(f"podium test: {error}", code=2) from error
    for warning in feature_options.list_feature_warnings(flags):
        print(f"podium test: {warning}", file=sys.stderr)
    return flags


def read_rules(path: Path) -> list[Rule]:
    """The rules for simulated containers in a file. Other settings of a daemon in it have no effect."""
    from orchestrator.kubelet.runtime.behaviour import read_rule
    from orchestrator.testing.behaviour_files import read_rule_documents

    try:
        return [read_rule(rule) for rule in read_rule_documents(path)]
    except ValueError as error:
        raise CommandError(f"podium test: {error}", code=2) from error


def _run_with_cluster(folder: Path, options: argparse.Namespace) -> int:
    from orchestrator.cluster.early_listener import open_early_listener

    listener = open_early_listener(folder)
    kubeconfig = folder / "kubeconfig"
    kubeconfig.touch(mode=0o600)
    kubeconfig.write_text(listener.kubeconfig)
    with _serve_envtest(folder / "envtest", options) as variables:
        environment = build_environment(kubeconfig, variables, os.environ)
        if not hasattr(os, "getloadavg") or os.getloadavg()[0] < BUSY_LOAD_PER_CORE * (os.cpu_count() or 1):
            command = _start_command(options.after, environment)
            companion = _start_companion_cluster(listener, options, command.terminate)
            return _wait_and_report(command, companion, options)
        companion = _start_companion_cluster(listener, options, lambda: None)
        companion.started.wait()
        if companion.failure:
            return _report_cluster_failure(companion, 1)
        return _wait_and_report(_start_command(options.after, environment), companion, options)


@contextmanager
def _serve_envtest(assets: Path, options: argparse.Namespace) -> Iterator[dict[str, str]]:
    """Replace the programs of envtest, and yield the variables that name them. Windows cannot, as it has no fork."""
    if not hasattr(os, "fork"):
        yield {}
        return
    from orchestrator.testing.envtest.assets import write_assets
    from orchestrator.testing.envtest.defaults import EnvtestDefaults
    from orchestrator.testing.envtest.fork_server import run_fork_server

    variables = write_assets(assets)
    with run_fork_server(assets, EnvtestDefaults(options.flags, options.envtest_controllers)):
        yield variables


def _run_with_daemon(options: argparse.Namespace) -> int:
    """Run the command with a daemon. ``PODIUM_DATA_DIR`` makes ``podium`` commands within it use that daemon."""
    from orchestrator.embedding.disposable import create_disposable_data_dir

    if sys.platform != "linux" and options.runtime in ("cri", "process"):
        raise CommandError(f"podium test: the {options.runtime} runtime needs Linux", code=2)
    if not hasattr(os, "geteuid"):
        cause = f"the file {options.config}" if options.runtime == "simulated" else f"the {options.runtime} runtime"
        raise CommandError(f"podium test: {cause} needs Linux or macOS; on Windows, run it in WSL 2", code=2)
    with create_disposable_data_dir() as data_dir:
        _start_daemon(data_dir, options)
        environment = build_environment(data_dir / "kubeconfig", {"PODIUM_DATA_DIR": str(data_dir)}, os.environ)
        code = _wait_for_exit_code(_start_command(options.after, environment))
        if code:
            print(f"podium test: {options.after[0]} ended with {code}; its cluster then:", file=sys.stderr, flush=True)
            podium = [sys.executable, "-P", "-m", "orchestrator.cli.main"]
            for words in (["get", "pods", "-A"], ["events", "-A", "--types=Warning"]):
                subprocess.call([*podium, *words], env=environment, stdout=sys.stderr)
            if options.runtime == "simulated":
                from orchestrator.testing.failure import SIMULATION_ADVICE

                print(SIMULATION_ADVICE, file=sys.stderr)
        return _report_notices(_read_daemon_findings(data_dir), code, options)


def _run_with_kind(options: argparse.Namespace) -> int:
    """Run a command that creates its own clusters. They are named clusters of a temporary data directory."""
    from orchestrator.cli.kind.launcher import write_launcher
    from orchestrator.embedding.disposable import create_disposable_data_dir

    arguments(parser := argparse.ArgumentParser())
    defaults = vars(parser.parse_args(["--kind"]))
    if given := [name for name, value in defaults.items() if getattr(options, name) != value]:
        option = f"--{given[0].replace('_', '-')}"
        raise CommandError(f"podium test: with --kind the command creates the cluster, so remove {option}", code=2)
    if sys.platform != "linux":
        raise CommandError("podium test: --kind needs Linux", code=2)
    with create_disposable_data_dir() as data_dir:
        write_launcher(data_dir / "bin" / "kind")
        search_path = os.pathsep.join((str(data_dir / "bin"), os.environ.get("PATH", os.defpath)))
        variables = {"PODIUM_DATA_DIR": str(data_dir), "PATH": search_path}
        environment = build_environment(data_dir / "kind.kubeconfig", variables, os.environ)
        return _wait_for_exit_code(_start_command(options.after, environment))


def _start_daemon(data_dir: Path, options: argparse.Namespace) -> None:
    from orchestrator.cli.background import start_detached_daemon
    from orchestrator.cli.container.detection import needs_container
    from orchestrator.cluster.config import ClusterConfig

    config = ClusterConfig(data_dir, ("127.0.0.1", 0), **options.settings)
    config = replace(config, nodes=options.nodes, runtime=options.runtime, apiserver=config.apiserver | options.flags)
    config = replace(config, system_pods=config.system_pods or options.system_pods)
    try:
        if needs_container(data_dir, config.runtime):
            from orchestrator.cli.container.start import start_temporary_container

            record = start_temporary_container(config)
        else:
            record = start_detached_daemon(config)
    except CommandError as error:
        message, log = str(error).removeprefix("podium up: "), data_dir / "daemon.log"
        if str(log) in message:  # The log is about to be deleted.
            lines = log.read_text(errors="replace").splitlines()[-LOG_LINES:]
            message = "\n".join(["the daemon did not come up; its log ends with:", *(lines or ["nothing"])])
        raise CommandError(f"podium test: {message}") from error
    print(record.startup_message(record.startup_seconds), file=sys.stderr)


def _start_companion_cluster(
    listener: EarlyListener, options: argparse.Namespace, failed: Callable[[], None]
) -> BackgroundCluster:
    from orchestrator.testing.companion import BackgroundCluster

    clock = "virtual" if options.virtual else "real"
    settings = {"nodes": options.nodes, "clock": clock, "system_pods": options.system_pods, "behaviours": options.rules}
    settings = (
        options.settings
        | settings
        | {
            "runtime": "simulated",
            "version": options.flags.get("emulated-version", ""),
            "feature_gates": options.flags.get("feature-gates", ""),
            "runtime_config": options.flags.get("runtime-config", ""),
        }
    )
    return BackgroundCluster(listener, settings, on_failure=failed)


def _wait_and_report(
    command: subprocess.Popen[bytes], companion: BackgroundCluster, options: argparse.Namespace
) -> int:
    """Run the cluster until the command has ended. Returns its exit code."""
    code = _wait_for_exit_code(command)
    if companion.failure:
        return _report_cluster_failure(companion, code or 1)
    if code:
        _print_cluster_report(companion, f"{options.after[0]} ended with {code}")
    companion.started.wait(None if options.strict else KEY_WRITING_SECONDS)
    return _report_notices(companion.read_findings(), code, options)


def _report_notices(findings: Findings | None, code: int, options: argparse.Namespace) -> int:
    """Returns the exit code of ``podium test`` for the exit code of its command. Unread findings are None."""
    if findings is not None:
        lines, fails_strict_run = findings.format_lines(advisory=True), findings.fails_strict_run()
    elif options.runtime == "simulated":
        lines, fails_strict_run = [UNREAD_RECORD_MESSAGE], True
    else:
        return code
    for line in lines:
        print(f"podium test: {line}", file=sys.stderr)
    return code or int(options.strict and fails_strict_run)


def _read_daemon_findings(data_dir: Path) -> Findings | None:
    """End the faults of the daemon, and return its findings, or None if they cannot be read."""
    from orchestrator.cli.remote.access import load_access
    from orchestrator.cli.remote.connection import ApiConnection
    from orchestrator.cli.verb.fault import FAULTS_PATH
    from orchestrator.daemon.datadir import find_admin_kubeconfig
    from orchestrator.kubelet.runtime.notices import decode_findings

    try:
        with closing(ApiConnection(load_access(str(find_admin_kubeconfig(data_dir)), None, {}, data_dir))) as api:
            api.request("POST", FAULTS_PATH, body={"fault": "heal"})
            findings = api.request("GET", FAULTS_PATH)[1].get("findings")
    except CommandError:  # The daemon takes no faults, or the command has stopped it.
        return None
    return None if findings is None else decode_findings(*findings)


def _report_cluster_failure(companion: BackgroundCluster, code: int) -> int:
    print(f"podium test: the cluster did not start: {companion.failure}", file=sys.stderr)
    return code


def build_environment(kubeconfig: Path, assets: Mapping[str, str], inherited: Mapping[str, str]) -> dict[str, str]:
    """The environment of the command. ``assets`` are the variables for envtest or for the daemon."""
    from orchestrator.testing.isolation.environment import isolate_environment

    return {**isolate_environment(inherited, kubeconfig), **assets}


def _start_command(command_line: list[str], environment: dict[str, str]) -> subprocess.Popen[bytes]:
    early_signals: list[int] = []
    # Save the signals that arrive before ``Popen`` returns: the command may already be running.
    for number in FORWARDED_SIGNALS:
        signal.signal(number, lambda received, frame: early_signals.append(received))
    try:
        command = subprocess.Popen(command_line, env=environment)
    except OSError as error:
        code = NOT_FOUND if isinstance(error, FileNotFoundError) else NOT_EXECUTABLE
        raise CommandError(f"podium test: cannot run {command_line[0]}: {error.strerror}", code=code) from error
    for number in FORWARDED_SIGNALS:
        signal.signal(number, lambda received, frame: command.send_signal(received))
    for received in early_signals:
        command.send_signal(received)
    return command


def _wait_for_exit_code(command: subprocess.Popen[bytes]) -> int:
    """Wait for the command. Returns its exit code, as a shell reports it."""
    while True:
        try:
            code = command.wait()
            return code if code >= 0 else 128 - code
        except KeyboardInterrupt:  # the terminal sends Ctrl-C to the command too, which decides what to do
            continue


def _print_cluster_report(companion: BackgroundCluster, headline: str) -> None:
    sections = companion.report()
    if not sections:
        print(f"podium test: {headline}", file=sys.stderr)
        return
    print(f"podium test: {headline}; its cluster then:", file=sys.stderr)
    for title, text in sections:
        print(f"{title}:", *(f"  {line}" for line in text.splitlines()), sep="\n", file=sys.stderr)
