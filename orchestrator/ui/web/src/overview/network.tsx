/** The overviews of Services, Ingresses and network policies. */

import type { ComponentChildren } from "preact";
import { useFeed } from "../api/feed";
import { ENDPOINTSLICES, INGRESSES, pathOf } from "../api/kinds";
import type { Fields, Obj } from "../api/types";
import { type IngressRoute, SERVICE_NAME_LABEL, buildRouteUrl, listAddresses, listRoutes } from "../model/network";
import { getTemplate } from "../model/pods";
import { buildLabelQuery, formatRequirements, getPodSelector, matchesLabels } from "../model/selectors";
import { Badge, Loading, Refusal } from "../parts/common";
import { Grid, type GridColumn } from "../parts/grid";
import type { Subject } from "../parts/pods";
import { renderChips, renderLink, renderList, renderPairs, renderReference, renderSelector } from "../parts/values";
import { MAX_ROWS, type Overviews, Panel, Pods, WORKLOAD_KINDS, defineFields, defineRelations, defineTable } from "./sections";

function formatPorts(ports: Fields[] | undefined): string | undefined {
  return ports?.map(({ port = "all", endPort, protocol = "TCP" }) => `${port}${endPort ? `–${endPort}` : ""}/${protocol}`).join(", ");
}

function renderEndpointState({ conditions }: Fields): ComponentChildren {
  if (conditions?.terminating) return <Badge health={{ level: "busy", word: "Terminating" }} />;
  return <Badge health={conditions?.ready === false ? { level: "bad", word: "Not ready" } : { level: "good", word: "Ready" }} />;
}

const ENDPOINT_COLUMNS: GridColumn<Fields>[] = [
  { title: "Address", cell: ({ addresses }) => addresses.join(", ") },
  { title: "Ports", wide: true, cell: ({ slice }) => formatPorts(slice.ports) },
  { title: "State", cell: renderEndpointState },
  { title: "Target", cell: ({ targetRef, slice }) => renderReference(targetRef, slice.metadata.namespace) },
  { title: "Node", wide: true, cell: ({ nodeName }) => renderLink("Node", nodeName) },
];

function EndpointTable({ slices }: { slices: Obj[] }) {
  const endpoints = slices.flatMap((slice) => (slice["endpoints"] ?? []).map((endpoint: Fields, index: number) => ({ ...endpoint, slice, key: `${slice.metadata.name}/${index}` })));
  return <Grid<Fields> label="Endpoints" items={endpoints} limit={MAX_ROWS} columns={ENDPOINT_COLUMNS} keyOf={({ key }) => key} empty="There are no endpoints." />;
}

function ServiceEndpoints({ item }: Subject) {
  const query = buildLabelQuery({ matchLabels: { [SERVICE_NAME_LABEL]: item.metadata.name } });
  const feed = useFeed(item.spec.type === "ExternalName" ? "" : pathOf(ENDPOINTSLICES, item.metadata.namespace), query);
  return (
    feed && (
      <Panel title="Endpoints" isWide>
        {feed.state === "refused" ? <Refusal feeds={[feed]} /> : feed.waiting ? <Loading /> : <EndpointTable slices={feed.items} />}
      </Panel>
    )
  );
}

function renderRouteLink(ingress: Obj, route: IngressRoute): ComponentChildren {
  const url = buildRouteUrl(ingress, route);
  if (!url) return `${route.host || "*"}${route.path}`;
  return (
    <a class="external" href={url.href} target="_blank" rel="noopener noreferrer">
      {url.href}
    </a>
  );
}

function describePeer({ ipBlock, namespaceSelector, podSelector }: Fields): string {
  if (ipBlock) return ipBlock.except?.length ? `${ipBlock.cidr} except ${ipBlock.except.join(", ")}` : ipBlock.cidr;
  const podLabels = formatRequirements(podSelector).join(", ");
  const namespaceLabels = formatRequirements(namespaceSelector).join(", ");
  const namespaces = !namespaceSelector ? "this namespace" : namespaceLabels ? `namespaces with ${namespaceLabels}` : "all namespaces";
  return `${podLabels ? `Pods with ${podLabels}` : "All pods"} in ${namespaces}`;
}

function listPolicyRules({ spec }: Obj) {
  return (spec.policyTypes ?? []).flatMap((direction: string) => {
    const rules: Fields[] = spec[direction.toLowerCase()] ?? [];
    if (!rules.length) return [{ Direction: direction, Peers: "This policy allows no traffic.", Ports: "" }];
    return rules.map((rule) => ({
      Direction: direction,
      Peers: renderList((rule.from ?? rule.to)?.map(describePeer), "lines") || "Any address",
      Ports: formatPorts(rule.ports) || "All ports",
    }));
  });
}

export const NETWORK_OVERVIEWS: Overviews = {
  Service: [
    defineFields("Service", (service) => ({
      Type: service.spec.clusterIP === "None" ? "Headless" : service.spec.type,
      "DNS name": <code>{`${service.metadata.name}.${service.metadata.namespace}.svc`}</code>,
      ClusterIP: service.spec.clusterIP !== "None" && renderChips(service.spec.clusterIPs),
      "External addresses": renderChips([...listAddresses(service), ...(service.spec.externalIPs ?? [])]),
      "External name": service.spec.externalName,
      Selector: renderPairs(service.spec.selector),
      "Session affinity": service.spec.sessionAffinity !== "None" && service.spec.sessionAffinity,
      "External traffic": service.spec.externalTrafficPolicy,
    })),
    defineRelations(
      "Related objects",
      [
        { label: "Ingresses", kind: INGRESSES, matches: (ingress, service) => listRoutes(ingress).some(({ backend }) => backend.service?.name === service.metadata.name) },
        ...WORKLOAD_KINDS.map(({ label, kind }) => ({
          label,
          kind,
          matches: (workload: Obj, service: Obj) => matchesLabels(getPodSelector("Service", service), getTemplate(workload).metadata?.labels),
        })),
      ],
      "No Ingress leads to this Service, and the Service selects no workload.",
    ),
    defineTable("Ports", ({ spec }) =>
      spec.ports?.map((port: Fields) => ({
        Name: port.name,
        Port: port.port,
        Protocol: port.protocol,
        "Target port": port.targetPort,
        NodePort: port.nodePort,
        "Application protocol": port.appProtocol,
      })),
    ),
    ServiceEndpoints,
  ],
  EndpointSlice: [
    defineFields("EndpointSlice", (slice) => ({
      Service: renderLink("Service", slice.metadata.labels?.[SERVICE_NAME_LABEL], slice.metadata.namespace),
      "Address type": slice["addressType"],
    })),
    ({ item }) => (
      <Panel title="Endpoints" isWide>
        <EndpointTable slices={[item]} />
      </Panel>
    ),
  ],
  Ingress: [
    defineTable(
      "Routes",
      (ingress) =>
        listRoutes(ingress).map((route) => ({
          URL: renderRouteLink(ingress, route),
          Match: route.pathType === "ImplementationSpecific" ? <code>{route.path}</code> : route.pathType,
          Backend: renderReference(route.backend.resource ?? { kind: "Service", name: route.backend.service?.name }, ingress.metadata.namespace),
          Port: route.backend.service?.port?.number ?? route.backend.service?.port?.name,
        })),
      "This Ingress has no routes.",
    ),
    defineFields("Ingress", (ingress) => ({
      Class: renderLink("IngressClass", ingress.spec.ingressClassName),
      Addresses: renderChips(listAddresses(ingress)) || "No controller has assigned an address.",
      Ports: formatPorts(ingress.status?.loadBalancer?.ingress?.[0]?.ports),
    })),
    defineTable("TLS", ({ metadata, spec }) =>
      spec.tls?.map((tls: Fields) => ({
        Hosts: tls.hosts?.join(", ") ?? "All hosts",
        Secret: renderLink("Secret", tls.secretName, metadata.namespace) || "The controller's default certificate",
      })),
    ),
  ],
  IngressClass: [
    defineFields("IngressClass", ({ metadata, spec }) => ({
      Controller: spec?.controller,
      Default: metadata.annotations?.["ingressclass.kubernetes.io/is-default-class"] === "true" ? "Yes" : "No",
      Parameters: renderReference(spec?.parameters),
    })),
    defineRelations("Used by", [{ label: "Ingresses", kind: INGRESSES, matches: ({ spec }, item) => spec.ingressClassName === item.metadata.name }], "No Ingress has this class."),
  ],
  NetworkPolicy: [
    defineFields("Policy", ({ spec }) => ({
      "Applies to": renderSelector(spec.podSelector) || "All pods in the namespace",
      Restricts: spec.policyTypes?.join(", "),
    })),
    defineTable("Allowed traffic", listPolicyRules),
    Pods,
  ],
};
