"""The inputs from which fuzzing starts: a few valid ones for each parser, and the words of its grammar."""

import json

import hpack
import yaml
from hyperframe import frame

from orchestrator.api.codec import protobuf_writer
from orchestrator.http.spdy import SpdyConnection

CONTAINER = {
    "name": "app",
    "image": "nginx:1",
    "args": ["-v", "2"],
    "env": [{"name": "A", "value": "1"}, {"name": "B", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}],
    "ports": [{"name": "http", "containerPort": 80}],
    "resources": {"limits": {"cpu": "500m", "memory": "1Gi"}},
    "readinessProbe": {"httpGet": {"path": "/", "port": "http"}},
}
POD_SPEC = {"containers": [CONTAINER], "volumes": [{"name": "data", "emptyDir": {}}]}
METADATA = {"name": "web", "labels": {"app": "web"}, "finalizers": ["example.com/a", "example.com/b"]}
DEPLOYMENT = {
    "apiVersion": "apps/v1",
    "kind": "Deployment",
    "metadata": METADATA,
    "spec": {
        "replicas": 2,
        "selector": {"matchLabels": {"app": "web"}},
        "strategy": {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": "25%"}},
        "template": {"metadata": {"labels": {"app": "web"}}, "spec": POD_SPEC},
    },
}
SCHEMA = {
    "type": "object",
    "properties": {
        "size": {"type": "integer", "default": 1, "maximum": 9.5},
        "name": {"type": "string", "pattern": "^a"},
    },
    "x-kubernetes-validations": [{"rule": "self.size > 0"}],
}
DEFINITION = {
    "apiVersion": "apiextensions.k8s.io/v1",
    "kind": "CustomResourceDefinition",
    "metadata": {"name": "widgets.example.com"},
    "spec": {
        "group": "example.com",
        "scope": "Namespaced",
        "names": {"plural": "widgets", "kind": "Widget"},
        "versions": [{"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": SCHEMA}}],
    },
}
OBJECTS = [
    DEPLOYMENT,
    DEFINITION,
    {"apiVersion": "v1", "kind": "Pod", "metadata": METADATA, "spec": POD_SPEC},
    {"apiVersion": "v1", "kind": "Secret", "metadata": METADATA, "data": {"key": "dmFsdWU="}},
    {"apiVersion": "v1", "kind": "Service", "metadata": METADATA, "spec": {"ports": [{"port": 80, "targetPort": 8}]}},
    {
        "apiVersion": "coordination.k8s.io/v1",
        "kind": "Lease",
        "metadata": METADATA,
        "spec": {"renewTime": "2026-01-02T03:04:05.000006Z"},
    },
    {"apiVersion": "apps/v1", "kind": "ControllerRevision", "metadata": METADATA, "data": {"a": [1]}, "revision": 1},
]
ANCHORS = b"kind: ConfigMap\nmetadata: &m {name: a}\ndata:\n  <<: [*m]\n  ? b\n  : !!binary YQ==\n  c: |\n    0x1f\n"
BODIES = [*(json.dumps(obj).encode() for obj in OBJECTS), *(yaml.safe_dump(obj).encode() for obj in OBJECTS), ANCHORS]
MESSAGES = [protobuf_writer.encode(obj) for obj in OBJECTS]

_CONTAINERS = {
    "$setElementOrder/containers": [{"name": "side"}, {"name": "app"}],
    "containers": [{"name": "side", "image": "a"}, {"name": "app", "env": [{"name": "A", "$patch": "delete"}]}],
    "volumes": [{"name": "data", "$retainKeys": ["name", "secret"], "secret": {"secretName": "a"}}],
}
PATCHES = [
    json.dumps(patch).encode()
    for patch in (
        [
            {"op": "test", "path": "/spec/replicas", "value": 2},
            {"op": "add", "path": "/metadata/finalizers/-", "value": "a/b"},
            {"op": "copy", "from": "/metadata/labels", "path": "/metadata/annotations"},
            {"op": "move", "from": "/metadata/finalizers/0", "path": "/metadata/finalizers/1"},
            {"op": "replace", "path": "/spec/template/spec/containers/0/image", "value": "b"},
            {"op": "remove", "path": "/spec/strategy"},
        ],
        {"metadata": {"labels": {"app": None}, "resourceVersion": "7"}, "spec": {"replicas": 3}},
        {"metadata": {"$deleteFromPrimitiveList/finalizers": ["example.com/a"], "$setElementOrder/finalizers": ["a"]}},
        {"metadata": {"managedFields": [{"manager": "a", "operation": "Apply", "fieldsV1": {"f:a": {"k:{}": {}}}}]}},
        {"spec": {"template": {"spec": _CONTAINERS}, "strategy": {"$patch": "replace", "type": "Recreate"}}},
        DEPLOYMENT,
    )
]
EXPRESSIONS = [
    b"self.spec.replicas * 2 <= 10 && !has(self.status) ? -1.5e3 : 0x1Fu",
    b"self.spec.template.spec.containers.all(c, c.env.exists_one(e, e.name.matches('^[A-Z]+$')))",
    b"[3, 1].map(n, n % 2).filter(n, n in {1: 'a'}).sort()[0] / size(b'\\x00\\377')",
    b"'%s %d %.2f'.format([self.?kind.orValue(''), 1, 2.5]).split(' ').join('-').substring(1, 3).replace('a', 'b')",
    b"timestamp('2026-01-02T03:04:05Z') + duration('1h30m') > timestamp(0) || timestamp(1).getHours('Asia/Tokyo') > 1",
    b"quantity('1.5Gi').add(quantity('1e3')).isInteger() && semver('1.2.3-a').isLessThan(semver('v2', true))",
    b"cidr('10.0.0.0/8').containsIP(ip('::1')) || url('https://a:1/b?c=d').getQuery() == {} || isURL(r'''a''')",
    b"sets.contains(lists.range(3), [int('1')]) && format.dns1123Label().validate(string(double('1'))).hasValue()",
    b"{'a': [[1]]}.transformMap(k, v, v.flatten().slice(0, 1)) == dyn(null) || 'ab'.findAll('.', 1).isSorted()",
]
SELECTORS = [b"app=web,tier in (a, b),!old,x notin (),example.com/n>1,m<2,k", b"a.b!=c,d==e\\,f,metadata.name=g"]
TEMPLATES = [
    b'{{- range $i, $c := .spec.template.spec.containers }}{{ $i }}={{ $c.name | printf "%-5s|%q" "a" }}{{ end -}}',
    b"{{ if and (eq .kind `a`) (lt 1 2.5) }}a{{ else if not .b }}{{ 'c' }}{{ else }}{{/* d */}}{{ end }}",
    b'{{ with .metadata }}{{ index .labels "app" | upper | indent 2 }}{{ slice .finalizers 0 1 | toJson }}{{ end }}',
    b'{{ $a := dict "b" (list 1 nil) }}{{ $a = div (add 0x1 2) 3 }}{{ range until 3 }}{{ break }}{{ end }}',
    b'{{ define "a" }}{{ len . }}{{ end }}{{ template "a" $.kind }}{{ printf "%5.2f %d %v %x" 1.5 2 . "a" }}',
]
PATHS = [
    b'{range .spec.template.spec.containers[*]}{.name}{"\\t"}{.args[0:2:1]}{end}',
    b"{..env[?(@.name==\"A\")].value} {$.metadata['name','labels'].*} {.metadata.finalizers[-1,0]}",
    b".spec..ports[?(@.containerPort >= 80)]",
]


def _build_spdy_session():
    client = SpdyConnection()
    opening = client.syn_stream_frame(1, {"streamType": "stdin", "port": "80"}) + client.syn_reply_frame(2)
    reset = bytes.fromhex("8003 0003 00 000008 00000001 00000005")  # RST_STREAM of stream 1, with the status CANCEL
    return opening + client.data_frame(1, b"abc", last=True) + client.window_update_frame(1, 3) + reset


FRAMES = [_build_spdy_session(), b"\x80\x03\x00\x06\x00\x00\x00\x04\x00\x00\x00\x01"]


def _build_grpc_session():
    """What etcd sends for a watch (stream 1), a write (stream 3) and a refused write (stream 5)."""
    headers = hpack.Encoder()
    event, reply = b"\x18\x01\x5a\x0a\x12\x08\x0a\x01k\x18\x07\x2a\x01v", b"\x0a\x02\x18\x07\x10\x01"
    frames = [
        frame.SettingsFrame(settings={1: 100, 3: 10, 4: 20_000}),
        frame.WindowUpdateFrame(5, 100_000),
        frame.HeadersFrame(1, headers.encode({":status": "200"}), flags=["END_HEADERS"]),
        frame.DataFrame(1, len(event).to_bytes(5) + event, flags=["PADDED"], pad_length=3),
        frame.PingFrame(0, b"12345678"),
        frame.DataFrame(3, len(reply).to_bytes(5) + reply),
        frame.HeadersFrame(3, headers.encode({"grpc-status": "0"}), flags=["END_STREAM"]),
        frame.ContinuationFrame(3, headers.encode({"grpc-message": ""}), flags=["END_HEADERS"]),
        frame.RstStreamFrame(5, 7),
        frame.GoAwayFrame(0, 3),
    ]
    return [b"".join(item.serialize() for item in frames), event, reply]


GRPC_INPUTS = _build_grpc_session()

WORDS = [
    *(b"null", b"true", b"[]", b"{}", b'""', b"[null]", b"[{}]", b"[[]]", b"-1", b"0", b"1e999", b"1.5", b"9" * 30),
    *(b"9" * 4400, b"\\u0000", b"\\ud800", "\u00b2\u0663".encode(), b"\xff", b"(" * 400, b"[" * 400, b"&a ", b"*a"),
    *(b"<<: ", b"!!int ", b'"$patch":', b'"$retainKeys":', b"~1", b"..", b"{{", b"}}", b"%"),
]
"""Fragments that mutations insert: values of other types, and the edges of numbers, text and nesting."""
