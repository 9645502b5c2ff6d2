/** Completes the names that no schema lists: those of kinds, versions, resources and referenced objects. */

import type { Completion } from "@codemirror/autocomplete";
import { request } from "../api/http";
import { type Kind, getBuiltInName, loadKinds, pathOf } from "../api/kinds";
import type { Fields, Obj } from "../api/types";

/** The place of a key or a value in a manifest. */
export interface Place {
  /** The keys from the root to the field. Null stands for an item of a list. */
  path: (string | null)[];
  /** The fields of the innermost mapping. */
  siblings: Fields;
  namespace: string;
}

const METADATA_ONLY = "application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io";
const MAX_OBJECTS = 500;
const COMPUTE_RESOURCES = ["cpu", "memory", "ephemeral-storage"];
const QUOTA_RESOURCES = [
  ...COMPUTE_RESOURCES.flatMap((name) => [`requests.${name}`, `limits.${name}`]),
  ...["requests.storage", "pods", "services", "configmaps", "secrets", "persistentvolumeclaims"],
];

/** The kind of object that a field names, by the end of the field's path. */
const REFERENCES: [RegExp, string][] = [
  [/\.(configMap|configMapRef|configMapKeyRef)\.name$/, "ConfigMap"],
  [/\.((secret|secretRef|secretKeyRef|imagePullSecrets)\.name|secretName)$/, "Secret"],
  [/\.claimName$/, "PersistentVolumeClaim"],
  [/\.(serviceName|(backend|defaultBackend)\.service\.name|backendRefs\.name)$/, "Service"],
  [/\.serviceAccountName$/, "ServiceAccount"],
  [/\.storageClassName$/, "StorageClass"],
  [/\.ingressClassName$/, "IngressClass"],
  [/\.nodeName$/, "Node"],
  [/\.(metadata|subjects)\.namespace$/, "Namespace"],
];
/** The mappings that name an object together with its kind. */
const TYPED_REFERENCE = /\.(scaleTargetRef|roleRef|subjects|backendRefs)\.name$/;

const formatPath = ({ path }: Place) => path.map((field) => (field === null ? "" : `.${field}`)).join("");
const formatApiVersion = ({ group, version }: Kind) => (group ? `${group}/${version}` : version);
const toCompletions = (names: string[]): Completion[] => [...new Set(names)].map((label) => ({ label }));

/** The kinds that match, or all kinds if none does, because the other field may be the next to change. */
function narrow(kinds: Kind[], matches: (kind: Kind) => boolean): Kind[] {
  return kinds.some(matches) ? kinds.filter(matches) : kinds;
}

/** The keys of a mapping from resources to quantities, such as `limits`. `parent` is the schema around that mapping. */
export function listResourceKeys(place: Place, parent: Fields): string[] {
  const path = formatPath({ ...place, path: place.path.slice(0, -1) });
  if (path === ".spec.hard") return QUOTA_RESOURCES;
  if (path === ".spec.capacity") return ["storage"];
  if (/\.resources\.(limits|requests)$/.test(path)) return parent.properties?.claims ? COMPUTE_RESOURCES : ["storage"];
  return /^\.spec\.limits\.\w+$/.test(path) ? [...COMPUTE_RESOURCES, "storage"] : [];
}

/** The names that the value at `place` can have. What the user may not read is left out. */
export async function listNames(place: Place): Promise<Completion[]> {
  const [path, { siblings }, kinds] = [formatPath(place), place, await loadKinds().catch((): Kind[] => [])];
  const stored = kinds.filter(({ verbs }) => verbs.includes("create"));
  if (/^(\.spec\.scaleTargetRef)?\.(kind|apiVersion)$/.test(path)) {
    const usable = place.path.length > 1 ? stored.filter(({ subresources }) => subresources.includes("scale")) : stored;
    if (path.endsWith(".apiVersion")) return toCompletions(narrow(usable, ({ kind }) => kind === siblings.kind).map(formatApiVersion));
    const group = String(siblings.apiVersion ?? "?/").replace(/\/?[^/]*$/, "");
    return narrow(usable, (kind) => kind.group === group).map((kind) => ({ label: kind.kind, detail: formatApiVersion(kind) }));
  }
  if (/\.rules\.apiGroups$/.test(path)) return toCompletions(kinds.map(({ group }) => group).filter(Boolean));
  if (/\.rules\.resources$/.test(path)) {
    const inGroups = narrow(kinds, ({ group }) => Array.isArray(siblings.apiGroups) && siblings.apiGroups.includes(group));
    return toCompletions(inGroups.flatMap(({ resource, subresources }) => [resource, ...subresources.map((name) => `${resource}/${name}`)]));
  }
  const name = (TYPED_REFERENCE.test(path) && siblings.kind) || REFERENCES.find(([pattern]) => pattern.test(path))?.[1];
  const kind = stored.find((candidate) => getBuiltInName(candidate) === name);
  if (!kind) return [];
  const collection = pathOf(kind, String(siblings.namespace ?? place.namespace));
  const list = await request<{ items: Obj[] | null }>(`${collection}?limit=${MAX_OBJECTS}`, { accept: METADATA_ONLY }).catch(() => null);
  return (list?.items ?? []).map(({ metadata }) => ({ label: metadata.name, detail: kind.kind }));
}
