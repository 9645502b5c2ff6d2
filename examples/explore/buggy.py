"""An operator with four planted bugs, none of which shows without a fault. In this folder, this finds them:

podium explore --setup definition.yaml --step 1-create.yaml --step 2-upgrade.yaml --step 3-tidy.yaml --patience 3 \\
    -- kopf run --all-namespaces --standalone buggy.py
"""

import kopf
import wiki
from lightkube.generic_resource import create_namespaced_resource
from lightkube.resources.core_v1 import ConfigMap
from lightkube.types import PatchType
from wiki import WIKIS, client

Wiki = create_namespaced_resource("example.com", "v1", "Wiki", "wikis")


@kopf.on.create(WIKIS, backoff=0.5)
@kopf.on.update(WIKIS, backoff=0.5)
def reconcile(name, spec, status, reason, **_):
    # Bug 1: the Service is created only if the Secret is new.
    if wiki.create_if_missing(wiki.build_secret(name)):
        wiki.create_if_missing(wiki.build_service(name))

    # Bug 2: the progress is recorded before the work is done.
    if status.get("version") != spec["version"]:
        client.patch(Wiki.Status, name, {"status": {"version": spec["version"]}}, patch_type=PatchType.MERGE)
        client.apply(wiki.build_deployment(name, spec["version"]))

    # Bug 3: a plugin is removed only if the operator sees it switched off.
    installed = [plugin.metadata.name for plugin in client.list(ConfigMap, labels={"plugin-of": name})]
    for plugin, is_enabled in spec.get("plugins", {}).items():
        if is_enabled:
            wiki.create_if_missing(wiki.build_plugin(name, plugin))
        elif f"{name}-{plugin}" in installed:
            client.delete(ConfigMap, f"{name}-{plugin}")

    # Bug 4: an object with a generated name is created without looking for an earlier one.
    if reason == "create":
        client.create(wiki.build_first_page(name))
