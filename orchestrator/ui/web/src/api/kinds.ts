/** The resources that the server serves. */

import { type ApiError, request } from "./http";
import { useLoad } from "./poll";

export interface Kind {
  group: string;
  version: string;
  resource: string;
  kind: string;
  namespaced: boolean;
  verbs: string[];
  subresources: string[];
  /** The short names and the categories, such as `deploy` and `all`. */
  aliases: string[];
}

interface Discovery {
  items: {
    metadata?: { name?: string };
    versions: {
      version: string;
      resources?: {
        resource: string;
        responseKind?: { kind: string };
        scope: string;
        verbs: string[];
        shortNames?: string[];
        categories?: string[];
        subresources?: { subresource: string }[];
      }[];
    }[];
  }[];
}

const ACCEPT = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList,application/json";

let known: Promise<Kind[]> | null = null;
/** The value of `known`, with which a new component renders at once. */
let discovered: Kind[] | null = null;

async function discover(): Promise<Kind[]> {
  const found = await Promise.all(["/api", "/apis"].map((path) => request<Discovery>(path, { accept: ACCEPT })));
  const kinds: Kind[] = [];
  for (const group of found.flatMap((one) => one.items)) {
    const seen = new Set<string>();
    for (const version of group.versions) {
      for (const one of version.resources ?? []) {
        if (seen.has(one.resource)) continue; // the first version is the preferred one
        seen.add(one.resource);
        kinds.push({
          group: group.metadata?.name ?? "",
          version: version.version,
          resource: one.resource,
          kind: one.responseKind?.kind ?? one.resource,
          namespaced: one.scope === "Namespaced",
          verbs: one.verbs,
          subresources: (one.subresources ?? []).map((below) => below.subresource),
          aliases: [...(one.shortNames ?? []), ...(one.categories ?? [])],
        });
      }
    }
  }
  return kinds;
}

export function loadKinds(): Promise<Kind[]> {
  known ??= discover().then(
    (kinds) => (discovered = kinds),
    (problem: unknown) => {
      known = null;
      throw problem;
    },
  );
  return known;
}

export function useKinds(): Kind[] | null {
  return useLoad("kinds", loadKinds).value ?? discovered;
}

/** The known kinds at once. They are discovered again for each `screen`, because a definition can be newer than the page. */
export function useFreshKinds(screen: string): { kinds: Kind[] | null; isFresh: boolean; error?: ApiError } {
  const { value, error } = useLoad(screen, () => {
    known = null;
    return loadKinds();
  });
  return { kinds: value ?? discovered, isFresh: Boolean(value), error };
}

export function forgetKinds(): void {
  known = discovered = null;
}

const BUILT_IN_GROUP = /^[a-z]*$|^(apiextensions|discovery|events|networking|rbac\.authorization|storage)\.k8s\.io$/;

/** The name of a kind that the page may know, or "". A custom kind can have the name of a built-in kind, such as Service. */
export function getBuiltInName(kind: Kind): string {
  return BUILT_IN_GROUP.test(kind.group) ? kind.kind : "";
}

export function kindOf(group: string, version: string, resource: string, kind: string, namespaced = true): Kind {
  return { group, version, resource, kind, namespaced, verbs: [], subresources: [], aliases: [] };
}

export const DEPLOYMENTS = kindOf("apps", "v1", "deployments", "Deployment");
export const STATEFULSETS = kindOf("apps", "v1", "statefulsets", "StatefulSet");
export const DAEMONSETS = kindOf("apps", "v1", "daemonsets", "DaemonSet");
export const REPLICASETS = kindOf("apps", "v1", "replicasets", "ReplicaSet");
export const REVISIONS = kindOf("apps", "v1", "controllerrevisions", "ControllerRevision");
export const JOBS = kindOf("batch", "v1", "jobs", "Job");
export const CRONJOBS = kindOf("batch", "v1", "cronjobs", "CronJob");
export const AUTOSCALERS = kindOf("autoscaling", "v2", "horizontalpodautoscalers", "HorizontalPodAutoscaler");
export const PODS = kindOf("", "v1", "pods", "Pod");
export const EVENTS = kindOf("", "v1", "events", "Event");
export const NAMESPACES = kindOf("", "v1", "namespaces", "Namespace", false);
export const NODES = kindOf("", "v1", "nodes", "Node", false);
export const CLAIMS = kindOf("", "v1", "persistentvolumeclaims", "PersistentVolumeClaim");
export const VOLUMES = kindOf("", "v1", "persistentvolumes", "PersistentVolume", false);
export const SERVICES = kindOf("", "v1", "services", "Service");
export const CONFIGMAPS = kindOf("", "v1", "configmaps", "ConfigMap");
export const SECRETS = kindOf("", "v1", "secrets", "Secret");
export const SERVICEACCOUNTS = kindOf("", "v1", "serviceaccounts", "ServiceAccount");
export const QUOTAS = kindOf("", "v1", "resourcequotas", "ResourceQuota");
export const LIMITRANGES = kindOf("", "v1", "limitranges", "LimitRange");
export const BUDGETS = kindOf("policy", "v1", "poddisruptionbudgets", "PodDisruptionBudget");
export const ENDPOINTSLICES = kindOf("discovery.k8s.io", "v1", "endpointslices", "EndpointSlice");
export const INGRESSES = kindOf("networking.k8s.io", "v1", "ingresses", "Ingress");
export const NETWORKPOLICIES = kindOf("networking.k8s.io", "v1", "networkpolicies", "NetworkPolicy");
export const ROLEBINDINGS = kindOf("rbac.authorization.k8s.io", "v1", "rolebindings", "RoleBinding");
export const CLUSTERROLEBINDINGS = kindOf("rbac.authorization.k8s.io", "v1", "clusterrolebindings", "ClusterRoleBinding", false);
export const POD_METRICS = kindOf("metrics.k8s.io", "v1beta1", "pods", "PodMetrics");
export const NODE_METRICS = kindOf("metrics.k8s.io", "v1beta1", "nodes", "NodeMetrics", false);
const FIXED = [DEPLOYMENTS, STATEFULSETS, DAEMONSETS, REPLICASETS, REVISIONS, JOBS, CRONJOBS, AUTOSCALERS, PODS, EVENTS, NAMESPACES, NODES, CLAIMS];

/** The kind with this `kind` and group, for owner references and the objects of events. */
export function findKind(kinds: Kind[] | null, apiVersion: string, kind: string): Kind | undefined {
  const group = apiVersion.includes("/") ? apiVersion.slice(0, apiVersion.indexOf("/")) : "";
  const matches = (one: Kind) => one.kind === kind && one.group === group;
  return FIXED.find(matches) ?? kinds?.find(matches);
}

/** The path of a collection, or of the object `name`. Without a namespace: of all namespaces. */
export function pathOf(kind: Kind, namespace = "", name = ""): string {
  const root = kind.group ? `/apis/${kind.group}/${kind.version}` : `/api/${kind.version}`;
  const place = kind.namespaced && namespace ? `/namespaces/${encodeURIComponent(namespace)}` : "";
  return `${root}${place}/${kind.resource}${name ? `/${encodeURIComponent(name)}` : ""}`;
}
