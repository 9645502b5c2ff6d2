"""Generates the scenario of a seed.

The outcome must not depend on timing. Programs therefore exit at once or when a step says so, and no container
restarts so often that its back-off exceeds the time for which a recording waits.
"""

from random import Random

from tests.differential.pods.scenario import MISSING_IMAGE, MISSING_PROGRAM, Object, Scenario, Step, read_variable
from tests.e2e.images import IMAGE, USERS

PROGRAM = ["busybox", "sh", "/journal/program.sh"]
FINALIZER = "example.com/keep-status"
GRACE_SECONDS = 6
RULE_EXIT_CODE = 42
VARIABLES = [
    {"name": "COPY", "value": "$(NAME)-$$(NAME)-$(UNKNOWN)-$(LATER)"},
    {"name": "LATER", "value": "two words"},
    {"name": "EMPTY", "value": ""},
    {"name": "POD", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}},
    {"name": "LABEL", "valueFrom": {"fieldRef": {"fieldPath": "metadata.labels['absent']"}}},
    {"name": "MEMORY", "valueFrom": {"resourceFieldRef": {"resource": "requests.memory", "divisor": "1Mi"}}},
    {"name": "OPTIONAL", "valueFrom": {"configMapKeyRef": {"name": "absent", "key": "a", "optional": True}}},
    {"name": "HOME", "value": "/journal"},
    {"name": "KUBERNETES_PORT", "value": "overridden"},
]
COMMANDS = ["echo out; echo err >&2; exit 3", "echo $NAME $COPY; pwd", "kill -9 $$", "cat", MISSING_PROGRAM]


def generate_scenario(seed: int) -> Scenario:
    random = Random(seed)
    init_names = random.sample(["setup", "proxy", "migrate"], random.choice([0, 0, 1, 1, 2]))
    main_names = random.sample(["web", "app"], random.choice([1, 1, 2]))
    spec: Object = {
        "restartPolicy": random.choice(["Always", "OnFailure", "Never"]),
        "terminationGracePeriodSeconds": GRACE_SECONDS,
        "automountServiceAccountToken": False,
        "dnsPolicy": "Default",
        "initContainers": [build_init_container(random, name, 8080 + n) for n, name in enumerate(init_names)],
        "containers": [build_main_container(random, name, 8090 + n) for n, name in enumerate(main_names)],
    }
    metadata = {"name": f"pod-{seed}", "finalizers": [FINALIZER] if random.random() < 0.8 else []}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}
    containers = [*spec["initContainers"], *spec["containers"]]
    steps = [draw_step(random, random.choice(containers)) for _ in range(random.choice([1, 2, 2]))]
    steps.insert(
        random.randint(0, len(steps)), Step("exec", random.choice(containers)["name"], random.choice(COMMANDS))
    )
    return Scenario(seed, pod, [Step("create"), *steps, Step("delete")])


def build_container(name: str, runs: str, on_term: str = "0") -> Object:
    variables = {"NAME": name, "RUNS": runs, "ON_TERM": on_term}
    return {
        "name": name,
        "image": IMAGE,
        "imagePullPolicy": "Never",
        "command": PROGRAM,
        "env": [{"name": name, "value": value} for name, value in variables.items()],
        "volumeMounts": [{"name": "journal", "mountPath": "/journal"}],
    }


def set_variable(container: Object, name: str, value: object) -> None:
    if not read_variable(container, name):
        container["env"].append({"name": name, "value": str(value)})


def build_init_container(random: Random, name: str, port: int) -> Object:
    if random.random() < 0.5:
        return build_server(random, name, port) | {"restartPolicy": "Always"}
    container = build_container(name, random.choice(["0", "0", "0", "0", "1 0", "1 1 0", "2", "wait"]))
    add_common_fields(random, container)
    return container


def build_main_container(random: Random, name: str, port: int) -> Object:
    if random.random() < 0.7:
        container = build_server(random, name, port)
    else:
        container = build_container(name, random.choice(["0", "0", "1", "1 0", "3 wait", "0 wait"]))
    add_common_fields(random, container)
    return container


def add_common_fields(random: Random, container: Object) -> None:
    """Restart policies and rules, termination messages, and a program or an image that does not exist."""
    if random.random() < 0.3:
        container["restartPolicy"] = random.choice(["Never", "Never", "OnFailure"])
        if random.random() < 0.7:
            codes = {"operator": "In", "values": [RULE_EXIT_CODE]}
            action = random.choice(["Restart", "RestartAllContainers"])
            container["restartPolicyRules"] = [{"action": action, "exitCodes": codes}]
    if random.random() < 0.15:
        set_variable(container, "MESSAGE", "last words")
    if random.random() < 0.15:
        container["terminationMessagePolicy"] = "FallbackToLogsOnError"
    if random.random() < 0.05:
        container["command"] = [MISSING_PROGRAM]
    elif random.random() < 0.03:
        container["image"] = MISSING_IMAGE


def build_server(random: Random, name: str, port: int) -> Object:
    """A container that runs until a step ends it, with probes, hooks and variables."""
    container = build_container(name, "wait", random.choice(["0", "0", "0", "0", "7", "ignore", "default"]))
    container["ports"] = [{"name": name, "containerPort": port}]
    if random.random() < 0.4:
        container["env"] += random.sample(VARIABLES, 4)
        container["args"] = ["$(NAME)", "$$(NAME)", "$(LATER)", ""]
        container["resources"] = {"requests": {"memory": "10M"}}
    if random.random() < 0.2:
        container["workingDir"] = "/journal"
    if random.random() < 0.3:
        set_variable(container, "HAS_CHILD", 1)
    for kind in ("startup", "liveness", "readiness"):
        if random.random() < 0.22:
            container[f"{kind}Probe"] = build_probe(random, container, kind, port)
    if "exec" in container.get("startupProbe", ()) and random.random() < 0.5:
        set_variable(container, "FAILS_STARTUP", 1)
    for kind in ("postStart", "preStop"):
        if random.random() < 0.22:
            container.setdefault("lifecycle", {})[kind] = build_hook(random, container, kind, port)
    return container


def build_probe(random: Random, container: Object, kind: str, port: int) -> Object:
    timing = {"initialDelaySeconds": 3, "periodSeconds": 3, "timeoutSeconds": 10, "failureThreshold": 2}
    if random.random() < 0.45:
        return timing | {"exec": {"command": [*PROGRAM, "probe", kind, "$(NAME)", "$(POD)", "$$(NAME)"]}}
    if random.random() < 0.2:
        set_variable(container, "SERVES", port)
        return timing | {"tcpSocket": {"port": port}}
    return timing | {"httpGet": build_request(random, container, kind, random.choice([port, container["name"]]))}


def build_request(random: Random, container: Object, kind: str, port: int | str) -> Object:
    set_variable(container, "SERVES", container["ports"][0]["containerPort"])
    headers = random.choice([{}, {}, {"X-Check": "a b"}, {"Host": "shop.test", "Accept": ""}, {"user-agent": "own"}])
    path = random.choice([f"/{kind}", kind, f"/{kind}?full=1&name=a%2Fb"])
    return {"path": path, "port": port, "httpHeaders": [{"name": name, "value": headers[name]} for name in headers]}


def build_hook(random: Random, container: Object, kind: str, port: int) -> Object:
    outcome = random.choice(["ok", "ok", "fail", "sleep", *(("hang", "http", "http") if kind == "preStop" else ())])
    if outcome == "sleep":
        return {"sleep": {"seconds": 1}}
    if outcome == "http":
        return {"httpGet": build_request(random, container, kind, port)}
    return {"exec": {"command": [*PROGRAM, kind, outcome, "$(NAME)"]}}


def draw_step(random: Random, container: Object) -> Step:
    name = container["name"]
    steps = [Step("exit", name, code) for code in ("0", "0", "1", "1")]
    steps += [Step("image", name, image) for image in (USERS, USERS)]
    steps += [Step("deadline"), Step("debug", name)]
    if random.random() < 0.4:
        steps.append(Step("image", name, MISSING_IMAGE))
    if "restartPolicyRules" in container:
        steps += 10 * [Step("exit", name, str(RULE_EXIT_CODE))]
    for kind in ("liveness", "readiness"):
        if container.get(f"{kind}Probe", {}).keys() & {"exec", "httpGet"}:
            steps += 8 * [Step("fail", name, kind)]
    return random.choice(steps)
