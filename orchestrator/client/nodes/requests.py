"""The requests that the API server sends to a node: usage, sessions, images, volumes, settings. None changes a pod."""

from orchestrator.client.nodes.configuration import ReadConfiguration
from orchestrator.client.nodes.images import ListImages, LoadImages, RemoveImage
from orchestrator.client.nodes.sessions import OpenAttach, OpenExec, OpenLog, OpenPort, OpenSystemLog
from orchestrator.client.nodes.usage import NodeStats, PodStats
from orchestrator.client.nodes.volumes import ManageVolumeDirectory

NodeRequest = (
    PodStats
    | NodeStats
    | OpenLog
    | OpenExec
    | OpenAttach
    | OpenPort
    | OpenSystemLog
    | ListImages
    | LoadImages
    | RemoveImage
    | ManageVolumeDirectory
    | ReadConfiguration
)
