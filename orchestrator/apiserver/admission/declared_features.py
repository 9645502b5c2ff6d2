"""NodeDeclaredFeatureValidator: refuses a resize that the pod's node does not declare support for."""

from orchestrator.api.features.declared import list_resize_features
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.storage import StoreClient, to_encoded_object
from orchestrator.apiserver.writes.write import Write


async def check_declared_features(storage: StoreClient, write: Write) -> None:
    if write.new is None or write.old is None:
        return
    node_name = write.new["spec"].get("nodeName")
    required = list_resize_features(write.new["spec"], write.old["spec"])
    if not node_name or not required:
        return
    node = (await storage.get([object_key("", "nodes", "", node_name)])).values[0]
    if node is None:
        raise write.forbidden(f'node "{node_name}" not found')
    declared = to_encoded_object(node).decode_status().get("declaredFeatures") or ()
    if missing := ", ".join(feature for feature in required if feature not in declared):
        raise write.forbidden(f'pod update requires features {missing} which are not available on node "{node_name}"')
