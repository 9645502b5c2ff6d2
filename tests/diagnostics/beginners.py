"""Broken set-ups after public questions of beginners, and healthy ones, for a node with the process runtime.

A source is the GitHub thread that describes the mistake. The manifests are our own, with the built-in images.
"""

from typing import NamedTuple


class SetUp(NamedTuple):
    name: str
    objects: list[dict]
    cause: str = ""
    """A pattern for the text that names the cause; "" for a healthy set-up."""
    source: str = ""


def build(kind, name, version="v1", **fields):
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, **fields}


def template(app="web", image="podium/web", spec=None, **container):
    containers = [{"name": "main", "image": image, **container}]
    pod_spec = {"containers": containers, "terminationGracePeriodSeconds": 1, **(spec or {})}
    return {"metadata": {"labels": {"app": app}}, "spec": pod_spec}


def deployment(replicas=1, kind="Deployment", more=None, **pod):
    spec = {"selector": {"matchLabels": {"app": "web"}}, "template": template(**pod), **(more or {})}
    return build(kind, "web", "apps/v1", spec=spec if kind == "DaemonSet" else spec | {"replicas": replicas})


def shell(script):
    return {"image": "podium/sh", "command": ["sh", "-c", script]}


def job_spec(script):
    return {"backoffLimit": 0, "template": template(spec={"restartPolicy": "Never"}, **shell(script))}


def service(port=80, target=8080, **spec):
    ports = [{"port": port, "targetPort": target}]
    return build("Service", "web", spec={"selector": {"app": "web"}, "ports": ports, **spec})


def ingress(host, backend="web", port=80, **spec):
    path = {"path": "/", "pathType": "Prefix", "backend": {"service": {"name": backend, "port": {"number": port}}}}
    rules = [{"host": f"{host}.localhost", "http": {"paths": [path]}}]
    return build("Ingress", "web", "networking.k8s.io/v1", spec={"rules": rules, **spec})


def claim(size="1Mi", **spec):
    resources = {"requests": {"storage": size}}
    return build(
        "PersistentVolumeClaim", "data", spec={"accessModes": ["ReadWriteOnce"], "resources": resources, **spec}
    )


def mounting(**source):
    return deployment(volumeMounts=[{"name": "v", "mountPath": "/data"}], spec={"volumes": [{"name": "v", **source}]})


def autoscaler():
    target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
    return build("HorizontalPodAutoscaler", "web", "autoscaling/v2", spec={"maxReplicas": 2, "scaleTargetRef": target})


def binding(namespace=None):
    subject = {"kind": "ServiceAccount", "name": "robot"} | ({"namespace": namespace} if namespace else {})
    role = {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "view"}
    return build("RoleBinding", "robot", "rbac.authorization.k8s.io/v1", subjects=[subject], roleRef=role)


def probe(port=8080, **settings):
    return {"httpGet": {"path": "/healthz", "port": port}, "periodSeconds": 3, **settings}


def from_secret(key):
    return [{"name": "PASSWORD", "valueFrom": {"secretKeyRef": {"name": "login", "key": key}}}]


def init_container(script):
    return {"initContainers": [{"name": "prepare", **shell(script)}]}


WEB = deployment(readinessProbe=probe())
USES_CLAIM = mounting(persistentVolumeClaim={"claimName": "data"})
LOGIN = build("Secret", "login", stringData={"password": "x"})
SETTINGS = build("ConfigMap", "settings", data={"mode": "x"})
ROBOT = build("ServiceAccount", "robot")
APART = [{"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": {"app": "web"}}}]
ANTI_AFFINITY = {"affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": APART}}}
SMALL_VOLUME = {
    "capacity": {"storage": "10Gi"},
    "accessModes": ["ReadWriteOnce"],
    "storageClassName": "manual",
    "hostPath": {"path": "/nonexistent"},
}
CLOUD_CLASS = build("StorageClass", "fast", "storage.k8s.io/v1", provisioner="kubernetes.io/gce-pd")
BAD_TLS = build("Secret", "tls", type="kubernetes.io/tls", stringData={"tls.crt": "x", "tls.key": "x"})
TLS = [{"secretName": "tls"}]
QUOTA = build("ResourceQuota", "memory", spec={"hard": {"requests.memory": "1Gi"}})
BUDGET = {"minAvailable": 1, "selector": {"matchLabels": {"app": "web"}}}
NIGHTLY = {"schedule": "0 3 29 2 *", "jobTemplate": {"spec": job_spec("true")}}

# fmt: off
BROKEN = (
    SetUp("exposed-on-another-port", [deployment(), service(18082, 18082, type="NodePort")],
          "refuses connections", "kubernetes/minikube#13026"),
    SetUp("declared-port-is-wrong", [deployment(ports=[{"containerPort": 9500}]), service(9500, 9500)],
          "refuses connections", "kubernetes/minikube#3125"),
    SetUp("selector-has-another-label", [WEB, service(selector={"app": "web", "tier": "app"})],
          "no pod has the labels", "kubernetes/kubernetes#122212"),
    SetUp("config-map-misnamed", [SETTINGS, mounting(configMap={"name": "config-volume"})],
          'config-volume" not found', "OpenShiftDemos/gogs-openshift-docker#3"),
    SetUp("secret-volume-missing", [mounting(secret={"secretName": "keys"})],
          'keys" not found', "openshift/origin#6859"),
    SetUp("secret-key-missing", [LOGIN, deployment(env=from_secret("VALUE"))],
          "find key VALUE", "shieldworks/aegis#293"),
    SetUp("init-secret-missing",
          [deployment(spec={"initContainers": [{"name": "prepare", "env": from_secret("password"), **shell("true")}]})],
          'login" not found', "ibm-cloud-labs/iks-handson#7"),
    SetUp("runs-as-root", [deployment(securityContext={"runAsNonRoot": True, "runAsUser": 0})],
          "runAsNonRoot", "eclipse-packages/packages#402"),
    SetUp("tool-image-exits", [deployment(**shell("echo usage"))],
          "ends by itself", "lachie83/k8s-kubectl#116"),
    SetUp("account-missing", [deployment(spec={"serviceAccountName": "homepage"})],
          'homepage" not found', "jameswynn/helm-charts#14"),
    SetUp("daemon-account-missing", [deployment(kind="DaemonSet", spec={"serviceAccountName": "fluentd"})],
          'fluentd" not found', "fabric8io/fabric8#5972"),
    SetUp("quota-needs-requests", [QUOTA, deployment()],
          "must specify requests.memory", "SREGym/SREGym#880"),
    SetUp("binding-in-other-namespace", [ROBOT, binding("ingress-controller")],
          "does not exist in ingress-controller", "jcmoraisjr/haproxy-ingress#249"),
    SetUp("crashes-without-permission", [deployment(**shell("echo 'error: services is forbidden'; exit 255"))],
          "services is forbidden", "jcmoraisjr/haproxy-ingress#603"),
    SetUp("claim-without-class", [claim(storageClassName=""), USES_CLAIM],
          "waits for a PersistentVolume", "hashicorp/consul-helm#48"),
    SetUp("cloud-provisioner", [CLOUD_CLASS, claim(storageClassName="fast")],
          "gce", "kubernetes/kubernetes#106040"),
    SetUp("volume-too-small",
          [build("PersistentVolume", "small", spec=SMALL_VOLUME), claim("20Gi", storageClassName="manual"), USES_CLAIM],
          "10Gi", "kubeflow/kubeflow#3481"),
    SetUp("autoscaler-without-requests", [WEB, autoscaler()],
          "missing request for cpu", "kubernetes/minikube#1095"),
    SetUp("anti-affinity-on-one-node", [deployment(2, spec=ANTI_AFFINITY)],
          "(?i)anti-?affinity", "hashicorp/consul-helm#493"),
    SetUp("host-port-twice", [deployment(2, ports=[{"containerPort": 8080, "hostPort": 18080}])],
          "18080", "datawire/edge-stack#2"),
    SetUp("node-label-missing", [deployment(spec={"nodeSelector": {"ingress-ready": "true"}})],
          "ingress-ready", "kubernetes-sigs/kind#1552"),
    SetUp("liveness-on-wrong-port", [deployment(livenessProbe=probe(80))],
          "livenessProbe", "kubernetes/kubernetes#24306"),
    SetUp("readiness-on-wrong-port", [deployment(readinessProbe=probe(80)), service()],
          "readinessProbe", "kubernetes/kubernetes#26260"),
    SetUp("slow-start-is-killed",
          [deployment(livenessProbe={"exec": {"command": ["false"]}, "periodSeconds": 2}, **shell("sleep 600"))],
          "livenessProbe", "kubernetes/kubernetes#62594"),
    SetUp("tls-secret-misnamed", [WEB, service(), ingress("a", tls=TLS)],
          "secret/tls .*does not exist", "kubernetes/ingress-nginx#3834"),
    SetUp("tls-secret-malformed", [WEB, service(), BAD_TLS, ingress("b", tls=TLS)],
          "secret/tls cannot be used", "kubernetes/ingress-nginx#4979"),
    SetUp("backend-missing", [WEB, service(), ingress("c", "frontend")],
          "service/frontend, which does not exist", "rancher/rke2#10677"),
    SetUp("backend-port-wrong", [WEB, service(), ingress("d", port=443)],
          "port 443", "goauthentik/authentik#2390"),
    SetUp("no-ingress-controller", [WEB, service(), ingress("e", ingressClassName="haproxy")],
          "ingressclass/haproxy", "kubernetes/kubeadm#572"),
    SetUp("nginx-without-an-engine", [deployment(image="nginx"), service(80, 80)],
          "process runtime", "kubernetes/minikube#8503"),
)
HEALTHY = (
    SetUp("deployment", [deployment(2)]),
    SetUp("probed-service", [WEB, service()]),
    SetUp("node-port", [deployment(ports=[{"name": "http", "containerPort": 8080}]),
                        service(target="http", type="NodePort")]),
    SetUp("load-balancer", [WEB, service(8081, type="LoadBalancer")]),
    SetUp("ingress", [WEB, service(), ingress("f")]),
    SetUp("stateful-set", [deployment(kind="StatefulSet", more={"serviceName": "web"}), service(clusterIP="None")]),
    SetUp("daemon-set", [deployment(kind="DaemonSet")]),
    SetUp("completed-job", [build("Job", "once", "batch/v1", spec=job_spec("true"))]),
    SetUp("running-job", [build("Job", "long", "batch/v1", spec=job_spec("sleep 3600"))]),
    SetUp("cron-job", [build("CronJob", "nightly", "batch/v1", spec=NIGHTLY)]),
    SetUp("configured", [SETTINGS, LOGIN, deployment(env=from_secret("password"))]),
    SetUp("claim-in-use", [claim(), USES_CLAIM]),
    SetUp("claim-not-used-yet", [claim()]),
    SetUp("init-container", [deployment(spec=init_container("true"))]),
    SetUp("autoscaled", [deployment(resources={"requests": {"cpu": "100m"}}), autoscaler()]),
    SetUp("scaled-to-zero", [deployment(0)]),
    SetUp("budget", [WEB, build("PodDisruptionBudget", "web", "policy/v1", spec=BUDGET)]),
    SetUp("bound-account", [ROBOT, binding(), deployment(spec={"serviceAccountName": "robot"})]),
    SetUp("external-name", [build("Service", "db", spec={"type": "ExternalName", "externalName": "db.example"})]),
    SetUp("within-quota", [QUOTA, deployment(resources={"requests": {"memory": "32Mi"}, "limits": {"cpu": "1"}})]),
)
# fmt: on
