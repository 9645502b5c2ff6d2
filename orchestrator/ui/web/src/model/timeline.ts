/** The recorded changes, the fields that each has changed, and the search in both. */

import { ApiError, request, session } from "../api/http";
import type { Obj } from "../api/types";
import type { Gap } from "../parts/gaps";
import { containsWords } from "./text";

/** The changes whose fields a search reads at the same time. Browsers open only six connections to a server. */
const PARALLEL_READS = 4;
const MAX_REMEMBERED = 50_000;
const MAX_VALUE = 100;
/** The characters that a shortened value keeps before its first difference. */
const CONTEXT = 30;
const QUIET_FIELDS = [
  "metadata.resourceVersion",
  "metadata.managedFields",
  "metadata.generation",
  "metadata.annotations.kubectl.kubernetes.io/last-applied-configuration",
];

/** The members of a map, or the items of a list by their type or name. Undefined for other values. */
function getMembers(value: unknown): Map<string, unknown> | undefined {
  if (value === undefined || value === null) return new Map();
  if (typeof value !== "object") return undefined;
  if (!Array.isArray(value)) return new Map(Object.entries(value));
  const named = new Map(value.map((item, index) => [String(item?.name ?? item?.type ?? index), item]));
  return named.size === value.length ? named : new Map(Object.entries(value));
}

function formatValue(value: unknown): string {
  return typeof value === "string" && value ? value : (JSON.stringify(value) ?? "none");
}

/** Long values are shortened to the part in which they differ. */
function formatChange(before: string, after: string): string {
  let same = 0;
  while (same < before.length && before[same] === after[same]) same += 1;
  const start = Math.max(before.length, after.length) > MAX_VALUE ? Math.max(0, same - CONTEXT) : 0;
  const shorten = (text: string) => `${start ? "…" : ""}${text.slice(start, start + MAX_VALUE)}${text.length > start + MAX_VALUE ? "…" : ""}`;
  return `${shorten(before)} → ${shorten(after)}`;
}

function listDifferences(before: unknown, after: unknown, path: string): string[] {
  if (before === after || QUIET_FIELDS.includes(path)) return [];
  const [oldMembers, newMembers] = [getMembers(before), getMembers(after)];
  if (!oldMembers || !newMembers) return [`${path}: ${formatChange(formatValue(before), formatValue(after))}`];
  const names = new Set([...oldMembers.keys(), ...newMembers.keys()]);
  return [...names].flatMap((name) => listDifferences(oldMembers.get(name), newMembers.get(name), path ? `${path}.${name}` : name));
}

export interface Change {
  revision: number;
  time: string;
  by: string;
  verb: string;
  kind: string;
  namespace: string;
  name: string;
  path: string;
}

export interface Page {
  changes: Change[];
  /** The revision before which there may be older changes; 0: there are none. */
  next: number;
  gaps?: Gap[];
  /** Whether the page ends because older changes are no longer recorded. */
  expired?: boolean;
  /** Whether the user may not list every kind. */
  restricted?: boolean;
}

export function titleOf(change: Change): string {
  return `${change.kind.toLowerCase()}/${change.name}`;
}

/** The fields of each change are read once for all searches. */
const remembered = new Map<string, string[]>();
session.listen(() => remembered.clear());

export const hasFields = ({ verb, kind }: Change) => verb === "changed" && kind !== "Secret";

/** A line for each field that a write has changed, those of the metadata last. */
export async function readChangedFields({ path, revision }: Change): Promise<string[]> {
  const query = String(new URLSearchParams({ path, before: String(revision + 1), limit: "2" }));
  if (remembered.has(query)) return remembered.get(query)!;
  const [before, after] = (await request<{ versions: { object: Obj }[] }>(`/podium/v1/history?${query}`)).versions;
  const lines = before && after ? listDifferences(before.object, after.object, "") : [];
  lines.sort((a, b) => Number(a.startsWith("metadata.")) - Number(b.startsWith("metadata.")));
  if (remembered.size >= MAX_REMEMBERED) remembered.clear();
  remembered.set(query, lines);
  return lines;
}

async function matchesWords(change: Change, words: string[]): Promise<boolean> {
  const heading = `${titleOf(change)} ${change.namespace} ${change.by} ${change.verb}`;
  if (containsWords(heading, words)) return true;
  if (!hasFields(change)) return false;
  const fields = await readChangedFields(change).catch((problem: unknown) => {
    if (problem instanceof ApiError && problem.code === 403) return [];
    throw problem;
  });
  return containsWords([heading, ...fields].join(" "), words);
}

/** The changes whose rows contain all words. The search ends early once its result is no longer wanted. */
export async function searchChanges(changes: Change[], words: string[], isWanted: () => boolean): Promise<Change[]> {
  if (!words.length) return changes;
  const found: Change[] = [];
  for (let start = 0; start < changes.length && isWanted(); start += PARALLEL_READS) {
    const batch = changes.slice(start, start + PARALLEL_READS);
    const results = await Promise.all(batch.map((change) => matchesWords(change, words)));
    found.push(...batch.filter((_, index) => results[index]));
  }
  return found;
}
