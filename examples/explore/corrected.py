"""The operator of ``buggy.py`` without its bugs: the handler can be interrupted and repeated at any point."""

import kopf
import wiki
from lightkube.resources.core_v1 import ConfigMap
from wiki import WIKIS, client


@kopf.on.create(WIKIS, backoff=0.5)
@kopf.on.update(WIKIS, backoff=0.5)
@kopf.on.resume(WIKIS, backoff=0.5)
def reconcile(name, spec, patch, **_):
    wiki.create_if_missing(wiki.build_secret(name))
    wiki.create_if_missing(wiki.build_service(name))

    client.apply(wiki.build_deployment(name, spec["version"]))

    plugins = [wiki.build_plugin(name, plugin) for plugin, is_enabled in spec.get("plugins", {}).items() if is_enabled]
    for plugin in plugins:
        wiki.create_if_missing(plugin)
    for installed in client.list(ConfigMap, labels={"plugin-of": name}):
        if all(installed.metadata.name != plugin.metadata.name for plugin in plugins):
            client.delete(ConfigMap, installed.metadata.name)

    if not list(client.list(ConfigMap, labels={"page-of": name})):
        client.create(wiki.build_first_page(name))

    patch.status["version"] = spec["version"]
