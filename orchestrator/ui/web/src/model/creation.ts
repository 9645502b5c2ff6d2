/** Creates the objects of a text as `kubectl create -f` does: a refused object does not hold back the others. */

import { probeServer } from "../api/clock";
import { isResultUnknown, request } from "../api/http";
import { type Kind, forgetKinds, loadKinds, pathOf } from "../api/kinds";
import type { Fields, Obj } from "../api/types";
import { type Manifest, WRITE_OPTIONS } from "./manifests";

const ESTABLISH_ATTEMPTS = 25;
const ESTABLISH_POLL_MS = 200;

/** What became of one manifest. */
export interface Creation {
  manifest: Manifest;
  /** "" for an object without a namespace. */
  namespace: string;
  state: "created" | "refused" | "unknown";
  item?: Obj;
  warnings: string[];
  error?: string;
}

async function resolveKind({ apiVersion, kind }: Manifest): Promise<Kind> {
  const [version = "", group = ""] = apiVersion.split("/").reverse();
  const findServed = async () => (await loadKinds()).find((served) => served.kind === kind && served.group === group);
  let served = await findServed();
  if (!served) {
    forgetKinds(); // The definition of the kind may be newer than the cached discovery.
    served = await findServed();
  }
  if (!served) throw new Error(`The server has no kind ${kind} in ${apiVersion}.`);
  return { ...served, version: encodeURIComponent(version) };
}

/** Wait a few seconds at most until the server serves a new custom kind, because the next manifest may have that kind. */
async function waitUntilEstablished(definitionPath: string): Promise<void> {
  for (let attempt = 0; attempt < ESTABLISH_ATTEMPTS; attempt += 1) {
    const definition = await request<Obj>(definitionPath).catch(() => null);
    if (definition?.status?.conditions?.some(({ type, status }: Fields) => type === "Established" && status === "True")) break;
    await new Promise((resolve) => setTimeout(resolve, ESTABLISH_POLL_MS));
  }
  forgetKinds();
}

async function stillExists(kind: Kind, { metadata }: Obj): Promise<boolean> {
  const stored = await request<Obj>(pathOf(kind, metadata.namespace, metadata.name)).catch(() => null);
  return stored !== null && stored.metadata.uid === metadata.uid && !stored.metadata.deletionTimestamp;
}

/** If the manifest is among the `earlier` ones and its object still exists, that result is taken out and returned. */
async function createObject(manifest: Manifest, defaultNamespace: string, earlier: Creation[]): Promise<Creation> {
  const result: Creation = { manifest, namespace: manifest.namespace || defaultNamespace, state: "refused", warnings: [] };
  let isSent = false;
  try {
    const kind = await resolveKind(manifest);
    if (!kind.namespaced) result.namespace = "";
    const index = earlier.findIndex((old) => old.item && old.namespace === result.namespace && old.manifest.json === manifest.json);
    const [old] = index < 0 ? [] : earlier.splice(index, 1);
    if (old && (await stillExists(kind, old.item!))) return { ...old, manifest };
    isSent = true;
    const item = await request<Obj>(`${pathOf(kind, result.namespace)}?${WRITE_OPTIONS}`, { method: "POST", body: manifest.json, warnings: result.warnings });
    if (manifest.kind === "CustomResourceDefinition") await waitUntilEstablished(pathOf(kind, "", item.metadata.name));
    return { ...result, state: "created", item };
  } catch (problem) {
    return { ...result, state: isSent && isResultUnknown(problem) ? "unknown" : "refused", error: (problem as Error).message };
  }
}

/** The result of each manifest. The objects of an `earlier` attempt that still exist are not created twice. */
export async function* createObjects(manifests: Manifest[], defaultNamespace: string, earlier: Creation[]): AsyncGenerator<Creation> {
  const unclaimed = [...earlier];
  let isReachable = true;
  for (const manifest of manifests) {
    const result: Creation = isReachable
      ? await createObject(manifest, defaultNamespace, unclaimed)
      : { manifest, namespace: manifest.namespace || defaultNamespace, state: "refused", warnings: [], error: "It was not sent, because the server does not answer." };
    yield result;
    // Each further manifest would wait for its own time limit.
    if (result.state === "unknown") isReachable = await probeServer().then(() => true, () => false);
  }
}
