"""Generates command lines from tables of verbs, selections and flags. The tables include the mistakes of scripts.

In a template, ``(a|b)`` stands for one of its alternatives, ``[a|b]`` for nothing or one of them, and ``$NAME`` for a
template of ``PARTS``. ``@`` is the folder in which the line runs.
"""

import re
import shlex
from random import Random

PARTS = {
    "FILE": "(-f a.yaml|-f ab.yaml|-f ab.yaml|-f new.yaml|-f shop.yaml|-f unknown.yaml|-f folder|-f folder -R"
    "|-k overlay"
    "|-f a.yaml -f folder|-f a.yaml,folder/c.yaml|$BAD_FILE)",
    "BAD_FILE": "(-f missing.yaml|-f ''|-f empty.yaml|-f nameless.yaml|-k overlay -f a.yaml)",
    "LABELS": "(-l app=a|-l app=a|-l tier=x|--selector=app!=a,tier|-l app=none|-l ''|-l ' '|-l 'a b')",
    "NAMESPACE": "[-n shop|--namespace=shop|-n default|-n ''|-n missing]",
    "NAMED_MAPS": "(cm a|cm/a|configmaps a b|cm missing a|cm/a cm/missing cm/b|cm,secret a|cm/a secret/a|cm missing)",
    "SLIP": "(cm ''|cm '' a|cm/|''|cm|cm/a b|unicorns a|cm ..|cm a $LABELS|cm a --all|cm a -f a.yaml|cm -- a|all a)",
    "MAPS": "($NAMED_MAPS|$NAMED_MAPS|$SLIP|cm $LABELS|cm,secret $LABELS|$FILE|$FILE [$LABELS]) $NAMESPACE",
    "FIELDS": "(cm|cm,secret|cm a|cm -l tier=x) --field-selector (metadata.name=a|metadata.name=none|no.such=a|'')",
    "ALL_MAPS": "($MAPS|$MAPS|$MAPS|$FIELDS|secrets (--all|--all=true|--all=false|--all -l app=a)|cm (a|$LABELS) -A)",
    "WORKLOADS": "(deploy/web|deploy/web|deployment web api|sts/db|deploy missing web|deploy/web sts/db|-f web.yaml"
    "|deploy -l app=web|deploy -l app=none|deploy ''|cm/a|deploy web -l app=api|deploy -l '') [-n shop]",
    "NODES": "(node-1|node-2|node-1 node-2|node/node-1|node-1 missing|''|-l zone=a|-l tier=x|-l zone=none|-l ''"
    "|node-1 -l zone=b|node-1 -l zone=a|)",
    "DRY_RUN": "[--dry-run=client|--dry-run=server|--dry-run=server|--dry-run=none|--dry-run]",
    "FORM": "[-o name|-o yaml|-o json|-o name|-o wide|'-ojsonpath={.metadata.name}']",
    "RESULT": "$DRY_RUN $FORM [--request-timeout=30s]",
    "CHANGE": "(k=v|k=v j=w|tier=y|tier=y --overwrite|tier=y --overwrite=true|tier=y --overwrite=false|tier=x|tier-"
    "|absent-|note=new --overwrite|note=new|k=|=v|k=v k-|'k=a b'|--list|k=v --list|)",
    "TABLE": "[--no-headers|--show-labels|-o wide|-L app,tier|--show-kind|--no-headers=true|--sort-by=.metadata.name]",
    "READ": "(-o name|-o yaml|-o json|'-ojsonpath={.items..metadata.name}'|'-ojsonpath={.items{0}.metadata.name}'"
    "|-o custom-columns=:metadata.name --no-headers|-o custom-columns=N:.metadata.name,K:.data.k|-o xml"
    "|'-ogo-template={{.kind}}'|-o name --show-labels|$TABLE|$TABLE|$TABLE)",
    "NEW": "(new|new|new|new|new|a|web|'')",
    "POD": "(p|p|p|two|two|pod/p|missing|'')",
    "CONTAINER": "[-c main|-c side|--container=none|-c '']",
}
OBJECT_LINES = (
    (8, "get ($ALL_MAPS|$MAPS|cm|deploy,sts|pods p q|nodes -l tier|secrets -A) $READ [--ignore-not-found]"),
    (1, "get --raw (/livez|/missing|/livez pods|/livez -l a=b|/livez -o yaml)"),
    (1, "get (cm a|cm -l app=b|cm a b|cm ''|cm,secret) (-w|--watch-only) --request-timeout=3s [-o name|-o yaml]"),
    (2, "describe ($MAPS|$WORKLOADS|pod p|svc/web|node node-1|cm -A -l app=a) [--show-events=false|--show-events]"),
    (8, "delete $ALL_MAPS [--ignore-not-found|--ignore-not-found=true|--wait=false|--wait] $DRY_RUN [-o name]"),
    (
        2,
        "delete (pod p|pods -l app=q) [--force|--now|--force=false] [--grace-period=0|--grace-period=5] [--timeout=9s]",
    ),
    (1, "delete $WORKLOADS [--cascade=orphan|--cascade=foreground|--cascade=false] --timeout=30s"),
    (4, "apply ($FILE|$FILE|$FILE $LABELS|cm a -f a.yaml|) $NAMESPACE $RESULT"),
    (3, "create ($FILE|$FILE|$FILE $LABELS|-f a.yaml cm new|) $NAMESPACE $RESULT"),
    (3, "replace ($FILE|$FILE|-f web.yaml|) $NAMESPACE $RESULT"),
    (2, "diff ($FILE|$FILE|$FILE $LABELS|cm a -f a.yaml|) $NAMESPACE"),
    (7, "(label|annotate) ($ALL_MAPS|$ALL_MAPS|$WORKLOADS|node node-1) $CHANGE $RESULT"),
    (
        4,
        "patch ($NAMED_MAPS|$NAMED_MAPS|$FILE|cm ''|cm|deploy/web) (-p 'data: {k: new}'|-p 'data: {k: null}'"
        "|--type=merge -p 'metadata: {labels: {k: v}}'|--type=json -p '- {op: remove, path: /data/k}'|-p ''|-p 3"
        "|--patch-file patch.json|--patch-file missing|--patch-file ''|-p 'metadata: {}') $NAMESPACE $RESULT",
    ),
    (
        4,
        "scale ($WORKLOADS|$WORKLOADS|sts --all|deploy) (--replicas=2|--replicas=2|--replicas 0|--replicas=-1"
        "|--replicas=)"
        " [--current-replicas=1|--current-replicas=1|--current-replicas=5|--current-replicas=-2] $RESULT",
    ),
    (
        3,
        "set image ($WORKLOADS|pod/p|cronjob/nightly) (main=new|*=new|main=new log=new|main=web:2|none=new|main=|"
        "|-c log *=new) $RESULT",
    ),
    (
        3,
        "set env ($WORKLOADS|cronjob/nightly) (URL=x|Z=1 A=2|HOST=other|NEW=1 HOST=other|HOST-|HOST- B=1|ABSENT-|A=|=1|"
        "|A=1 --limits=cpu=1) [-c main|-c 'l*'|-c none] $RESULT",
    ),
    (
        2,
        "set resources $WORKLOADS (--limits=cpu=1|--requests=cpu=1m,memory=1Mi|--limits=cpu|--limits=cpu=x|)"
        " [-c log] $RESULT",
    ),
    (
        2,
        "rollout status ($WORKLOADS|deploy/stuck|sts) [-w|--watch=false|--watch=true|--revision=2"
        "|--revision=1] --timeout=1s",
    ),
    (1, "rollout history ($WORKLOADS|deploy) [--revision=1|--revision=9|--to-revision=1]"),
    (3, "rollout undo ($WORKLOADS|sts) [--to-revision=1|--to-revision=2|--to-revision=9|--revision=1] $RESULT"),
    (3, "rollout (restart|restart|pause|resume) ($WORKLOADS|deploy) [--timeout=1s|--dry-run=client] $FORM"),
    (
        3,
        "wait ($WORKLOADS|pod p|pods -l app=p|pods --field-selector metadata.name=q|-f pod.yaml|sts --all) --timeout=0s"
        " (--for=condition=Ready|--for=condition=Available|--for=delete|'--for=jsonpath={.metadata.labels.tier}=x'"
        "|--for=|)",
    ),
    (3, "(cordon|uncordon) $NODES $DRY_RUN"),
    (
        3,
        "drain $NODES (--force|--force|--force=true|) [--delete-emptydir-data|--disable-eviction]"
        " [--pod-selector=app=p|'--pod-selector=a b'] $DRY_RUN",
    ),
    (
        3,
        "taint (nodes|nodes|node|) (node-1|node-3|node-3|missing node-3|''|-l zone=a|-l zone=none|--all"
        "|node-1 -l zone=b|)"
        " (k=2:NoSchedule|k=1:NoSchedule|j:PreferNoSchedule|k-|k:NoSchedule-|j-|k=2:Never|k=2|) [--overwrite] $RESULT",
    ),
    (
        2,
        "autoscale ($WORKLOADS|deploy/web) (--max=3|--max=3 --min=2|--max=1 --min=2|) [--cpu=50%|--cpu=500m]"
        " [--name=new] $DRY_RUN [-o name]",
    ),
    (
        3,
        "expose ($WORKLOADS|pod/p|svc/web|-f pod.yaml) --name=new [--port=81|--port=81 --target-port=http"
        "|--protocol=UDP]"
        " [--type=NodePort|--cluster-ip=None|--selector=k=v|-l k=v] $DRY_RUN [-o name]",
    ),
    (
        2,
        "run $NEW (--image=app|--image=app|--image=|) [--env=A=1|--port=80|--port=80 --expose|--expose|-l k=v"
        "|--restart=Never|--rm|--image-pull-policy=Never] $NAMESPACE $DRY_RUN [-o name] [-- x y|--command -- x]",
    ),
    (6, "create $GENERATOR $NAMESPACE $DRY_RUN [-o name|'-ojsonpath={.metadata.namespace}']"),
    (
        1,
        "create token (default|default|missing|'') [--duration=10m|--audience=a|--audience=|--bound-object-kind=Pod"
        "|--bound-object-kind=Secret --bound-object-name=a|--bound-object-name=a] $NAMESPACE",
    ),
    (
        2,
        "api-resources [--verbs=list,delete|--verbs=patch] [--api-group=apps|--api-group=] [--namespaced=false"
        "|--namespaced|--categories=all] (-o name|--no-headers|)",
    ),
    (1, "(api-versions|cluster-info|api-versions extra|explain (pod.spec.nodeName|pod.none|unicorns|''))"),
    (2, "auth can-i (get|delete|'*') (pods|cm/a|nodes|/metrics|'*'|) [--subresource=log|-q|-A] [--as=ann] $NAMESPACE"),
    (1, "(auth whoami [extra]|events [--for=pod/p|--for=pod/] [--types=Warning|--types=Other])"),
)
"""Weights and templates."""
PARTS["GENERATOR"] = (
    "((cm|secret generic) $NEW [--from-literal=k=v|--from-literal=k] (--from-file=notes|--from-file=k=notes/one.txt"
    "|--from-file=k=notes|--from-file=|--from-file=k=|--from-env-file=settings.env|)|secret generic $NEW [--type=k"
    "|--cert=a]"
    "|secret tls $NEW [--cert=missing --key=missing]|secret docker-registry $NEW --docker-username=u"
    " (--docker-password=p|) [--docker-email=e]"
    "|deployment $NEW (--image=a.io/b:1|--image=a,b|--image=) [--replicas=0|--port=80] [-- x]|job $NEW (--image=a"
    "|--from=cronjob/nightly"
    "|--from=cronjob/nightly|--from=cronjob/missing|--from=cm/a|--image=a --from=cronjob/nightly|)|cronjob"
    " $NEW --image=a '--schedule=0 0 1 1 *' [--restart=Never]"
    "|service (clusterip|nodeport) $NEW (--tcp=80:81|--tcp=80,81|--tcp=x|) [--external-name=a.io]"
    "|service externalname $NEW (--external-name=a.io|)"
    "|(ns|sa) $NEW [extra|-- extra]|quota $NEW [--hard=pods=9] [--scopes=BestEffort]|priorityclass $NEW --value=5"
    " [--global-default=true]"
    "|pdb $NEW --selector=k=v (--min-available=1|--max-unavailable=50%|)|(role|clusterrole) $NEW (--verb=get,list"
    "|) --resource=pods,deploy [--resource-name=a]"
    "|clusterrole $NEW --aggregation-rule=k=v [--verb=get]|(rolebinding|clusterrolebinding) $NEW (--clusterrole=view"
    "|--role=a|) [--user=ann|--serviceaccount=a:b|--serviceaccount=a]"
    "|ingress $NEW (--rule=a.io/*=web:80|--rule=a.io/x=web:80 --rule=a.io/y=web:81|--rule=a.io/=web:80,tls=a"
    "|--default-backend=web:80|) [--class=a])"
)
PROGRAM_LINES = (
    (
        4,
        "logs ($POD|$POD|two side|-l app=p|-l app=two|-l app=none|-l ''|p -l app=p|) $CONTAINER [--tail=2|--tail=-1"
        "|--tail=-2|--tail=0] [--prefix|--limit-bytes=7|--all-containers=true|--previous|--since=1h"
        "|--since=1h --since-time=2020-01-01T00:00:00Z]",
    ),
    (
        3,
        "exec ($POD|$POD|-f pod.yaml|-f ab.yaml|p -f pod.yaml) $CONTAINER [--stdin=false|-n missing] (-- echo a b"
        "|-- sh -c 'exit 3'|-- touch @/made|-- echo -n -- a|echo a|--|)",
    ),
    (
        3,
        "cp (notes/one.txt $POD:@/copy|notes p:@/copy|notes/one.txt default/p:@/folder|$POD:@/notes/one.txt copy"
        "|p:@/notes copy|'' p:@/copy|p:@/notes ''|notes p:|missing p:@/copy|p:@/missing copy|notes copy) $CONTAINER",
    ),
)
PROGRAM_VERBS = ("logs", "exec", "cp")
INNERMOST_CHOICE = re.compile(r"\(([^()\[\]]*)\)|\[([^()\[\]]*)\]")
OPTION_SHARE = 0.4
USUAL_SHARE = 0.25
"""How often the first alternative, which is correct, is preferred. Otherwise most lines would have some mistake."""


def expand(template, random):
    while "$" in template:
        template = re.sub(r"\$([A-Z_]+)", lambda match: PARTS[match[1]], template)

    def choose(match):
        if match[1] is None and random.random() > OPTION_SHARE:
            return ""
        alternatives = match[0][1:-1].split("|")
        return alternatives[0] if match[1] and random.random() < USUAL_SHARE else random.choice(alternatives)

    while INNERMOST_CHOICE.search(template):
        template = INNERMOST_CHOICE.sub(choose, template)
    return shlex.join(shlex.split(template.replace("{0}", "[0]")))


def generate_lines(seed, count):
    """Different lines, as a shell would quote them."""
    random, lines = Random(seed), {}
    weights, templates = zip(*OBJECT_LINES, *PROGRAM_LINES, strict=True)
    while len(lines) < count:
        lines[expand(random.choices(templates, weights)[0], random)] = None
    return list(lines)
