"""Every command of ``podium``, in the order in which ``podium help`` lists them after ``FIRST_COMMANDS``."""

import argparse
from typing import NamedTuple


class Command(NamedTuple):
    """One subcommand of ``podium``. ``module`` is below ``orchestrator.cli`` and defines ``arguments(parser)`` and
    ``run(options) -> exit code``."""

    name: str
    module: str
    help: str
    group: str


TESTING_GROUP = "tests, simulations and benchmarks"
CLUSTER_GROUP = "the cluster on this machine"
OBJECTS_GROUP = "objects of any cluster"
FIRST_COMMANDS = ("up", "status", "apply", "get", "describe", "logs", "exec", "why", "ui", "down")
"""The commands that a newcomer needs."""
UNIX_COMMANDS = (
    *("up", "down", "list", "doctor", "service", "join", "kubeconfig", "certificate", "image", "backup", "reset"),
    *("store", "kind"),
)
"""The commands that are refused on Windows."""
COMMANDS_WITH_PROGRAM = ("exec", "run", "create", "fork", "service", "test", "explore", "bench")
"""The commands that pass the words after ``--`` on."""
KUBECTL_COMMANDS = ("alpha", "config", "debug", "kuberc", "kustomize", "options", "plugin", "proxy")
"""The commands that only kubectl has."""
FOREIGN_COMMANDS = {
    "start": "`podium up [NAME]` starts a cluster",
    "stop": "`podium down [NAME]` stops a cluster",
    "restart": "`podium down [NAME]` stops a cluster, and `podium up [NAME]` starts it again",
    "create cluster": "`podium up [NAME]` creates a cluster",
    "cluster": "`podium up [NAME]` creates a cluster, `podium list` lists them, and `podium reset [NAME]` deletes one",
    "load": "`podium image load IMAGE` loads an image",
    "export logs": "`podium logs --export FILE` saves the logs",
    "get kubeconfig": "`podium kubeconfig` prints the kubeconfig",
    "dashboard": "`podium ui` opens the web page",
}
"""Commands of kind, k3d and minikube, with what to use instead."""

COMMANDS: tuple[Command, ...] = (
    Command("test", "test", "run a command with a cluster of its own", TESTING_GROUP),
    Command("explore", "explore", "find the bugs of an operator by injecting faults", TESTING_GROUP),
    Command("simulate", "simulate", "play a trace of pods, or test seeded clusters, in virtual time", TESTING_GROUP),
    Command("bench", "bench", "measure a workload, or compare two configurations", TESTING_GROUP),
    Command("advance", "verb.advance", "let time pass in a cluster under test", TESTING_GROUP),
    Command("fault", "verb.fault", "make parts of a cluster under test fail", TESTING_GROUP),
    Command("up", "up", "start a cluster, and create it if it is new", CLUSTER_GROUP),
    Command("down", "down", "stop a cluster, and keep its data", CLUSTER_GROUP),
    Command("list", "clusters.listing", "list the clusters of this machine", CLUSTER_GROUP),
    Command("kind", "kind", "take the commands and configuration files of kind", CLUSTER_GROUP),
    Command("node-image", "kind.node.image", "build the node image with which kind runs Podium", CLUSTER_GROUP),
    Command("status", "status", "show the cluster's address, components and problems", CLUSTER_GROUP),
    Command("profile", "profile", "write a flame graph of the CPU time of each actor", CLUSTER_GROUP),
    Command("doctor", "doctor", "check this machine and a cluster, and suggest remedies", CLUSTER_GROUP),
    Command("service", "service", "install or uninstall a systemd unit that runs Podium", CLUSTER_GROUP),
    Command("token", "token", "create, list and delete the tokens by which machines join", CLUSTER_GROUP),
    Command("join", "join", "run a node of another machine's cluster on this one", CLUSTER_GROUP),
    Command("ui", "ui", "open the web page, logged in", CLUSTER_GROUP),
    Command("kubeconfig", "kubeconfig", "print or merge the kubeconfig", CLUSTER_GROUP),
    Command("certificate", "certificate", "check and rotate certificates and keys", CLUSTER_GROUP),
    Command("image", "image", "load, list and remove the images of the nodes", CLUSTER_GROUP),
    Command("backup", "backup", "create, list and restore backups of the cluster", CLUSTER_GROUP),
    Command("reset", "reset", "delete the cluster's data", CLUSTER_GROUP),
    Command("version", "version", "print the versions of the command and the server", CLUSTER_GROUP),
    Command("completion", "completion", "print the completion script for bash, zsh or fish", CLUSTER_GROUP),
    Command("store", "store", "manage the store: serve, check, repair, snapshots, members", CLUSTER_GROUP),
    Command("controller", "controller", "run your own controllers against any cluster", CLUSTER_GROUP),
)

VERBS: tuple[Command, ...] = (
    Command("get", "verb.get", "print objects as a table, YAML or JSON", OBJECTS_GROUP),
    Command("describe", "verb.describe", "show an object in detail, with its events", OBJECTS_GROUP),
    Command("apply", "verb.apply", "create or update objects from manifests", OBJECTS_GROUP),
    Command("create", "verb.creation.create", "create objects from manifests or arguments", OBJECTS_GROUP),
    Command("delete", "verb.delete", "delete objects by name, selector or manifest", OBJECTS_GROUP),
    Command("replace", "verb.replace", "replace objects with their manifests", OBJECTS_GROUP),
    Command("edit", "verb.edit", "edit an object in your editor", OBJECTS_GROUP),
    Command("patch", "verb.patch", "change fields of an object", OBJECTS_GROUP),
    Command("label", "verb.label_or_annotate", "set or remove labels", OBJECTS_GROUP),
    Command("annotate", "verb.label_or_annotate", "set or remove annotations", OBJECTS_GROUP),
    Command("scale", "verb.scale", "set the number of replicas", OBJECTS_GROUP),
    Command("set", "verb.set", "change images, environment variables or resources", OBJECTS_GROUP),
    Command("autoscale", "verb.creation.autoscale", "scale replicas by CPU load", OBJECTS_GROUP),
    Command("rollout", "verb.rollouts.rollout", "status, history, undo, restart, pause, resume", OBJECTS_GROUP),
    Command("run", "verb.creation.run", "run one pod from an image", OBJECTS_GROUP),
    Command("expose", "verb.creation.expose", "create a Service for a workload, pod or Service", OBJECTS_GROUP),
    Command("logs", "verb.containers.logs", "print the logs of containers", OBJECTS_GROUP),
    Command("exec", "verb.containers.exec", "run a command in a container", OBJECTS_GROUP),
    Command("attach", "verb.containers.attach", "connect to the program of a container", OBJECTS_GROUP),
    Command("cp", "verb.containers.cp", "copy files to or from a container", OBJECTS_GROUP),
    Command("port-forward", "verb.containers.port_forward", "forward local ports to a pod", OBJECTS_GROUP),
    Command("fork", "fork", "try a command on a simulated copy of a cluster", OBJECTS_GROUP),
    Command("why", "verb.why", "explain the state of an object: the root cause and what to do", OBJECTS_GROUP),
    Command("history", "verb.history", "show who changed an object, when, and which fields", OBJECTS_GROUP),
    Command("diff", "verb.diff", "show what changed since a moment, or what a manifest would change", OBJECTS_GROUP),
    Command("undelete", "verb.undelete", "create a deleted object again", OBJECTS_GROUP),
    Command("events", "verb.events", "list events, newest last", OBJECTS_GROUP),
    Command("top", "verb.top", "watch the cluster live, or show CPU and memory of pods or nodes", OBJECTS_GROUP),
    Command("wait", "verb.wait", "wait until a condition holds", OBJECTS_GROUP),
    Command("node", "verb.nodes.node", "add nodes to a simulated cluster", OBJECTS_GROUP),
    Command("cordon", "verb.nodes.cordon", "mark a node unschedulable", OBJECTS_GROUP),
    Command("uncordon", "verb.nodes.cordon", "mark a node schedulable", OBJECTS_GROUP),
    Command("drain", "verb.nodes.drain", "evict the pods of a node before maintenance", OBJECTS_GROUP),
    Command("taint", "verb.nodes.taint", "set or remove taints of nodes", OBJECTS_GROUP),
    Command("auth", "verb.auth", "show who you are and what you may do", OBJECTS_GROUP),
    Command("api-resources", "verb.api_resources", "list the resources that the server serves", OBJECTS_GROUP),
    Command("api-versions", "verb.api_versions", "list the API versions that the server serves", OBJECTS_GROUP),
    Command("cluster-info", "verb.cluster_info", "print the addresses of the server and its add-ons", OBJECTS_GROUP),
    Command("explain", "verb.explain", "describe the fields of a kind", OBJECTS_GROUP),
)


def list_actions(parser: argparse.ArgumentParser) -> list[argparse.Action]:
    """The parser's actions. They are found by their type, because the name of their list is private."""
    lists = (value for value in vars(parser).values() if isinstance(value, list))
    return [item for items in lists for item in items if isinstance(item, argparse.Action)]


def list_subparsers(action: argparse.Action) -> list[argparse.ArgumentParser]:
    choices = action.choices.values() if isinstance(action.choices, dict) else ()
    return [choice for choice in choices if isinstance(choice, argparse.ArgumentParser)]
