"""The text of the systemd unit that runs a daemon. Pure."""

import re
from collections.abc import Mapping, Sequence
from pathlib import Path

HEADER = "# Written by `podium service install`. Use `systemctl edit` for changes that a new install must keep."
TEMPLATE = """\
{header}
[Unit]
Description=Podium
{dependencies}
RequiresMountsFor={data_dir}
StartLimitIntervalSec=0

[Service]
Type=notify
ExecStart={command}
{environment}
Restart=on-failure
RestartSec=5
WatchdogSec=120
# The daemon waits up to five minutes for its container engine.
TimeoutStartSec=600
# More than shutdownGracePeriod, with time to remove the containers.
TimeoutStopSec=120
# Only the daemon gets the signal, so pods keep running while it restarts.
KillMode=process
# Pods of the process runtime belong to this unit, and must not stop it or be limited by it.
OOMPolicy=continue
TasksMax=infinity

[Install]
WantedBy={target}
"""
SYSTEM_DEPENDENCIES = """\
Wants=network-online.target
# Units stop in reverse order, so these units still run while the pods end.
After=network-online.target dbus.service docker.service containerd.service crio.service"""
USER_DEPENDENCIES = "After=docker.service"
"""A user's manager knows only the units of that user, such as a rootless Docker."""


def format_unit(
    command: Sequence[str],
    data_dir: Path,
    environment: Mapping[str, str],
    *,
    user: bool,
    private_file: Path | None = None,
) -> str:
    """The unit that runs ``command``. ``user`` selects a unit for a user's own service manager.

    ``private_file`` has further variables, which other users must not see.
    """
    variables = [f"Environment={quote_value(f'{name}={value}')}" for name, value in environment.items()]
    if private_file is not None:
        variables.append(f"EnvironmentFile={str(private_file).replace('%', '%%')}")
    return TEMPLATE.format(
        header=HEADER,
        dependencies=USER_DEPENDENCIES if user else SYSTEM_DEPENDENCIES,
        data_dir=quote_value(str(data_dir)),
        # systemd expands variables in the arguments, but not in the program's path.
        command=" ".join(map(quote_value, [command[0], *(argument.replace("$", "$$") for argument in command[1:])])),
        environment="\n".join(variables),
        target="default.target" if user else "multi-user.target",
    )


def format_environment_file(environment: Mapping[str, str]) -> str:
    """The text of an ``EnvironmentFile``, as systemd.exec(5) describes it."""
    escaped = {name: re.sub(r'["\\`$]', r"\\\g<0>", value) for name, value in environment.items()}
    return "".join(f'{name}="{value}"\n' for name, value in escaped.items())


def quote_value(text: str) -> str:
    """Quote a word as systemd.syntax(7) describes, and escape the specifiers of systemd.unit(5)."""
    if re.fullmatch(r"[\w@+=:,./-]+", text):
        return text
    escaped = text.replace("\\", "\\\\").replace('"', '\\"').replace("\n", "\\n").replace("%", "%%")
    return f'"{escaped}"'
