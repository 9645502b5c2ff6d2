"""Builds Ingresses with annotations."""

from orchestrator.api.ingress import NGINX

PASSWORD = {"auth-type": "basic"}


def build_ingress(name, annotations, path="/", class_name="podium", **spec):
    annotations = {key if "/" in key else NGINX + key: value for key, value in annotations.items()}
    backend = {"service": {"name": "web", "port": {"number": 80}}}
    paths = [{"path": path, "pathType": "ImplementationSpecific", "backend": backend}]
    spec |= {"ingressClassName": class_name, "rules": [{"host": "a.test", "http": {"paths": paths}}]}
    return {"metadata": {"name": name, "namespace": "default", "annotations": annotations}, "spec": spec}
