"""What both versions of the Wiki operator share: its settings, and the objects that it writes."""

import os
import secrets

import kopf
from lightkube import ApiError, Client
from lightkube.resources.apps_v1 import Deployment
from lightkube.resources.core_v1 import ConfigMap, Secret, Service

WIKIS = "wikis.example.com"
client = Client(field_manager="wiki")


@kopf.on.startup()
def configure(settings, **_):
    settings.posting.enabled = False
    settings.scanning.disabled = True


def create_if_missing(obj):
    """Returns whether the object is new."""
    try:
        client.create(obj)
    except ApiError as error:
        if error.status.code != 409:
            raise
        return False
    return True


def build_owned(resource, metadata, **fields):
    obj = {"metadata": metadata, **fields}
    kopf.append_owner_reference(obj)
    return resource.from_dict(obj)


def build_secret(name):
    return build_owned(Secret, {"name": name}, stringData={"password": secrets.token_hex()})


def build_service(name):
    return build_owned(Service, {"name": name}, spec={"selector": {"wiki": name}, "ports": [{"port": 80}]})


def build_first_page(name):
    return build_owned(ConfigMap, {"generateName": f"{name}-page-", "labels": {"page-of": name}})


def build_plugin(name, plugin):
    return build_owned(ConfigMap, {"name": f"{name}-{plugin}", "labels": {"plugin-of": name}})


def build_deployment(name, version):
    container = {"name": "wiki", "image": f"{os.environ.get('WIKI_IMAGE', 'wiki')}:{version}"}
    template = {"metadata": {"labels": {"wiki": name}}, "spec": {"containers": [container]}}
    spec = {"selector": {"matchLabels": {"wiki": name}}, "template": template}
    return build_owned(Deployment, {"name": name}, spec=spec)
