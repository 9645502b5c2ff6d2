"""The checks of ``podium undelete`` for claims and volumes, whose files the history does not have."""

import shlex
from typing import Any

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote.connection import MERGE, ApiError
from orchestrator.cli.remote.session import FIELD_MANAGER, CommandSession
from orchestrator.cli.verb.history import fetch_history

Object = dict[str, Any]
VOLUMES = "persistentvolumes"
SEARCHED_VERSIONS = 200


def require_volume_files(volume: Object) -> None:
    """Raises ``CommandError`` if the files of a deleted volume were deleted with it."""
    if _loses_files(volume):
        name, policy = volume["metadata"]["name"], volume["spec"]["persistentVolumeReclaimPolicy"]
        raise CommandError(f"the files of persistentvolume/{name} are gone: its reclaim policy was {policy}")


def find_retained_volume(session: CommandSession, claim: Object) -> Object | None:
    """The volume that a deleted claim gets back; None if the claim had none. Raises ``CommandError``."""
    name, title = claim["spec"].get("volumeName"), f"persistentvolumeclaim/{claim['metadata']['name']}"
    if not name or claim.get("status", {}).get("phase") == "Pending":
        return None
    volumes = session.find_resource(VOLUMES)
    try:
        volume = session.get(volumes, name)
    except ApiError as error:
        if error.code == 403:
            problem = f"cannot check whether the files of {title} still exist: {error}"
        elif error.code != 404:
            raise
        elif (last := fetch_history(session, volumes, name, 1)["versions"]) and not _loses_files(last[0]["object"]):
            problem = f"the volume of {title} was deleted; if its files are left, first run `podium undelete pv/{name}`"
        else:
            problem = f"the files of {title} are gone: its volume {name} was deleted"
    else:
        reference, own = volume["spec"].get("claimRef") or {}, claim["metadata"]
        owner = reference.get("namespace"), reference.get("name")
        if reference and owner != (own["namespace"], own["name"]):
            problem = f"the volume {name} of {title} now belongs to the claim {owner[0]}/{owner[1]}"
        elif _loses_files(volume) or volume["metadata"].get("deletionTimestamp"):
            problem = f"the files of {title} are gone: its volume {name} is being deleted"
        else:
            return volume
    raise CommandError(f"{problem}. {_describe_way_to_empty_claim(session, claim)}")


def reserve_volume(session: CommandSession, volume: Object) -> None:
    """Removes the uid of the deleted claim from its volume, which a new claim of the same name can then bind."""
    if (volume["spec"].get("claimRef") or {}).get("uid"):
        metadata = volume["metadata"]
        patch = {
            "metadata": {"resourceVersion": metadata["resourceVersion"]},
            "spec": {"claimRef": {"uid": None, "resourceVersion": None}},
        }
        path = session.find_resource(VOLUMES).build_path("", metadata["name"])
        query = {"fieldManager": FIELD_MANAGER, "dryRun": session.dry_run_parameter}
        session.connection.request("PATCH", path, query, patch, content=MERGE)


def _loses_files(volume: Object) -> bool:
    """Whether the files of the volume are deleted when its claim is gone. In the phase Failed, nothing could."""
    spec = volume["spec"]
    if volume.get("status", {}).get("phase") == "Failed":
        return False
    was_bound = bool((spec.get("claimRef") or {}).get("uid"))
    return was_bound and spec.get("persistentVolumeReclaimPolicy") in ("Delete", "Recycle")


def _describe_way_to_empty_claim(session: CommandSession, claim: Object) -> str:
    name, namespace = claim["metadata"]["name"], claim["metadata"]["namespace"]
    history = fetch_history(session, session.find_resource("persistentvolumeclaims"), name, SEARCHED_VERSIONS)
    for version in reversed(history["versions"]):
        if not version["object"]["spec"].get("volumeName"):
            words = ["podium", "undelete", f"pvc/{name}", *session.cluster_options, "-n", namespace]
            return f"For an empty claim, run `{shlex.join(words)} --revision {version['revision']}`"
    return "For an empty claim, create one without volumeName"
