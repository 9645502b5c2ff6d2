/** Whether Services and Ingresses lead anywhere, and the URLs of an Ingress. Pure. */

import type { Fields, Obj } from "../api/types";
import type { Health } from "./health";

export const SERVICE_NAME_LABEL = "kubernetes.io/service-name";

/** Services and their endpoints, by `namespace/name`. */
export interface Backends {
  services: Map<string, Obj>;
  withReadyEndpoints: Set<string>;
}

function formatKey(item: Obj, name = item.metadata.name): string {
  return `${item.metadata.namespace}/${name}`;
}

export function indexBackends(services: Obj[], slices: Obj[]): Backends {
  const readySlices = slices.filter((slice) => slice["endpoints"]?.some((endpoint: Fields) => endpoint.conditions?.ready !== false));
  return {
    services: new Map(services.map((service) => [formatKey(service), service])),
    withReadyEndpoints: new Set(readySlices.map((slice) => formatKey(slice, slice.metadata.labels?.[SERVICE_NAME_LABEL] ?? ""))),
  };
}

export function listAddresses(item: Obj): string[] {
  return (item.status?.loadBalancer?.ingress ?? []).flatMap((entry: Fields) => entry.ip ?? entry.hostname ?? []);
}

function lacksEndpoints(service: Obj, backends: Backends): boolean {
  const key = formatKey(service);
  const isBuiltIn = key === "default/kubernetes" || (key === "kube-system/kube-dns" && !service.spec.selector);
  return service.spec.type !== "ExternalName" && !isBuiltIn && !backends.withReadyEndpoints.has(key);
}

/** `backends` is null if they are unknown. The health is then null, unless the Service itself shows a problem. */
export function assessService(service: Obj, backends: Backends | null): Health | null {
  if (backends && lacksEndpoints(service, backends)) return { level: "bad", word: "No endpoints", message: "No ready pod is behind this Service." };
  if (service.spec.type === "LoadBalancer" && !listAddresses(service).length) {
    return { level: "busy", word: "No address", message: "No load balancer has given this Service an address." };
  }
  return backends && { level: "good", word: "Ready" };
}

function findBackendProblem(ingress: Obj, backend: Fields, backends: Backends): string | undefined {
  const { name, port } = backend;
  const service = backends.services.get(formatKey(ingress, name));
  if (!service) return `The Service ${name} does not exist.`;
  const hasPort = service.spec.ports?.some((offered: Fields) => (port?.name ? offered.name === port.name : offered.port === port?.number));
  if (!hasPort && service.spec.type !== "ExternalName") return `The Service ${name} has no port ${port?.name ?? port?.number}.`;
  return lacksEndpoints(service, backends) ? `The Service ${name} has no endpoints.` : undefined;
}

export function assessIngress(ingress: Obj, backends: Backends | null): Health | null {
  if (!listAddresses(ingress).length) return { level: "bad", word: "Not served", message: "No controller has given this Ingress an address." };
  if (!backends) return null;
  const message = listRoutes(ingress)
    .map(({ backend }) => backend.service && findBackendProblem(ingress, backend.service, backends))
    .find(Boolean);
  return message ? { level: "bad", word: "No backend", message } : { level: "good", word: "Served" };
}

export interface IngressRoute {
  /** The host is empty if the route applies to all hosts. */
  host: string;
  path: string;
  pathType: string;
  backend: Fields;
}

export function listRoutes(ingress: Obj): IngressRoute[] {
  const { rules = [], defaultBackend } = ingress.spec ?? {};
  const routes = rules.flatMap((rule: Fields) => (rule.http?.paths ?? []).map((path: Fields) => ({ host: rule.host ?? "", path: "/", ...path })));
  return defaultBackend ? [...routes, { host: "", path: "/", pathType: "Default backend", backend: defaultBackend }] : routes;
}

const HOST_NAME = /^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$/i;
const IPV6_ADDRESS = /^[0-9a-f]*:[0-9a-f:.]+$/i;

function chooseTls(ingress: Obj, host: string): boolean {
  const wildcard = host.replace(/^[^.]+/, "*");
  return (ingress.spec.tls ?? []).some(({ hosts }: Fields) => !hosts?.length || hosts.includes(host) || hosts.includes(wildcard));
}

/**
 * The http or https URL that opens a route. There is none if the Ingress is not served or the host is a wildcard.
 *
 * If Podium cannot use the ports 80 and 443, the status lists the HTTP port and then the HTTPS port.
 */
export function buildRouteUrl(ingress: Obj, route: IngressRoute): URL | null {
  const [address] = listAddresses(ingress);
  const host = route.host || (address ?? "");
  if (!address || !(HOST_NAME.test(host) || IPV6_ADDRESS.test(host))) return null;
  const isTls = chooseTls(ingress, route.host);
  const url = URL.parse(`${isTls ? "https" : "http"}://${host.includes(":") ? `[${host}]` : host}`);
  if (!url) return null;
  const ports: number[] = (ingress.status.loadBalancer.ingress[0].ports ?? []).map((entry: Fields) => entry.port);
  if (ports.length === 2 && !ports.includes(isTls ? 443 : 80)) url.port = String(ports[Number(isTls)]);
  // An implementation-specific path can be a regular expression, of which only the literal start is a path.
  url.pathname = route.pathType === "ImplementationSpecific" ? route.path.replace(/\.?[([*+?$|\\].*/, "") : route.path;
  return url;
}
