import os
from pathlib import Path

import kopf

from orchestrator.apimachinery.encoded import encode_part
from orchestrator.client.https import HttpTransport
from orchestrator.client.kinds import CONFIGMAPS
from orchestrator.client.kubeconfig import load_kubeconfig
from orchestrator.client.protocol import Options, Request, Verb


@kopf.on.create("greetings.example.com")
async def greet(name, namespace, patch, **_):
    transport = HttpTransport(load_kubeconfig(Path(os.environ["KUBECONFIG"])))
    body = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}}
    stale = body | {"metadata": {"name": name, "resourceVersion": "1"}}
    await transport.request(Request(Verb.CREATE, CONFIGMAPS.target(namespace), encode_part(body)))
    for update in (body, stale):
        await transport.request(Request(Verb.UPDATE, CONFIGMAPS.target(namespace, name), encode_part(update)))
    target = CONFIGMAPS.target(namespace, name)
    await transport.request(Request(Verb.UPDATE, target, encode_part(body), options=Options(dry_run=True)))
    await transport.close()
    patch.status["conditions"] = [{"type": "Ready", "status": "True"}]
