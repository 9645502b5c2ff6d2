"""Draws Services, policies, Ingresses and the objects of Gateway API."""

from base64 import b64encode

from orchestrator.api import ingress
from orchestrator.network.gateway_api import status
from orchestrator.network.gateway_api.cluster_info import GROUP
from tests.histories.objects import NAMESPACES, ObjectSource

SERVICE_LABEL = "kubernetes.io/service-name"


class NetworkObjectSource(ObjectSource):
    def draw_host(self):
        return self.pick("shop.test", "shop.test", "www.shop.test", "*.shop.test")

    def draw_reference(self):
        return {"name": self.draw_name(), **self.sometimes(0.3, namespace=self.choice(NAMESPACES))}

    def draw_services(self, name):
        spec = {"ports": [{"name": "http", "port": self.pick(80, 80, 81), "targetPort": self.pick(80, "http")}]}
        spec |= self.sometimes(0.8, selector=self.draw_labels())
        spec |= self.sometimes(0.2, publishNotReadyAddresses=True, trafficDistribution="PreferSameZone")
        variant = self.pick(
            self.sometimes(0.4, internalTrafficPolicy="Local", sessionAffinity="ClientIP"),
            self.sometimes(0.5, externalIPs=["203.0.113.1"]),
            {"type": self.pick("NodePort", "LoadBalancer")},
            self.pick({"clusterIP": "None"}, {"type": "ExternalName", "externalName": "far.test"}),
        )
        return {"spec": spec | variant}

    def patch_services(self):
        return self.pick(
            {"spec": {"selector": self.pick(None, self.draw_labels())}},
            {"spec": {"ports": [{"name": "http", "port": 82}]}},
            {"metadata": {"labels": {"service.kubernetes.io/service-proxy-name": self.pick("other", None)}}},
            {"status": {"loadBalancer": None}},
        )

    def draw_endpoints(self, name):
        addresses = [{"ip": f"198.51.100.{self.randint(1, 3)}"}]
        return {"subsets": [{"addresses": addresses, "ports": [{"name": "http", "port": 80}]}]}

    def draw_endpointslices(self, name):
        metadata = {"labels": {SERVICE_LABEL: self.draw_name()}}
        ports = [{"name": "http", "port": 80}]
        return {"metadata": metadata, "addressType": "IPv4", "ports": ports, **self.patch_endpointslices()}

    def patch_endpointslices(self):
        address = f"198.51.100.{self.randint(1, 3)}"
        return {"endpoints": [{"addresses": [address], "conditions": {"ready": self.random() < 0.8}}]}

    def draw_networkpolicies(self, name):
        peers = [{"podSelector": self.draw_selector(), **self.sometimes(0.5, namespaceSelector=self.draw_selector())}]
        ports = [{"port": self.pick(80, "http")}]
        rules = self.sometimes(0.6, ingress=[{"from": peers, "ports": ports}], egress=[{"to": peers, "ports": ports}])
        return {"spec": {"podSelector": self.draw_selector(), **rules}}

    def draw_secrets(self, name):
        return {"type": self.pick("kubernetes.io/tls", "Opaque"), **self.patch_secrets()}

    def patch_secrets(self):
        text = f"certificate {self.randrange(100)}" if self.random() < 0.85 else "garbage"
        return {"data": dict.fromkeys(("tls.crt", "tls.key"), b64encode(text.encode()).decode())}

    def draw_ingressclasses(self, name):
        return {"spec": {"controller": ingress.CONTROLLER if self.random() < 0.8 else "example.com/other"}}

    def draw_ingresses(self, name):
        backend = {"service": {"name": self.draw_name(), "port": {"number": 80}}}
        path = {"path": self.pick("/", "/cart"), "pathType": self.pick("Prefix", "Exact"), "backend": backend}
        spec = {"ingressClassName": self.pick("podium", "a"), **self.sometimes(0.2, defaultBackend=backend)}
        spec["rules"] = [{"host": self.draw_host(), "http": {"paths": [path]}} for _ in range(self.pick(1, 2))]
        spec |= self.sometimes(0.7, tls=[{"hosts": [self.draw_host()], "secretName": self.draw_name()}])
        return {"spec": spec}

    def patch_ingresses(self):
        option = self.pick("use-regex", "from-to-www-redirect", "force-ssl-redirect", "canary")
        annotations = {f"nginx.ingress.kubernetes.io/{option}": self.pick("true", "true", None)}
        return self.pick({"metadata": {"annotations": annotations}}, {"status": {"loadBalancer": None}})

    def draw_gatewayclasses(self, name):
        return {"spec": {"controllerName": status.CONTROLLER if self.random() < 0.8 else "example.com/other"}}

    def draw_gateways(self, name):
        namespaces = self.pick(
            {"from": "Same"}, {"from": "All"}, {"from": "Selector", "selector": self.draw_selector()}
        )
        tls = {"mode": "Terminate", "certificateRefs": [self.draw_reference()]}
        ports = [
            {"name": "http", "port": 80, "protocol": "HTTP"},
            {"name": "https", "port": 443, "protocol": "HTTPS", "tls": tls},
        ]
        listeners = [
            {**port, "allowedRoutes": {"namespaces": namespaces}, **self.sometimes(0.3, hostname=self.draw_host())}
            for port in self.sample(ports, self.pick(1, 2))
        ]
        return {"spec": {"gatewayClassName": self.pick("podium", "a"), "listeners": listeners}}

    def patch_gateways(self):
        return {"status": {"conditions": []}}

    def draw_httproutes(self, name):
        match = {"path": {"type": "PathPrefix", "value": self.pick("/", "/cart")}}
        rule = {"matches": [match], "backendRefs": [{**self.draw_reference(), "port": 80}]}
        parent = self.draw_reference() | self.sometimes(0.2, sectionName="https")
        return {"spec": {"parentRefs": [parent], "rules": [rule], **self.sometimes(0.5, hostnames=[self.draw_host()])}}

    def patch_httproutes(self):
        return {"status": {"parents": []}}

    def draw_referencegrants(self, name):
        source, target = self.pick(("Gateway", "Secret"), ("HTTPRoute", "Service"))
        sources = [{"group": GROUP, "kind": source, "namespace": namespace} for namespace in NAMESPACES]
        return {"spec": {"from": sources, "to": [{"group": "", "kind": target}]}}
