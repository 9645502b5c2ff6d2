/**
 * Reads and writes objects as text. The server converts between text and JSON, by the rules of `podium apply`.
 * The JSON stays a string on its way to and from the API, so that every number keeps its form.
 */

import { ApiError, request, requestText } from "../api/http";
import { parseJson } from "../api/json";
import type { Obj } from "../api/types";
import { hasSameContent } from "./versions";

const REPLACE_ATTEMPTS = 5;
export const WRITE_OPTIONS = "fieldManager=podium-ui&fieldValidation=Strict";

export interface Manifest {
  apiVersion: string;
  kind: string;
  namespace: string;
  name: string;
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

/** Whether `item` is newer than `base` by more than the bookkeeping of controllers. */
export function hasChangedSince(base: Snapshot, item: Obj): boolean {
  return Number(item.metadata.resourceVersion) > Number(base.resourceVersion) && !hasSameContent(parseJson(base.json), item);
}

export interface Replacement {
  before: Snapshot;
  after: Snapshot;
  warnings: string[];
}

/** Replace the object by `text`, unless it has changed since `base`. Newer bookkeeping is kept. */
export async function replaceObject(path: string, base: Snapshot, text: string, dryRun: boolean, attempts = REPLACE_ATTEMPTS): Promise<Replacement> {
  const { json } = await convert<{ json: string }>("edit", { text, original: base.json });
  const warnings: string[] = [];
  const call = { method: "PUT", body: json, repeatable: dryRun, warnings };
  try {
    return { before: base, after: await formatObject(await requestText(`${path}?${WRITE_OPTIONS}${dryRun ? "&dryRun=All" : ""}`, call)), warnings };
  } catch (problem) {
    if (!isConflict(problem) || attempts === 1) throw problem;
    const latest = await readSnapshot(path);
    if (latest.resourceVersion === base.resourceVersion || hasChangedSince(base, parseJson(latest.json))) throw problem;
    const merged = await mergeEdit(base, text, latest);
    if (merged.conflicts.length) throw problem;
    return replaceObject(path, latest, merged.text, dryRun, attempts - 1);
  }
}

export function isConflict(problem: unknown): boolean {
  return problem instanceof ApiError && problem.code === 409;
}

/** Carry the changes from `base` to `text` over to `latest`. At each conflict, the result has the value of `text`. */
export function mergeEdit(base: Snapshot, text: string, latest: Snapshot): Promise<{ text: string; conflicts: string[] }> {
  return convert("merge", { text, original: base.json, latest: latest.json });
}
