/**
 * Reads and writes objects as text. The server converts between text and JSON, by the rules of `podium apply`.
 * The JSON stays a string on its way to and from the API, because JavaScript rounds large integers.
 */

import { request, requestText } from "../api/http";
import { type Kind, forgetKinds, loadKinds, pathOf } from "../api/kinds";
import type { Fields, Obj } from "../api/types";

const ESTABLISH_ATTEMPTS = 25;
const ESTABLISH_POLL_MS = 200;
const WRITE_OPTIONS = "fieldManager=podium-ui&fieldValidation=Strict";

export interface Manifest {
  apiVersion: string;
  kind: string;
  namespace: string;
  json: string;
  line: number;
}

/** One version of an object. */
export interface Snapshot {
  json: string;
  text: string;
  resourceVersion: string;
}

function convert<T>(operation: string, body: { text?: string; original?: string; latest?: string }): Promise<T> {
  return request<T>(`/podium/v1/manifests/${operation}`, { method: "POST", body, repeatable: true });
}

export async function splitManifests(text: string): Promise<Manifest[]> {
  return (await convert<{ manifests: Manifest[] }>("split", { text })).manifests;
}

/** The text of a file in a form that can stand between other manifests. */
export async function importText(text: string): Promise<string> {
  return (await convert<{ text: string }>("import", { text })).text;
}

export async function formatObject(json: string): Promise<Snapshot> {
  return { json, ...(await convert<Omit<Snapshot, "json">>("format", { original: json })) };
}

export async function readSnapshot(path: string): Promise<Snapshot> {
  return formatObject(await requestText(path));
}

/** Replace the object by `text`, unless it has changed since `base`. */
export async function replaceObject(path: string, base: Snapshot, text: string, dryRun: boolean): Promise<{ result: Snapshot; warnings: string[] }> {
  const { json } = await convert<{ json: string }>("edit", { text, original: base.json });
  const warnings: string[] = [];
  const call = { method: "PUT", body: json, repeatable: dryRun, warnings };
  return { result: await formatObject(await requestText(`${path}?${WRITE_OPTIONS}${dryRun ? "&dryRun=All" : ""}`, call)), warnings };
}

/** Carry the changes from `base` to `text` over to `latest`. At each conflict, the result has the value of `text`. */
export function mergeEdit(base: Snapshot, text: string, latest: Snapshot): Promise<{ text: string; conflicts: string[] }> {
  return convert("merge", { text, original: base.json, latest: latest.json });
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

export async function createObject(manifest: Manifest, defaultNamespace: string): Promise<{ item: Obj; warnings: string[] }> {
  const path = pathOf(await resolveKind(manifest), manifest.namespace || defaultNamespace);
  const warnings: string[] = [];
  const item = await request<Obj>(`${path}?${WRITE_OPTIONS}`, { method: "POST", body: manifest.json, warnings });
  if (manifest.kind === "CustomResourceDefinition") await waitUntilEstablished(`${path}/${encodeURIComponent(item.metadata.name)}`);
  return { item, warnings };
}
