"""What the comparison with kubectl cannot check: Podium's own verbs, its messages, and the known differences."""

from tempfile import mkdtemp

import pytest

from orchestrator.cli.verb.containers.daemon_log import LOG_FILES
from podium import Cluster
from tests.cli.comparison.outcomes import run_in_process
from tests.cli.comparison.sites import ObjectSite
from tests.cli.verb.cases import check_row, parametrize_rows

pytestmark = pytest.mark.slow


class HistorySite(ObjectSite):
    def create_cluster(self):
        return Cluster.start(nodes=3, serve=True, history=True, data_dir=mkdtemp(dir=self.folder))

    def populate(self):
        super().populate()
        self.cluster.settle()

    def settle(self, seconds):
        """Time is real here, and no row changes an object that a controller manages."""


@pytest.fixture(scope="module")
def history_site(tmp_path_factory):
    with HistorySite(tmp_path_factory.mktemp("history")) as site:
        yield site


@parametrize_rows(r"""
1 delete configmap '' => ^resource name may not be empty$
1 delete nodes '' --ignore-not-found => may not be empty
2 delete crd '' --all => cannot be combined with names
1 delete -f '' => found an empty argument
2 delete cm -l ' ' => which configmaps\? give names or -l or --all or -f
2 edit cm => give names or -f$
2 delete cm a b -l app=a => names cannot be combined with -l
2 delete cm a --all => --all cannot be combined with names
2 taint nodes node-1 --all k:NoSchedule => --all cannot be combined with names
2 delete cm --all -l app=a => --all cannot be combined with a selector
2 annotate cm --all --field-selector metadata.name=a k=v => --all cannot be combined with a selector
0 label cm a --all k=v => changed: configmaps/default/a
0 wait pods --all -l app=p --for=condition=Ready => \Apod/p condition met\n\Z
0 delete cm a => ^configmap/a deleted$ => changed: configmaps/default/a
0 delete cm -l app=none => ^No resources found$
1 delete -f a.yaml -l 'a b' => ^-l:
2 delete secrets --all -- -x => options must stand before --
1 delete -f shop.yaml -n default => line 2: configmap/a has the namespace shop, but -n is default
    => changed: configmaps/default/b
1 apply -f shop.yaml -n default => configmap/a has the namespace shop, but -n is default; leave out -n
    => changed: configmaps/default/b
1 create -f shop.yaml -n default => configmap/a has the namespace shop
2 diff -f shop.yaml -n default => configmap/a has the namespace shop
0 apply -f a.yaml -n shop => changed: configmaps/shop/a
2 get cm a b -l app=b -o name => names cannot be combined with -l
2 top pods p -l app=p => a name does not take -l
1 scale deploy -l app=none --replicas 0 => no object matches
1 scale deploy/missing --replicas 0 => !no object matches
1 wait pods -l app=none --for=condition=Ready => nothing matches pods
1 wait -f unknown.yaml -l app=none --for=condition=Ready => nothing matches the selection
1 wait cm -l 'a b' --for=condition=Ready => !nothing matches
0 cordon -l zone=none => ^No resources found$
2 cordon => which nodes
2 rollout undo deploy => which deployments
2 rollout pause deploy => which deployments
0 rollout history sts => ^statefulset.apps/db
2 set image deploy/web '*=new' -c log => does not take --containers
1 get secrets -o json --as ann => !items
0 get cm -l app=none -o json --ignore-not-found => "items": \[\]
""")
def test_a_selection_never_grows_beyond_the_arguments(object_site, row):
    check_row(object_site, row)


@parametrize_rows(r"""
2 delete cm a --wait false => --wait=false$
0 delete cm --wait a => changed: configmaps/default/a
0 delete cm --dry-run a => \(client dry run\)
2 delete cm a --dry-run server => --dry-run=server$
0 delete cm a --wait=0 => changed: configmaps/default/a
2 delete cm a --ignore-not-found=maybe => ignored explicit argument
2 delete secrets --all --all=false => which secrets
0 delete secrets --all=false --all => changed: secrets/default/a
0 label cm --overwrite=true a tier=y => changed: configmaps/default/a
0 get cm -A=false a -o name => ^configmap/a$
0 rollout status -w deploy/web => successfully rolled out
0 rollout status deploy/web --watch=false => successfully rolled out
0 create priorityclass new --value 1 --global-default=false --dry-run -o yaml => globalDefault: false
2 rollout undo deploy/web --revision 1 => podium rollout undo does not take --revision
2 top --containers => the live view does not take --containers
2 top => needs a terminal
2 top nodes --containers => does not take --containers
2 top pods p --field-selector a=b => does not take --field-selector
2 get cm --watch --at 1s => --at does not take --watch
2 autoscale deploy/web --max 3 --cpu 1 --cpu-percent 5 => does not take --cpu-percent
1 autoscale cm/a --max 3 => configmap/a has no replicas to scale
0 get cm a -o yaml --show-labels => ^kind: ConfigMap$
2 create --dry-run=server token default => does not take --dry-run
2 create -l a=b cm new => does not take -l
2 create job new --from cronjob/nightly -- date => no command
2 create => create what
2 label cm a --list -o yaml => does not take --output
2 diff -f a.yaml --to 1s => expected --at
2 auth can-i --list -A => --list goes with can-i
2 auth can-i --no-headers get pods => needs --list
2 run new --image a --attach --dry-run=client => leave out --dry-run
2 run new --image a --attach -o name => leave out --dry-run
2 logs p --data-dir notes => needs --daemon
2 delete pod p --force --grace-period 30 => leave out --force
0 delete pod p --grace-period 30 --dry-run => deleted
0 delete pod p --force --grace-period 0 => changed: pods/default/p
2 events --types error => expected Normal or Warning
2 run new --image a --expose => needs --port
2 run new --image a --rm => needs -i
0 run new --image a --env A=1 --image-pull-policy Never --dry-run -o yaml => name: A => Policy: Never => !tty => !stdin
2 create token default --audience '' => may not be empty
2 create token default --bound-object-kind Pod => needs --bound-object-kind and
2 create pdb new --selector a=b => --min-available
2 create clusterrolebinding new --role a --user ann => takes --clusterrole
2 create rolebinding new --role a --serviceaccount shop => expected NAMESPACE:NAME
2 create service clusterip new --tcp 80 --external-name a.example => does not take --external-name
0 create service nodeport new --tcp 80 --node-port 30080 --dry-run -o yaml => nodePort: 30080
2 create service nodeport new --node-port 30080 => needs --tcp
0 create ingress new --class a --rule a/x=web:80 --rule a/y=web:80 --dry-run -o 'jsonpath={..ingressClassName} {..host}'
    => ^a a$
2 create ingress new --default-backend web => expected SERVICE:PORT
2 create secret docker-registry new --docker-username u => needs --docker-username and --docker-password
2 create secret docker-registry new --docker-username u --docker-password '' => needs --docker-username and
0 create secret tls new --cert a.yaml --key a.yaml --type kubernetes.io/tls --dry-run => created
2 create secret tls new --cert a.yaml --key a.yaml --type Opaque => has the type kubernetes.io/tls
0 create cm new --from-file folder --dry-run -o 'jsonpath={.data}' => c.yaml => !below
2 label cm a k- k=v => k is both set and removed
2 set env deploy/web A=1 A- => A is both set and removed
2 label cm a k=v --list => --list changes nothing
2 taint node-3 k=2:NoSchedule k- --overwrite => changed twice
2 taint node-1 j=1:NoSchedule j=2:NoSchedule --overwrite => changed twice
0 taint node-3 k=2:NoExecute k:NoSchedule- --dry-run => tainted
2 create deployment new --image a,b -- x => needs a single --image
1 wait deploy/web '--for=jsonpath={..containers[*].name}=main' => matches 2 values
2 label cm a =v => has no key
0 auth can-i --list --no-headers => !Resources
2 taint node-1 k=v => no taint given
0 taint node-3 k=1:NoSchedule => tainted
2 wait pod/p --for=condition= => expected condition=NAME
2 wait pod/p --for=jsonpath= => expected condition=NAME
2 diff -f a.yaml --at 1s => -f
""")
def test_a_flag_has_its_effect_or_is_refused(object_site, row):
    check_row(object_site, row)


@parametrize_rows(r"""
0 scale deploy/web --replicas 2 --dry-run=server => ^deployment.apps/web scaled \(server dry run\)$
0 label cm a k=v --dry-run=client => ^configmap/a labeled \(client dry run\)$
0 label cm a tier=x => ^configmap/a not changed$
0 patch cm a -p 'metadata: {}' => ^configmap/a patched \(no change\)$
0 patch cm a -p 'data: {k: new}' --dry-run=server => ^configmap/a patched \(server dry run\)$
1 patch secret a -p 'data: {k: [hidden]}' => !hidden
1 patch cm a -p 'data: {k: [shown]}' => shown
1 patch cm a --type json -p '[{op: remove, path: /none}]' --dry-run => the patch does not apply
0 set image deploy/web main=web:2 => ^deployment.apps/web unchanged$
0 set env deploy/web -c main 'URL=$(HOST)' HOST=a -o 'jsonpath={..env[*].name}' => ^HOST MODE URL$
    => changed: deployments/default/web
0 rollout undo deploy/web --to-revision 2 => is at revision 2 already
0 rollout history deploy/web => ^1 +revision 1\n2 +revision 2$
0 rollout history sts/db --revision 1 => with revision #1 => db:1
1 rollout status deploy/stuck --timeout 1s => progress deadline
1 rollout status deploy/web --revision 1 => is at revision 2, not 1
1 rollout status deploy/missing => does not exist
1 rollout restart cm/a => has no rollout
1 rollout pause sts/db => only Deployments can
0 rollout restart sts/db && wait sts/db --for=jsonpath={.status.observedGeneration}=3 && rollout restart sts/db
    && wait sts/db --for=jsonpath={.status.observedGeneration}=4 && rollout history sts/db
    => ^4 => changed: statefulsets/default/db
0 cordon node-2 => ^node/node-2 already cordoned$
0 drain node-1 --force --dry-run=server => ^evicting pod default/p \(server dry run\)$
0 drain node-1 node-3 --force --pod-selector app=p => node-3 cordoned\nevicting
    => changed: nodes//node-1 nodes//node-3 pods/default/p
1 create pdb new --selector app=p --min-available 1 && drain node-1 --force --timeout 1s => not evicted in time
    => changed: nodes//node-1 poddisruptionbudgets/default/new
0 create pdb new --selector app=p --min-available 1 && drain node-1 --force --disable-eviction
    => changed: nodes//node-1 poddisruptionbudgets/default/new pods/default/p
1 drain node-2 --force => has emptyDir data
0 drain node-2 --force --delete-emptydir-data => changed: pods/default/q
1 create role new --verb get,list,patch --resource nodes,pods && drain node-1 --force --as ann => forbidden
    => changed: roles/default/new
1 delete cm a --as ann --ignore-not-found => forbidden
1 patch cm a -p 'metadata: {finalizers: [a/b]}' && delete cm a --timeout 1s => still exists after 1 s
    => changed: configmaps/default/a
1 wait pod/p '--for=jsonpath={.metadata.deletionTimestamp}' --timeout 0
1 annotate cm a k= && wait cm/a '--for=jsonpath={.metadata.annotations.k}' --timeout 0 => changed: configmaps/default/a
1 label cm a k=v --dry-run && apply -f a.yaml --field-manager other => --force-conflicts takes the fields over
1 apply -f a.yaml --as ann => forbidden => !--force-conflicts
0 get cm/a secret/a --no-headers => \Aconfigmap/a .*\nsecret/a
0 get cm -A -l app=none => ^No resources found$
0 get cm -l app=b -w --request-timeout 1s => \ANAME .*\nb .*\n\Z
0 get cm -l app=none -w --request-timeout 1s => !.
0 describe cronjob/nightly sts/db => ^Name: +db
0 explain pod.spec.containers => ^  image\t
0 explain crd.spec.versions.schema -R => openAPIV3Schema
0 patch svc web -p '{metadata: {labels: {kubernetes.io/cluster-service: "true"}}, spec: {ports: [{port: 443}]}}'
    --type merge && cluster-info -n default => services/https:web:/proxy => changed: services/default/web
1 patch sts db -p '{metadata: {labels: {a: b}}}' --dry-run && expose cronjob/nightly --port 80
1 top nodes missing => !metrics server
1 wait pod/missing --for=condition=Ready => --for=create waits for its creation
1 wait pod/p --for=delete --timeout 0 => it still exists
1 wait deploy/stuck '--for=jsonpath={.status.readyReplicas}=1' --timeout 0 => 0 of 1 pods ready
1 wait pod/p '--for=jsonpath={.status.phase}=Failed' --timeout 0 => its phase is Running
0 wait cm/a --for=create => ^configmap/a created$
0 get cm -l app=none => ^No resources found in default namespace$
0 get nodes -l app=none => ^No resources found$
1 get cm missing => !No resources found
0 get cm missing --ignore-not-found => !.
0 get cm a -w --request-timeout 3s -o yaml => ^---\napiVersion
0 describe pod/p svc/web node/node-1 deploy/web => ^Events: => ^Endpoints: => ^Non-terminated Pods
    => ^NewReplicaSet: +web-
0 describe pod/p => Normal +Started
0 describe pod/p --show-events=false => !Normal +Started
0 events --for pod/p => ^LAST SEEN => Started => !pod/q
0 events --for pod/p --types warning => ^No events found in default namespace$ => !LAST SEEN
0 events --for pod/p --no-headers -w --request-timeout 3s => Started => !LAST SEEN
0 events --for pod/p -o name => ^event/p\.
0 top nodes --sort-by memory => \ANAME +CPU.*\nnode-3
0 top pods -A --containers -l app=web => ^NAMESPACE +POD +NAME => ^shop
1 top pods -l app=none => no metrics yet
0 explain deploy.spec.replicas => ^GROUP: +apps => ^FIELD: replicas <integer>
0 explain hpa.spec --api-version autoscaling/v1 => targetCPUUtilizationPercentage
0 explain pod.spec.restartPolicy => ^ENUM: Always
0 explain cm -R => ^    name\t<string> => !Name must be unique
0 auth whoami => groups system:masters
0 auth can-i --list --as ann => ^Resources => selfsubjectaccessreviews
1 auth can-i get pods --as ann -q => !.
0 api-resources -o wide --api-group batch => VERBS +CATEGORIES => ^jobs .*create
0 cluster-info => ^Kubernetes control plane is running at https://127
0 label svc/web kubernetes.io/cluster-service=true && cluster-info -n default
    => ^web is running at https://\S+/api/v1/namespaces/default/services/web/proxy$ => changed: services/default/web
0 create token default -o yaml --audience a --duration 1h => ^  - a$ => expirationSeconds: 3600
0 create token default --bound-object-kind Secret --bound-object-name a -o yaml => kind: Secret
0 create role new --verb get --resource unicorns,users --dry-run => ^warning: the rule has 'unicorns' => !'users'
0 expose deploy/web --dry-run -o yaml => !namespace
0 create cm new -n shop --dry-run -o yaml => namespace: shop
0 apply -f a.yaml -n shop --dry-run -o yaml => namespace: shop
1 diff -f shop.yaml -f a.yaml => ^default configmap/a changed\n  data.k: 1 -> 2$ => ^shop configmap/a changed
1 diff -f new.yaml => ^configmap/new created$
2 diff -f unknown.yaml => has no kind 'Unicorn'
""")
def test_a_verb_says_what_it_has_done(object_site, row):
    check_row(object_site, row)


@parametrize_rows(r"""
0 why => deployment/stuck
0 why -n shop => in the namespace shop => !stuck
0 why --json => \A\{.*"problems"
2 why --history => needs an object
0 why deploy/stuck => nodeSelector => ^  Next: => ^found by way of deployment/stuck ->
0 why deploy/stuck --short => \. Next: => !found by way of
0 why deploy/stuck --json => \A\{"sentence": "\w.*\n\Z
0 why deploy/web --json => \A\{"sentence": "", .*\n\Z
0 why pod/p => \Apod/p shows no problem => !also matches
0 why web => this is about deployment/web; the name also matches service/web
0 why svc/web => forwards port 80 -> 80
0 create service clusterip new --tcp 80 && why svc/new => Next: => changed: services/default/new
0 why pod/p --short --json => \A\{"sentence": ""
1 why a,b => no resource type
1 why nothing => found no object named 'nothing' in default
2 why pods => expected one object
2 why all => expected one object
1 why pod '' => may not be empty
0 why cm/missing => does not exist
0 why deploy/stuck --as ann => may not
0 fault refuse 403 --path secrets --times 1 && fault heal && get secret/a
1 fault refuse 403 --path secrets --times 1 --message 'not now' && get secret/a => not now
0 fault heal -n shop => -n has no effect on heal
0 fault clock-skew 0 -l tier=x => node-1.*\n.*node-2 => !no effect
1 fault kill -l zone=none => no node has the labels zone=none
2 fault power-off -l '' => is empty
2 fault kill '' => is empty
2 fault cut-watches '' => is empty
2 fault refuse 500 --who '' => is empty
2 fault fail-pod delete '' -n default => is empty
2 fault fail-pod evict default/p -n shop => already names a namespace
0 fault fail-pod delete p => changed: pods/default/p
1 fault unknown => unknown
0 advance 1s => ^it is \d{4}
0 advance 0 => ^it is \d{4}
2 advance -- -1s
2 node add --count 0 => expected 1 to
2 node add --like a.yaml => expected one Node
1 token delete '' => there is no token
1 token delete 'x/../../../default/secrets/a' => there is no token
1 image remove '' => no node has an image
2 logs --export out.tar.gz p => takes no pod
2 logs --export notes => expected a file in an existing folder
2 logs --export missing/out.tar.gz => expected a file in an existing folder
2 logs --export '' => found an empty argument
0 logs --export out.tar.gz => ^wrote out.tar.gz with \d+ files => !warning
0 logs --export out.tar.gz --as ann => ^warning: the archive is incomplete
2 logs --daemon p => takes only --follow
1 logs --daemon --data-dir notes => there is no notes/.*log
""")
def test_a_verb_that_kubectl_lacks_has_its_outcome(object_site, row):
    check_row(object_site, row)


@parametrize_rows(r"""
0 label cm a k=v && history cm/a => ^revision \d+ .* by podium-admin$ => labels.k: => changed: configmaps/default/a
0 history cm/b -o json => \A\{\n  "exists": true
0 history secret/a -o json => \*\*\* => !c2VjcmV0
0 history deploy/web --status => status\.
0 history deploy/web => !status\. => !was deleted
1 history cm/never => is unknown
1 history cm '' => may not be empty
0 delete cm c && history cm/c => deleted by => was deleted since => changed: configmaps/default/c
0 delete cm c && undelete cm/c => ^configmap/c created again$
0 delete cm c && undelete cm/c --dry-run => created again \(dry run\)$ => changed: configmaps/default/c
0 delete cm c && undelete cm/c --dry-run=false => created again$
0 create service clusterip new --clusterip None && delete svc new && undelete svc/new && get svc/new => None
    => changed: services/default/new
0 label cm a k=v && history cm/a --revision START => ^kind: ConfigMap => !k: v => changed: configmaps/default/a
0 delete pod q --force && cordon node-1 && undelete pod/q && get pod/q -o wide => !node-2
    => changed: nodes//node-1 pods/default/q
0 annotate cm a a=1 b=1 c=1 d=1 e=1 f=1 g=1 h=1 i=1 j=1 k=1 l=1 && history cm/a => 2 more
    => changed: configmaps/default/a
0 delete svc web && undelete svc/web => created again
1 undelete cm/a => exists
1 undelete cm/never => is unknown
1 label cm a k=v && diff cm --at START => ^configmap/a changed => !configmap/b => changed: configmaps/default/a
1 label cm a k=v && diff cm a missing --at START => ^configmap/a changed => changed: configmaps/default/a
0 label cm a k=v && diff cm -l app=b --at START => !. => changed: configmaps/default/a
1 label cm a k=v -n shop && diff cm -A --at START => ^shop configmap/a changed => changed: configmaps/shop/a
2 diff unicorns --at START => no resource type
0 why pod/db-0 --history => the statefulset controller created pod/db-0
0 why pod/db-0 --history --short => !controller created
""")
def test_the_history_of_an_object_is_shown_and_restored(history_site, row):
    start = max(int(obj["metadata"]["resourceVersion"]) for *_, obj in history_site.list_objects())
    check_row(history_site, row.replace("START", str(start)))


@parametrize_rows(r"""
2 logs pod two -c side => does not take --container
0 logs two side --tail 1 => \Aside 12\n\Z
2 logs pod/two side -c main => does not take --container
2 logs => expected a pod
2 logs p main extra => expected a pod
2 logs p --since 1h --since-time 2026-01-02T03:04:05Z => does not take --since-time
2 logs two --all-containers -c main => does not take --container
2 logs p --tail -2 => expected -1 or more
0 logs -l app=p => \Amain 3$
0 logs -l app=p --tail -1 => \Amain 1$
0 logs -l app=p --tail 1 --prefix => \A\[pod/p/main\] main 12\n\Z
2 exec p => no command given
2 exec two echo -c side => put -- before the command
0 exec p -- echo a -R b => ^a -R b$
3 exec p -- sh -c 'echo out; echo error >&2; exit 3' => \Aout\nerror\n\Z
0 exec -t p -- sh -c 'test -t 1 || echo pipe' => ^pipe$
0 logs two -c side --tail 1 => \Aside 12\n\Z
0 logs two --all-containers --tail 1 => \Amain 12\nside 12\n\Z
0 cp a.yaml p:@/copy && cp p:@/copy back => changed: back copy
0 exec -f pod.yaml -- echo a => ^a$
1 exec -f empty.yaml -- echo a
2 cp a.yaml b.yaml
2 cp p:a p:b
2 cp '' p:a
2 cp p:a ''
4 run once --image podium/sh --restart Never --rm --attach --command -- sh -c 'echo done; exit 4' => \Adone\n\Z
0 run again --image podium/sh --restart Always --rm --attach --command -- echo done => \Adone\n\Z
1 run absent --image podium/sh --restart Never --attach --rm --command -- true && wait pod/absent --for=delete
    && get pod absent => not found
""")
def test_a_verb_reaches_the_program_of_a_container(program_site, row):
    check_row(program_site, row.replace("@", str(program_site.work)))


@pytest.mark.parametrize(
    ("editor", "row"),
    [
        ("sed -i s/old/new/", "0 edit cm a => ^configmap/a edited$ => changed: configmaps/default/a"),
        ("true", "0 edit cm a => ^configmap/a not changed$"),
        ("false", "1 edit cm a => exited with code 1"),
    ],
)
def test_edit_stores_only_a_text_that_the_editor_has_changed(object_site, monkeypatch, editor, row):
    monkeypatch.setenv("KUBE_EDITOR", editor)
    check_row(object_site, row)


@pytest.mark.parametrize(
    ("flags", "expected"),
    [("", "1 2 3"), ("--tail 1", "3"), ("--since-time 2026-01-02T00:00:00Z", "2 3"), ("--since 1s", "")],
)
def test_the_log_of_the_daemon_starts_at_the_requested_line(object_site, tmp_path, flags, expected):
    current, rotated = LOG_FILES[:2]
    (tmp_path / rotated).write_text("2026-01-01T00:00:00Z 1\n")
    (tmp_path / current).write_text("2026-01-02T00:00:00Z 2\n2026-01-03T00:00:00Z 3\n")
    code, output, _ = run_in_process(object_site, ["logs", "--daemon", f"--data-dir={tmp_path}", *flags.split()])
    assert (code, output.split()[1::2]) == (0, expected.split())


@parametrize_rows(r"""
2 debug p -it --image a => unknown command 'debug'; kubectl can do this: kubectl debug p -it --image a$
2 apply -f a.yaml --prune -l 'a in (b)' => kubectl can do this: kubectl apply -f a.yaml --prune -l 'a in \(b\)'$
2 set selector svc/web a=b => kubectl can do this: kubectl set selector svc/web a=b$
2 certificate approve a => kubectl can do this: kubectl certificate approve a$
2 get pods -v=6 => kubectl get pods -v=6$
2 get pods -o kyaml => kubectl get pods -o kyaml$
2 rollout history deploy/web -o yaml => kubectl rollout history
2 events -w -o yaml => kubectl events
2 get pods --cluster default --chunk-size 5 => kubectl --kubeconfig=/\S+/kubeconfig get pods --chunk-size 5$
2 create secret generic a --from-literal k=hidden --save-config => same arguments to: kubectl create$ => !hidden
2 create secret docker-registry a --from-file a.yaml => same arguments to: kubectl create$
2 get pods --colour => !kubectl
2 get pods -o xml => !kubectl
2 exec --bad p -- ls --quiet => !kubectl
""")
def test_a_refusal_names_the_kubectl_command_if_kubectl_can_do_it(object_site, row):
    check_row(object_site, row)
