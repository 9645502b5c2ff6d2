"""The default lookups of the client libraries. As a program, fails unless all find the cluster of ``KUBECONFIG``."""

import asyncio
import os
from pathlib import Path
from urllib.parse import urlsplit

import yaml


def read_port(kubeconfig):
    return urlsplit(yaml.safe_load(Path(kubeconfig).read_text())["clusters"][0]["cluster"]["server"]).port


def find_ports():
    import kr8s
    import kubernetes.aio.config
    import kubernetes_asyncio
    import lightkube
    import pykube

    servers = [
        kr8s.api().auth.server,
        lightkube.KubeConfig.from_env().get().cluster.server,
        pykube.KubeConfig.from_env().cluster["server"],
    ]
    for library in (kubernetes, kubernetes.aio, kubernetes_asyncio):
        try:
            library.config.load_incluster_config()
        except library.config.ConfigException:
            if loading := library.config.load_kube_config():
                asyncio.run(loading)
        servers.append(library.client.Configuration.get_default_copy().host)
    return {urlsplit(server).port for server in servers}


if __name__ == "__main__":
    import kopf

    assert find_ports() == {read_port(os.environ["KUBECONFIG"])}
    assert kopf.login_with_service_account(settings=kopf.OperatorSettings()) is None
