"""What a member's data directory remembers about its group, so that every start is that of the same member."""

from dataclasses import replace
from pathlib import Path
from typing import Any

import msgspec

from orchestrator.apiserver.flags import FEATURE_FLAGS
from orchestrator.cluster.config import ClusterConfig, document, parse_apiserver_flags, settings
from orchestrator.cluster.errors import StartError
from orchestrator.private_files import write_private_file

MEMBER_FILE = "member.json"
"""``daemon.datadir`` recognises the directory of a member by this file."""
FIXED_SETTINGS = ("serviceCIDR", "clusterDomain")
"""The settings that must be equal on all members, and that never change."""
SHARED_SETTINGS = (
    *FIXED_SETTINGS,
    "clusterCIDR",
    "apiserver",
    "scheduler",
    "tlsSAN",
    "loadBalancerAddresses",
    "encryptionKeys",
    "store",
)
"""The settings that a joining member takes from the member that admits it. All other settings concern one machine."""


class MemberState(msgspec.Struct, frozen=True, kw_only=True, rename="camel"):
    """The content of ``member.json``. ``member``, ``members`` and ``joins`` are the settings of the same names."""

    member: int
    members: dict[int, str]
    joins: bool = False
    addresses: dict[int, str] = {}
    """The latest known address of each member, which a member needs before its store has a majority."""
    settings: dict[str, Any] = {}
    """A document of settings that apply unless the member's own configuration has them."""
    node_name: str = ""
    """The name of the member's only node, if the member has joined with a token. Such a member promotes itself."""
    promotes_itself: bool = False
    """Whether the member has joined with a token, and has no ``node_name`` because it brought several nodes along."""
    labels: dict[str, str] = {}
    taints: list[dict[str, str]] = []
    removed: bool = False
    """Whether the group has removed this member, which can then never start again."""

    @property
    def store(self) -> str:
        """The URL of the group's etcd when this member entered the group; "" for a member of the built-in store."""
        return str(self.settings.get("store", ""))


def build_first_state(
    config: ClusterConfig, member: int, members: dict[int, str], *, keeps_node_names: bool = True
) -> MemberState:
    """The state with which a daemon that has the cluster's keys becomes a member."""
    prefix = {"nodePrefix": config.node_prefix or "node"} if keeps_node_names else {}
    settings = select_settings(config, (*FIXED_SETTINGS, "store")) | prefix
    return MemberState(member=member, members=members, settings=settings)


def read_member_state(data_dir: Path) -> MemberState | None:
    """The state of the member in ``data_dir``; None if there is none. Raises ``StartError`` for a damaged file."""
    path = data_dir / MEMBER_FILE
    try:
        state = msgspec.json.decode(path.read_bytes(), type=MemberState)
    except FileNotFoundError, NotADirectoryError:
        return None
    except (OSError, msgspec.DecodeError) as error:
        raise StartError(f"cannot read {path}: {error}") from error
    members = {member: address for member, address in state.members.items() if address}  # 0.5.0 wrote empty addresses.
    return msgspec.structs.replace(state, members=members)


def write_member_state(data_dir: Path, state: MemberState) -> None:
    write_private_file(data_dir / MEMBER_FILE, msgspec.json.format(msgspec.json.encode(state)) + b"\n")


def update_member_state(data_dir: Path, **changes: Any) -> None:
    """Change fields of the stored state. The file is not written if they have these values already."""
    state = read_member_state(data_dir)
    assert state is not None, "a member writes its state before it starts"
    if (updated := msgspec.structs.replace(state, **changes)) != state:
        write_member_state(data_dir, updated)


def select_settings(config: ClusterConfig, names: tuple[str, ...]) -> dict[str, Any]:
    """The settings of ``config`` that have these names, as a document."""
    tls_names = tuple(name for name in config.tls_names if name != config.machine_address)
    return {name: value for name, value in document(replace(config, tls_names=tls_names)).items() if name in names}


def _merge_apiserver_flags(own: dict[str, Any], group: dict[str, Any]) -> dict[str, Any]:
    """A member keeps the version, gates and APIs of its group unless it sets these flags itself.

    The group's other flags apply only if the member has none, because flags such as those of authorization exclude each
    other.
    """
    has_other_flags = any(flag not in FEATURE_FLAGS for flag in own)
    inherited = {flag: value for flag, value in group.items() if flag in FEATURE_FLAGS or not has_other_flags}
    return parse_apiserver_flags(inherited | own, Path())


def apply_member_state(config: ClusterConfig, state: MemberState) -> ClusterConfig:
    """Return ``config`` with the member's number, its node and the settings of its group. Raises ``ConfigError``."""
    defaults = ClusterConfig()
    inherited = {
        name: value
        for name, value in settings(state.settings | {"apiserver": {}}).items()
        if getattr(config, name) == getattr(defaults, name)
    }
    if "apiserver" in state.settings:
        inherited["apiserver"] = _merge_apiserver_flags(config.apiserver, state.settings["apiserver"])
    fixed = settings({name: value for name, value in state.settings.items() if name in FIXED_SETTINGS})
    node: dict[str, Any] = {"node_name": state.node_name, "nodes": 1} if state.node_name else {}
    return replace(config, **inherited | fixed | node, member=state.member, members=state.members, joins=state.joins)
