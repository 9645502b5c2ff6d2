/** Creates the objects of a YAML text, as `kubectl create -f` does. */

import { LineCounter, parseAllDocuments } from "yaml";
import { YAML, request } from "../api/http";
import { type Kind, forgetKinds, loadKinds, pathOf } from "../api/kinds";
import type { Fields, Obj } from "../api/types";

const ESTABLISH_ATTEMPTS = 25;
const ESTABLISH_POLL_MS = 200;

export interface Manifest {
  apiVersion: string;
  kind: string;
  namespace?: string;
  /** The server receives the user's own text, so that it reads the YAML by the same rules as for kubectl. */
  text: string;
  line: number;
}

function describeManifest(content: Fields | null, text: string, line: number): Manifest {
  for (const field of ["apiVersion", "kind"]) {
    if (typeof content?.[field] !== "string") throw new Error(`The object at line ${line} has no ${field}.`);
  }
  return { apiVersion: content!.apiVersion, kind: content!.kind, namespace: content!.metadata?.namespace, text, line };
}

/** Split a text into its objects. Throws an error that names the line if any document is malformed. */
export function parseManifests(text: string): Manifest[] {
  const lineCounter = new LineCounter();
  const manifests = [...parseAllDocuments(text, { lineCounter, merge: true })].flatMap((document) => {
    if (document.errors[0]) throw new Error(document.errors[0].message.split("\n")[0]!.replace(/:$/, "."));
    const content = document.toJS();
    if (content === null) return [];
    const { line } = lineCounter.linePos(document.contents!.range[0]);
    if (content.kind === "List" && Array.isArray(content.items)) return content.items.map((item: Fields) => describeManifest(item, JSON.stringify(item), line));
    return [describeManifest(content, text.slice(lineCounter.lineStarts[line - 1], document.range[1]), line)];
  });
  if (!manifests.length) throw new Error("The text contains no object.");
  return manifests;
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

export async function createObject(manifest: Manifest, defaultNamespace: string): Promise<Obj> {
  const path = pathOf(await resolveKind(manifest), manifest.namespace || defaultNamespace);
  const created = await request<Obj>(`${path}?fieldManager=podium-ui&fieldValidation=Strict`, { method: "POST", body: manifest.text, type: YAML });
  if (manifest.kind === "CustomResourceDefinition") await waitUntilEstablished(`${path}/${encodeURIComponent(created.metadata.name)}`);
  return created;
}
