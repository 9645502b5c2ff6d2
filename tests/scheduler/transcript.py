"""Transcript tests: text files with commands about nodes, pods and time, each followed by its full output.

Every command begins with ``> ``. ``python -m tests.scheduler.transcript --write`` regenerates the outputs; review the
difference like code. Objects are given in YAML's flow style::

    > node n1 {cpu: 4, labels: {disk: ssd}}
    > pod web {cpu: 2, priority: 5}
"""

import random
from pathlib import Path
from typing import Any

import yaml

from orchestrator.apimachinery.encoded import encode
from orchestrator.apimachinery.selectors import from_label_selector
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client.view import PartDecoder, View
from orchestrator.scheduler.configuration import API_VERSION, KIND, read
from orchestrator.scheduler.engine import SchedulingEngine
from orchestrator.scheduler.node_info import read_node_info
from orchestrator.scheduler.outcome import Assignment, CycleOutcome
from orchestrator.scheduler.pod_info import read_pod_info
from orchestrator.scheduler.volumes.info import read_claim_info, read_class_info, read_volume_info
from orchestrator.scheduler.waiting.victims import DisruptionBudget
from tests.support import transcripts

FOLDER = Path(__file__).parent / "testdata"
Object = dict[str, Any]


class TranscriptRunner:
    """Runs the commands of one file. Only ``advance`` changes the time."""

    def __init__(self) -> None:
        self._now = 0.0
        self._pods: dict[str, Object] = {}
        self._created = 0
        self._engine = self._create_engine([])

    def _create_engine(self, profiles: list[Object]) -> SchedulingEngine:
        document: Object = {"apiVersion": API_VERSION, "kind": KIND}
        if profiles:
            document["profiles"] = profiles
        return SchedulingEngine(random.Random(1), lambda namespace, owner: None, read(document, offers={}))

    def run(self, command: str) -> list[str]:
        verb, _, rest = command.partition(" ")
        name, _, text = rest.partition(" ")
        arguments = yaml.safe_load(text) if text else {}
        output: list[str] = getattr(self, f"do_{verb}")(name, arguments) or []
        return output

    def do_profiles(self, name: str, arguments: list[Object]) -> None:
        self._engine = self._create_engine(arguments)

    def do_node(self, name: str, arguments: Object) -> None:
        labels = {"kubernetes.io/hostname": name, **arguments.pop("labels", {})}
        allocatable = {
            "cpu": str(arguments.pop("cpu", 4)),
            "memory": arguments.pop("memory", "8Gi"),
            "pods": arguments.pop("pods", "110"),
        }
        status = {"allocatable": allocatable | arguments.pop("more", {})}
        node = {"metadata": {"name": name, "labels": labels}, "spec": arguments, "status": status}
        self._engine.update_node(name, read_node_info(node), self._now)

    def do_pod(self, name: str, arguments: Object) -> None:
        self._created += 1
        requests = {key: str(arguments.pop(key)) for key in ("cpu", "memory") if key in arguments}
        container = {"name": "c", "image": "x", "resources": {"requests": requests}}
        metadata = {"name": name, "namespace": "default", "uid": name, "labels": arguments.pop("labels", {})}
        metadata["creationTimestamp"] = rfc3339(self._created)
        started = rfc3339(arguments.pop("started", self._created))
        status = {"startTime": started} if "nodeName" in arguments else {}
        if "nominated" in arguments:
            status["nominatedNodeName"] = arguments.pop("nominated")
        self._pods[name] = {"metadata": metadata, "spec": {"containers": [container], **arguments}, "status": status}
        self._sync_pod(name)

    def do_change(self, name: str, arguments: Object) -> None:
        """Changes fields of the spec; null removes a field."""
        spec = {**self._pods[name]["spec"], **arguments}
        self._pods[name]["spec"] = {key: value for key, value in spec.items() if value is not None}
        self._sync_pod(name)

    def do_terminate(self, name: str, arguments: Object) -> None:
        self._pods[name]["metadata"]["deletionTimestamp"] = rfc3339(self._now)
        if arguments.get("preempted", True):
            condition = {"type": "DisruptionTarget", "status": "True", "reason": "PreemptionByScheduler"}
            self._pods[name].setdefault("status", {})["conditions"] = [condition]
        self._sync_pod(name)

    def do_delete(self, name: str, arguments: Object) -> None:
        del self._pods[name]
        self._engine.update_pod(f"default/{name}", None, self._now)

    def do_remove(self, name: str, arguments: Object) -> None:
        self._engine.update_node(name, None, self._now)

    def do_budget(self, name: str, arguments: Object) -> None:
        selector = from_label_selector({"matchLabels": arguments["labels"]})
        self._engine.budgets.set_budget(name, DisruptionBudget("default", selector, arguments["allowed"]))

    def do_class(self, name: str, arguments: Object) -> None:
        storage_class = {"provisioner": "made.example.com", "volumeBindingMode": "WaitForFirstConsumer", **arguments}
        self._engine.update_storage_class(name, read_class_info(storage_class), self._now)

    def do_claim(self, name: str, arguments: Object) -> None:
        annotations = arguments.pop("annotations", {})
        metadata = {"name": name, "namespace": "default", "uid": name, "annotations": annotations}
        spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}, **arguments}
        info = read_claim_info({"metadata": metadata, "spec": spec})
        self._engine.update_claim(info.key, info, self._now)

    def do_volume(self, name: str, arguments: Object) -> None:
        node = arguments.pop("node", None)
        spec = {"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"}, **arguments}
        if node is not None:
            term = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": [node]}]}
            spec["nodeAffinity"] = {"required": {"nodeSelectorTerms": [term]}}
        volume = {"metadata": {"name": name}, "spec": spec, "status": {"phase": "Available"}}
        self._engine.update_volume(name, read_volume_info(volume), self._now)

    def do_driver(self, name: str, arguments: Object) -> None:
        self._engine.update_csi_driver(name, {"spec": arguments}, self._now)

    def do_csinode(self, name: str, arguments: Object) -> None:
        self._engine.update_csi_node(name, {"spec": arguments}, self._now)

    def do_advance(self, seconds: str, arguments: Object) -> None:
        self._now += float(seconds)

    def do_fail(self, name: str, arguments: Object) -> None:
        """Reports that the binding of the pod was rejected."""
        self._engine.on_binding_failed(Assignment(f"default/{name}", name, ""), self._now)

    def do_decide(self, name: str, arguments: Object) -> list[str]:
        """Runs a scheduling cycle. Bindings are not confirmed."""
        return self._outcome_lines(self._engine.schedule(self._now))

    def do_schedule(self, name: str, arguments: Object) -> list[str]:
        outcome = self._engine.schedule(self._now)
        lines = self._outcome_lines(outcome)
        for assignment in outcome.assignments:
            self._pods[assignment.uid]["spec"]["nodeName"] = assignment.node
            self._sync_pod(assignment.uid)
        return lines

    def _outcome_lines(self, outcome: CycleOutcome) -> list[str]:
        lines = [f"{assignment.uid} -> {assignment.node}" for assignment in outcome.assignments]
        lines += self._volume_lines(outcome)
        for failure in outcome.unschedulable:
            lines.append(f"{failure.uid}: {failure.message}")
            lines += [f"  preempts {victim.name} on {victim.node}" for victim in failure.victims]
            lines += [f"  displaces {displaced.name} from {displaced.node}" for displaced in failure.displaced]
            if failure.nominated is not None:
                lines.append(f"  nominated: {failure.nominated or 'nowhere'}")
        return lines or ["nothing"]

    def _volume_lines(self, outcome: CycleOutcome) -> list[str]:
        lines: list[str] = []
        for work in outcome.volumes:
            lines.append(f"{work.assignment.uid} will go to {work.assignment.node}")
            lines += [f"  {claim.name} takes {volume.name}" for volume, claim in work.plan.static_bindings]
            lines += [f"  {claim.name} is made there" for claim in work.plan.to_provision]
        return lines

    def do_queue(self, name: str, arguments: Object) -> list[str]:
        wake = self._engine.seconds_until_next_cycle(self._now)
        queue = self._engine.statistics().queue
        when = "by events alone" if wake is None else f"in {wake:g} s"
        return [f"{queue.active} active, {queue.backoff} in back-off, {queue.unschedulable} unschedulable; {when}"]

    def _sync_pod(self, name: str) -> None:
        info = read_pod_info(View(encode(self._pods[name]), PartDecoder()))
        self._engine.update_pod(info.key, info, self._now)


def replay_transcript(text: str) -> str:
    """The transcript with the outputs of a new run."""
    return transcripts.rerun_transcript(text, TranscriptRunner().run)


if __name__ == "__main__":
    transcripts.review_transcripts(FOLDER, replay_transcript)
