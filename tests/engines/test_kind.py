"""An ordinary user runs the real kind with Podium's node image: ``make test-engines ARGS="--engine docker-kind"``."""

import os
import signal
import subprocess
from pathlib import Path

import pytest

from tests.e2e.images import IMAGE, require_docker
from tests.e2e.ordinary import ordinary_user
from tests.e2e.separate_engine import BASE_SETTINGS
from tests.engines.kind_tools import PRELUDE, TOOLS, prepare_kind_tools
from tests.support.polling import block_until

pytestmark = [pytest.mark.engines, pytest.mark.timeout(1200)]
CREATE = f"""
mkdir site volumes; echo hello > site/index.html
create --wait 5m <<EOF
networking: {{podSubnet: 192.168.0.0/16, serviceSubnet: 10.111.0.0/16}}
featureGates: {{ContainerStopSignals: true}}
containerdConfigPatches:
- |
  [plugins."io.containerd.grpc.v1.cri"]
  max_container_log_line_size = 7000
nodes:
- role: control-plane
  extraPortMappings: [{{containerPort: 30080, hostPort: 8001}}, {{containerPort: 80, hostPort: 8003}}]
  kubeadmConfigPatches:
  - '{{kind: KubeletConfiguration, maxPods: 77, serializeImagePulls: false}}'
  - '{{kind: KubeProxyConfiguration, metricsBindAddress: 0.0.0.0}}'
- role: worker
  labels: {{tier: web}}
  extraPortMappings: [{{containerPort: 82, hostPort: 8002}}]
  extraMounts:
  - {{hostPath: ./site, containerPath: /srv/site}}
  - {{hostPath: ./volumes, containerPath: /var/local-path-provisioner}}
EOF
kind load docker-image {IMAGE}
kubectl apply -f - <<EOF
apiVersion: v1
kind: Pod
metadata: {{name: web, labels: {{app: web}}}}
spec:
  os: {{name: linux}}
  nodeSelector: {{tier: web}}
  containers:
  - name: web
    image: {IMAGE}
    command: [sh, -c, "echo started | busybox tee /node/written; exec httpd -f -p 8080 -h /www"]
    ports: [{{containerPort: 8080, hostPort: 82}}]
    lifecycle: {{stopSignal: SIGUSR1}}
    resources: {{limits: {{memory: 64Mi}}}}
    volumeMounts: [{{name: site, mountPath: /www}}, {{name: node, mountPath: /node}}]
  volumes: [{{name: site, hostPath: {{path: /srv/site}}}}, {{name: node, hostPath: {{path: /etc}}}}]
EOF
kubectl create service nodeport web --tcp 80:8080 --node-port 30080
kubectl run client --image {IMAGE} --overrides '{{"spec": {{"nodeName": "kind-control-plane"}}}}' -- sleep 9999
ready pods --all
"""


@pytest.fixture(scope="module")
def shell():
    """Runs a script as a member of the group docker, who has built the image, and returns the words of its output."""
    require_docker()
    subprocess.run(["docker", "import", *BASE_SETTINGS, prepare_kind_tools(), "podium.test/base"], check=True)
    with ordinary_user(docker=True) as user:
        variables = {"PATH": f"{TOOLS}:{os.environ['PATH']}", "PYTHON": user.python, "HOME": str(user.home)}
        environment = user.environment | variables | {"KUBECONFIG": f"{user.home}/kubeconfig"}

        def run(script):
            command = [*user.switch, "bash", "-ec", PRELUDE + script]
            return subprocess.check_output(command, cwd=user.home, env=environment, text=True).split()

        assert run("podium node-image --base podium.test/base") == ["podium-node:v1.37"]
        yield run
        run("kind delete clusters --all")


@pytest.fixture(scope="module")
def cluster(shell):
    shell(CREATE)
    return shell


def test_a_loaded_image_answers_at_mapped_ports_and_across_nodes(cluster):
    assert cluster("retry fetch 8001; retry fetch 8002; retry call client web") == ["hello"] * 3


def test_a_write_to_a_host_path_stays_in_its_node(cluster):
    script = "docker exec kind-worker cat /etc/written; docker exec kind-control-plane test ! -e /etc/written"
    assert cluster(script) == ["started"]
    assert not Path("/etc/written").exists()


def test_subnets_gates_and_patches_take_effect(cluster):
    script = """
    kubectl get nodes -o jsonpath='{..podCIDR} {..capacity.pods} '
    kubectl get service kubernetes -o jsonpath='{..clusterIP} '
    kubectl get pod web -o jsonpath='{.spec..stopSignal} '
    docker exec kind-worker crictl info -o go-template --template '{{.config.maxContainerLogLineSize}}'
    """
    assert cluster(script) == ["192.168.0.0/24", "192.168.1.0/24", "77", "77", "10.111.0.1", "SIGUSR1", "7000"]


def test_podiums_commands_work_with_kinds_kubeconfig(cluster):
    assert "serializeImagePulls: no effect" in " ".join(cluster("podium why"))
    assert "podium-admin" in cluster("podium history pod/client")
    server, link = cluster("kubectl config view --minify -o jsonpath='{..server} '; podium ui --print")
    assert link.startswith(f"{server}/ui/#login=")


def test_a_node_has_the_usual_programs_and_paths(cluster):
    cluster(f"""
    docker tag {IMAGE} archived:1; docker save archived:1 > image.tar
    kind load image-archive image.tar --nodes kind-worker
    docker exec kind-worker ctr -n k8s.io images list | grep archived:1
    fails docker exec kind-control-plane crictl inspecti archived:1
    docker exec kind-worker ls /var/lib/kubelet/plugins_registry/ /var/lib/kubelet/device-plugins/kubelet.sock
    kind export logs logs
    grep started logs/kind-worker/pods/default_web_*/web/0.log
    test -s logs/kind-worker/kubelet.log
    for node in $(kind get nodes); do kubectl get --raw /api/v1/nodes/$node/proxy/logs/ | grep services; done
    kubectl get --raw /api/v1/nodes/kind-worker/proxy/logs/services/containerd/current | grep -c containerd
    """)


def test_podium_loads_an_image_into_every_node(cluster):
    cluster(f"""
    docker tag {IMAGE} everywhere:1; podium image load everywhere:1
    for node in kind-control-plane kind-worker; do docker exec $node crictl inspecti everywhere:1; done
    """)


def test_a_pod_has_the_defaults_of_kinds_own_image(cluster):
    script = (
        "kubectl exec web -- sh -c 'busybox grep Seccomp: /proc/1/status; cat /proc/sys/net/ipv4/ip_unprivileged_*'"
    )
    assert cluster(script) == ["Seccomp:", "0", "0"]


def test_the_files_of_a_claim_are_in_the_folder_that_is_mounted_for_kinds_provisioner(cluster):
    script = f"""
    echo '{{"apiVersion": "v1", "kind": "Pod", "metadata": {{"name": "writer"}}, "spec": {{"restartPolicy": "Never",
        "containers": [{{"name": "writer", "image": "{IMAGE}", "command": ["sh", "-c", "echo kept > /data/file"],
            "volumeMounts": [{{"name": "data", "mountPath": "/data"}}]}}],
        "volumes": [{{"name": "data", "ephemeral": {{"volumeClaimTemplate": {{"spec": {{
            "accessModes": ["ReadWriteOnce"], "resources": {{"requests": {{"storage": "1Mi"}}}}}}}}}}}}]}}}}' |
        kubectl create -f - >&2
    retry sh -c 'grep kept volumes/*/file'
    kubectl delete pod writer >&2; retry fails sh -c 'ls volumes/*'
    """
    assert cluster(script) == ["kept"]


def test_kinds_recipe_for_a_local_registry_works(cluster):
    cluster(f"""
    echo '{{version: 0.1, storage: {{inmemory: {{}}}}, http: {{addr: ":5000"}}}}' > registry.yaml
    docker run -d -p 127.0.0.1:5001:5000 --name kind-registry -e OTEL_TRACES_EXPORTER=none -v /:/machine:ro,rslave \\
        {IMAGE} busybox chroot /machine /usr/bin/docker-registry serve $PWD/registry.yaml
    trap 'docker rm -f kind-registry' EXIT
    docker exec kind-worker mkdir -p /etc/containerd/certs.d/localhost:5001
    echo '[host."http://kind-registry:5000"]' |
        docker exec -i kind-worker cp /dev/stdin /etc/containerd/certs.d/localhost:5001/hosts.toml
    docker network connect kind kind-registry
    docker tag {IMAGE} localhost:5001/app:1; retry docker push localhost:5001/app:1
    kubectl run pulled --image localhost:5001/app:1 -- sleep 9999; ready pod/pulled
    """)


def test_an_edit_of_the_corefile_survives_a_restart_and_the_setting_dns_applies(cluster):
    cluster("""
    kubectl -n kube-system get configmap coredns -o yaml |
        sed 's/^ *ready$/&\\n        rewrite name edited.test web.default.svc.cluster.local/' | kubectl replace -f -
    docker exec kind-control-plane sed -i 's/^  hosts:/&\\n    set.test: web.default.svc.cluster.local/' \\
        /etc/kubernetes/podium.yaml
    docker exec kind-control-plane systemctl restart kubelet
    retry kubectl -n kube-system rollout restart deployment coredns
    kubectl -n kube-system rollout status deployment coredns --timeout 5m
    retry call client edited.test.; retry call client set.test.
    kubectl exec client -- busybox nslookup -type=a kind-worker.
    """)


def test_coredns_and_the_proxy_of_a_worker_serve_their_metrics(cluster):
    cluster("""
    retry call client kube-dns.kube-system:9153/metrics | grep -c coredns_build_info
    retry call client kind-worker.:10249/metrics | grep -c kubeproxy_sync_proxy_rules
    """)


def test_the_runtime_has_the_features_of_containerd_2_and_a_dump_that_any_kind_reads(cluster):
    cluster("""
    docker exec kind-worker crictl info > info
    for feature in enableCDI user_?namespaces recursive_?read_?only_?mounts; do grep -Ei "$feature.: true" info; done
    docker exec kind-worker containerd config dump | grep -x 'version = 2'
    """)


def test_a_network_policy_holds_across_nodes(cluster):
    cluster("""
    retry call client web
    echo '{"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "web"},
        "spec": {"ingress": [{"from": [{"podSelector": {"matchLabels": {"allowed": "yes"}}}]}]}}' | kubectl apply -f -
    trap 'kubectl delete networkpolicy web' EXIT
    retry fails call client web
    kubectl label pod client allowed=yes; retry call client web
    """)


def test_an_ingress_works_until_a_controller_takes_it_and_the_port(cluster):
    script = f"""
    kubectl create ingress web --rule '/*=web:80' >&2; retry fetch 8003
    echo '{{"apiVersion": "networking.k8s.io/v1", "kind": "IngressClass", "metadata": {{"name": "nginx"}},
        "spec": {{"controller": "k8s.io/ingress-nginx"}}}}' | kubectl create -f - >&2
    retry fails fetch 8003
    kubectl run controller --image {IMAGE} \\
        --overrides '{{"spec": {{"nodeName": "kind-control-plane", "hostNetwork": true}}}}' \\
        -- sh -c 'echo controller > /www/index.html; exec httpd -f -p 80 -h /www' >&2
    retry fetch 8003
    kubectl get ingress web -o jsonpath='{{.spec.ingressClassName}}{{..ip}}'
    """
    assert cluster(script) == ["hello", "controller"]


def test_nodes_return_with_swapped_addresses_and_without_the_token(cluster):
    list_addresses = """kubectl get nodes -o jsonpath='{..addresses[?(@.type=="InternalIP")].address}'"""
    before = cluster(list_addresses)
    order = "kind-worker kind-control-plane" if before == sorted(before) else "kind-control-plane kind-worker"
    script = f"""
    kubectl -n kube-system delete secret bootstrap-token-abcdef --ignore-not-found >&2
    docker stop kind-control-plane kind-worker >&2
    docker start {order} >&2
    retry fetch 8001; retry call client web
    kubectl -n kube-system get secrets --field-selector type=bootstrap.kubernetes.io/token -o name
    """
    assert cluster(script) == ["hello", "hello"]
    assert cluster(list_addresses) == before[::-1]


def test_the_cluster_returns_after_a_restart_of_docker(cluster):
    pid = int(Path("/run/docker.pid").read_text())
    os.kill(pid, signal.SIGTERM)
    block_until(lambda: not Path(f"/proc/{pid}").exists(), timeout_seconds=120)
    assert cluster("retry fetch 8001; retry call client web") == ["hello", "hello"]


def test_without_the_default_network_a_single_node_waits_for_another_plugin_and_enforces_policies(shell):
    script = f"""
    export KUBECONFIG=$PWD/other KIND_CLUSTER_NAME=other
    trap 'kind delete cluster' EXIT
    podium node-image --base podium.test/base --kubernetes-version 1.34 >&2
    echo 'networking: {{disableDefaultCNI: true}}' | create --image podium-node:v1.34
    podium token list | grep -E 'abcdef +in [1-5] min' >&2
    kind load docker-image {IMAGE}; ready pods -n kube-system -l k8s-app=kube-proxy
    kubectl get --raw /version | grep -Eo '"emulationMinor": ?"34"' >&2
    kubectl get nodes -o jsonpath='{{..conditions[-1:].status}} '
    echo '{{"cniVersion": "0.4.0", "name": "own", "type": "ptp",
        "ipam": {{"type": "host-local", "subnet": "10.9.9.0/24"}}}}' |
        docker exec -i other-control-plane cp /dev/stdin /etc/cni/net.d/10-own.conf
    for pod in web client; do kubectl run $pod --image {IMAGE} -- httpd -f -h /etc >&2; done; ready pods --all
    address=$(kubectl get pod web -o jsonpath='{{.status.podIP}}'); echo ${{address%.*}}
    SECONDS=0; retry call client $address/hostname
    echo '{{"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {{"name": "closed"}}}}' |
        kubectl create -f - >&2
    retry fails call client $address/hostname
    """
    assert shell(script) == ["False", "10.9.9", "web"]


def test_a_base_that_cannot_supply_the_programs_keeps_the_built_in_dns_and_says_so(shell):
    shell(f"""
    export KUBECONFIG=$PWD/bare KIND_CLUSTER_NAME=bare
    trap 'kind delete cluster' EXIT
    printf 'FROM podium.test/base\\nRUN cd /usr/local/bin && rm co* ctr runc && ln -s /bin/false curl' |
        docker build --tag podium.test/bare -
    podium node-image --base podium.test/bare --tag bare:1 2> notes; grep 'could not supply CoreDNS' notes
    kind create cluster --image bare:1; kind load docker-image {IMAGE}
    kubectl run client --image {IMAGE} -- sleep 9999; ready pod/client
    kubectl exec client -- busybox nslookup -type=a kubernetes.default.svc.cluster.local.
    podium why | grep 'could not supply containerd 2'
    """)


def test_a_patch_that_containerd_2_would_ignore_selects_the_older_containerd(shell):
    shell(f"""
    export KUBECONFIG=$PWD/older KIND_CLUSTER_NAME=older
    trap 'kind delete cluster' EXIT
    create <<EOF
containerdConfigPatches:
- |
  [plugins."io.containerd.grpc.v1.cri".registry.configs."registry.test".tls]
  insecure_skip_verify = true
EOF
    kind load docker-image {IMAGE}; ready pods -n kube-system --all
    docker exec older-control-plane crictl info | grep '"insecure_skip_verify": true'
    podium why | grep "Debian's containerd"
    """)
