"""The Events by which ``podium why`` learns that a warning of a node's component no longer applies.

A component that starts again repeats the warnings whose cause lasts, and knows nothing about the others.
"""

from orchestrator.client.recorder import NORMAL, EventRecorder, InvolvedObject

STARTING = "Starting"
PROXY_START, ENFORCER_START = "Starting the Service proxy.", "Starting the enforcement of NetworkPolicies."
STATIC_POD_CORRECTED, CORRECTED_PREFIX = "StaticPodCorrected", "no longer applies: "
"""The reason of an Event, and what its message has before the message of the warning."""


def report_start(recorder: EventRecorder, message: str) -> None:
    """Call it before the first warning. The Event is about the recorder's host; without a host there is none."""
    if node := recorder.host:
        recorder.event(InvolvedObject("v1", "Node", "", node, uid=node), NORMAL, STARTING, message, action=STARTING)
