"""Add-ons run on the node image from their own manifests, in which only the images are changed.

The tests need the packages seaweedfs, redis-server and kubernetes-server of conda-forge on the PATH.
"""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.e2e.binaries import needs_program, require_binary
from tests.e2e.images import IMAGE, require_docker
from tests.engines.kind_tools import PRELUDE, TOOLS, prepare_kind_tools
from tests.operators.building import GoModule, GoProject, import_busybox_image

pytestmark = [pytest.mark.operators, pytest.mark.timeout(3600)]
METALLB = GoProject("go.universe.tf/metallb", "v0.16.2")
VELERO = GoProject("github.com/vmware-tanzu/velero", "v1.18.3", ("k8s.io/cli-runtime v0.33.13",))
VELERO_AWS = GoProject("github.com/vmware-tanzu/velero-plugin-for-aws", "v1.14.3")
ARGO = GoProject(
    "github.com/argoproj/argo-cd/v3", "v3.5.0", ("github.com/argoproj/argo-cd/gitops-engine e95e1be88a2d",)
)
VCLUSTER = GoProject("github.com/loft-sh/vcluster", "v0.36.0")
ETCD = GoModule("go.etcd.io/etcd/server/v3", "v3.7.3", shared=False)
FUNCTIONS = f"""
trap 'jobs -p | xargs -r kill -9' EXIT
machine() {{ docker inspect add-ons-control-plane --format '{{{{.NetworkSettings.Networks.kind.Gateway}}}}'; }}
deployed() {{ kubectl -n $1 rollout status deployments,daemonsets,statefulsets --timeout 10m; SECONDS=0; }}
serve() {{ kubectl run web --image {IMAGE} --port 80 --expose "$@" -- httpd -f -h /etc; }}
"""


@pytest.fixture(scope="module")
def shell(tmp_path_factory):
    """Runs a script with a kind cluster. The script fails at its first failing command."""
    require_docker()
    folder = tmp_path_factory.mktemp("add-ons")
    variables = {"PATH": f"{TOOLS}:{os.environ['PATH']}", "PYTHON": sys.executable, "KIND_CLUSTER_NAME": "add-ons"}
    environment = os.environ | variables | {"KUBECONFIG": f"{folder}/kubeconfig"}

    def run(script):
        subprocess.run(["bash", "-exc", PRELUDE + FUNCTIONS + script], cwd=folder, env=environment, check=True)

    run(f"docker image inspect podium.test/base || docker import {prepare_kind_tools()} podium.test/base")
    run("kind create cluster --image $(podium node-image --base podium.test/base --tag podium.test/node) --wait 5m")
    try:
        run(f"kind load docker-image {IMAGE}")
        yield run
    finally:
        run("kind delete cluster")


def load_image(shell, name, programs, *changes):
    import_busybox_image(name, programs, *changes)
    shell(f"kind load docker-image {name}; docker image rm {name}")


def find_program(name):
    return Path(shutil.which(name))


def test_metallb_assigns_the_first_address_and_announces_it(shell):
    for name in ("controller", "speaker"):
        programs = {f"/{name}": METALLB.program(name)}
        load_image(shell, f"quay.io/metallb/{name}:{METALLB.version}", programs, f'ENTRYPOINT ["/{name}"]')
    shell(f"""
    kubectl apply -f {METALLB.folder()}/config/manifests/metallb-native.yaml; deployed metallb-system
    serve; kubectl expose pod web --name public --type LoadBalancer; ready pod/web
    test -z "$(kubectl get service public -o jsonpath='{{..ingress}}')"
    address=$(machine | cut -d . -f 1-3).200
    printf -- '---\\n{{apiVersion: metallb.io/v1beta1, kind: %s, metadata: {{name: pool}}, spec: {{%s}}}}\\n' \\
        IPAddressPool "addresses: [$address/32]" L2Advertisement '' > pool.yaml
    retry kubectl -n metallb-system apply -f pool.yaml
    kubectl wait service/public --for jsonpath='{{..ingress[0].ip}}'=$address --timeout 5m
    retry curl -sf --noproxy '*' --max-time 5 http://$address/hostname | grep -x web
    kubectl delete -f {METALLB.folder()}/config/manifests/metallb-native.yaml --wait=false
    """)


NOTES = f"""
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {{name: notes, annotations: {{volumeType: local}}}}
spec: {{accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 1Mi}}}}}}
---
apiVersion: v1
kind: Pod
metadata: {{name: notes}}
spec:
  terminationGracePeriodSeconds: 1
  containers:
  - name: notes
    image: {IMAGE}
    command: [sleep, "9999"]
    volumeMounts: [{{name: claim, mountPath: /claim}}, {{name: scratch, mountPath: /scratch}}]
  volumes: [{{name: claim, persistentVolumeClaim: {{claimName: notes}}}}, {{name: scratch, emptyDir: {{}}}}]
"""


@needs_program("weed")
def test_velero_restores_a_deleted_namespace_with_the_files_of_its_volumes(shell):
    programs = {f"/{name}": VELERO.program(f"cmd/{name}") for name in ("velero", "velero-restore-helper")}
    load_image(shell, "podium.test/velero:1", programs, "USER 1000", "ENV HOME=/tmp AWS_EC2_METADATA_DISABLED=true")
    plugin = {"/velero-plugin-for-aws": VELERO_AWS.program("velero-plugin-for-aws")}
    load_image(shell, "podium.test/aws:1", plugin, 'ENTRYPOINT ["cp", "/velero-plugin-for-aws", "/target"]')
    shell(f"""
    PATH={programs["/velero"].parent}:$PATH; mkdir s3
    AWS_ACCESS_KEY_ID=test AWS_SECRET_ACCESS_KEY=secret weed server -ip=$(machine) -dir=s3 -s3 -s3.port.iceberg=0 \\
        -master.telemetry=false -master.volumeSizeLimitMB=64 -volume.max=32 &> s3.log &
    retry curl -sf --noproxy '*' -X POST http://$(machine):8888/buckets/backups/
    printf '[default]\\naws_access_key_id=test\\naws_secret_access_key=secret\\n' > credentials
    velero install --image podium.test/velero:1 --plugins podium.test/aws:1 --provider aws --bucket backups \\
        --secret-file credentials --use-node-agent --use-volume-snapshots=false \\
        --backup-location-config region=local,s3ForcePathStyle=true,s3Url=http://$(machine):8333
    kubectl create namespace notes; echo '{NOTES}' > notes.yaml; retry kubectl -n notes apply -f notes.yaml
    deployed velero; ready -n notes pod/notes
    kubectl -n notes exec notes -- sh -c 'echo one > /claim/file; echo two > /scratch/file'
    kubectl -n velero wait backupstoragelocation/default --for jsonpath='{{.status.phase}}'=Available --timeout 5m
    velero backup create notes --include-namespaces notes --default-volumes-to-fs-backup --wait | grep ': Completed'
    volume=$(kubectl -n notes get pvc notes -o jsonpath='{{.spec.volumeName}}')
    kubectl delete namespace notes; kubectl wait pv/$volume --for delete --timeout 5m
    velero restore create --from-backup notes --wait | grep ': Completed'
    ready -n notes pod/notes
    kubectl -n notes exec notes -c notes -- cat /claim/file /scratch/file | xargs | grep -x 'one two'
    velero uninstall --force
    """)


APPLICATION = """
apiVersion: argoproj.io/v1alpha1
kind: AppProject
metadata: {name: shop}
spec: {sourceRepos: ['*'], destinations: [{server: '*', namespace: '*'}]}
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: shop}
spec:
  project: shop
  source: {repoURL: 'git://$(machine)/shop', path: .}
  destination: {server: 'https://kubernetes.default.svc', namespace: default}
  syncPolicy: {automated: {prune: true, selfHeal: true}}
"""


@needs_program("redis-server")
def test_argo_cd_deploys_a_repository_heals_a_change_and_prunes(shell):
    names = ("argocd", "argocd-repo-server", "argocd-application-controller", "argocd-applicationset-controller")
    programs = {f"/usr/local/bin/{name}": ARGO.program("cmd") for name in names} | {"/bin/git": find_program("git")}
    programs["/bin/git-verify-wrapper.sh"] = ARGO.folder() / "hack/git-verify-wrapper.sh"
    load_image(shell, f"quay.io/argoproj/argocd:{ARGO.version}", programs, "USER 999", "ENV ARGOCD_GPG_ENABLED=false")
    load_image(shell, "podium.test/redis:1", {"/redis": find_program("redis-server")}, 'ENTRYPOINT ["/redis"]')
    shell(f"""
    commit() {{ git -C shop add .; git -C shop -c user.name=test -c user.email=test@podium.test commit -m change; }}
    git init shop; $(git --exec-path)/git-daemon --listen=$(machine) --base-path=. --export-all &
    kubectl create deployment shop --image {IMAGE} --dry-run=client -o yaml -- sleep 9999 > shop/deployment.yaml
    kubectl create configmap shop --dry-run=client -o yaml > shop/settings.yaml; commit
    kubectl create namespace argocd
    sed 's|image: .*/redis:.*|image: podium.test/redis:1|; /imagePullPolicy: Always/d' \\
        {ARGO.folder()}/manifests/core-install.yaml | kubectl -n argocd apply --server-side -f -
    deployed argocd; echo "{APPLICATION}" | kubectl -n argocd apply -f -
    kubectl -n argocd wait application/shop --for jsonpath='{{.status.sync.status}}'=Synced --timeout 5m
    kubectl -n argocd wait application/shop --for jsonpath='{{.status.health.status}}'=Healthy --timeout 5m
    kubectl exec deployment/shop -- true; kubectl get configmap shop
    kubectl scale deployment shop --replicas 0
    kubectl wait deployment/shop --for jsonpath='{{.spec.replicas}}'=1 --timeout 5m
    rm shop/settings.yaml; commit; kubectl -n argocd annotate application shop argocd.argoproj.io/refresh=normal
    kubectl wait configmap/shop --for delete --timeout 5m
    kubectl delete namespace argocd --wait=false
    """)


@needs_program("kube-apiserver")
def test_a_pod_of_a_vcluster_runs_and_reaches_its_service_by_name(shell):
    programs = {f"/kubernetes/{name}": find_program(name) for name in ("kube-apiserver", "kube-controller-manager")}
    programs |= {"/vcluster": VCLUSTER.program("cmd/vcluster"), "/bin/etcd": ETCD.program()}
    load_image(shell, "podium.test/vcluster:v1.34.0", programs, 'ENTRYPOINT ["/vcluster", "start"]')
    shell(f"""
    {require_binary("helm")} install inner {VCLUSTER.folder()}/chart -n inner --create-namespace -f - <<< "
    telemetry: {{enabled: false}}
    controlPlane:
      statefulSet: {{image: &image {{registry: podium.test, repository: vcluster, tag: v1.34.0}}}}
      distro: {{k8s: {{image: *image}}}}
      backingStore: {{etcd: {{deploy: {{enabled: true, statefulSet: {{image: *image}}}}}}}}
      coredns: {{deployment: {{image: '$(docker exec add-ons-control-plane cat /kind/coredns-image)'}}}}"
    deployed inner; retry kubectl -n inner get secret vc-inner
    kubectl -n inner get secret vc-inner -o jsonpath='{{.data.config}}' | base64 -d > inner.yaml
    kubectl -n inner port-forward service/inner 8443:443 &
    export KUBECONFIG=inner.yaml
    retry kubectl get serviceaccount default; serve; ready pod/web
    retry call web web.default.svc.cluster.local/hostname | grep -x web
    kubectl -n kube-system logs deployment/coredns | grep CoreDNS
    """)
