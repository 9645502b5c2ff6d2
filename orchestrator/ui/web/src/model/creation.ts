/** Creates the objects of a text as `kubectl create -f` does: a refused object does not hold back the others. */

import { probeServer } from "../api/clock";
import { type ApiError, isResultUnknown, isUnreachable, request } from "../api/http";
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
  /** The path of `item`. */
  path?: string;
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

/** An object that cannot be read counts as existing: a manifest with `generateName` would otherwise be created twice. */
function isGone({ path, item }: Creation): Promise<boolean> {
  return request<Obj>(path!).then(
    ({ metadata }) => metadata.uid !== item!.metadata.uid || Boolean(metadata.deletionTimestamp),
    ({ code }: ApiError) => code === 404,
  );
}

async function createObject(manifest: Manifest, namespace: string): Promise<Creation> {
  const result: Creation = { manifest, namespace, state: "refused", warnings: [] };
  let isSent = false;
  try {
    const kind = await resolveKind(manifest);
    if (!kind.namespaced) result.namespace = "";
    isSent = true;
    const item = await request<Obj>(`${pathOf(kind, result.namespace)}?${WRITE_OPTIONS}`, { method: "POST", body: manifest.json, warnings: result.warnings });
    const path = pathOf(kind, result.namespace, item.metadata.name);
    if (manifest.kind === "CustomResourceDefinition") await waitUntilEstablished(path);
    return { ...result, state: "created", item, path };
  } catch (problem) {
    return { ...result, state: isSent && isResultUnknown(problem) ? "unknown" : "refused", error: (problem as Error).message };
  }
}

/** The result of each manifest. `created` has the objects of earlier attempts, which are not created twice, and is kept up to date. */
export async function* createObjects(manifests: Manifest[], defaultNamespace: string, created: Set<Creation>): AsyncGenerator<Creation> {
  const unclaimed = [...created];
  let isReachable = true;
  for (const manifest of manifests) {
    const namespace = manifest.namespace || defaultNamespace;
    const index = unclaimed.findIndex((old) => old.manifest.json === manifest.json && ["", namespace].includes(old.namespace));
    const [old] = index < 0 ? [] : unclaimed.splice(index, 1);
    if (old && isReachable && (await isGone(old))) created.delete(old);
    let result: Creation;
    if (old && created.has(old)) result = { ...old, manifest };
    else if (!isReachable) result = { manifest, namespace, state: "refused", warnings: [], error: "It was not sent, because the server does not answer." };
    else {
      result = await createObject(manifest, namespace);
      if (result.item) created.add(result);
    }
    yield result;
    // Each further manifest would wait for its own time limit.
    if (isReachable && (result.state === "unknown" || isUnreachable.value)) isReachable = await probeServer().then(() => true, () => false);
  }
}
