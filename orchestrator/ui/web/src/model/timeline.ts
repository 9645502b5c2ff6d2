/** The recorded changes, the fields that each has changed, and the search in both. */

import { ApiError, request, session } from "../api/http";
import type { Obj } from "../api/types";
import type { Gap } from "../parts/gaps";
import { containsWords } from "./text";

/** The changes whose fields a search reads at the same time. Browsers open only six connections to a server. */
const PARALLEL_READS = 4;
/** The reads after which a search shows what it has found. */
const READS_PER_STEP = 40;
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

export const keyOf = ({ revision, path }: Change) => `${revision} ${path}`;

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

/** A search in the rows of changes. It finds their headings at once, and their fields as these are read. */
export class ChangeSearch {
  private readonly fields = new Map<string, string>();

  /** The changes whose rows contain all words, and those that may once their fields are read. */
  match(changes: Change[], words: string[]): { found: Change[]; unread: Change[] } {
    const { found = [], unread = [] } = Object.groupBy(changes, (change) => {
      const fields = hasFields(change) ? this.fields.get(keyOf(change)) : "";
      if (containsWords(`${titleOf(change)} ${change.namespace} ${change.by} ${change.verb} ${fields ?? ""}`, words)) return "found";
      return fields === undefined ? "unread" : "other";
    });
    return { found, unread };
  }

  /** Read the fields of the first few changes. */
  async readSome(changes: Change[]): Promise<void> {
    const queue = changes.slice(0, READS_PER_STEP);
    const work = async () => {
      for (let change; (change = queue.shift()); ) {
        const fields = await readChangedFields(change).catch((problem: unknown) => {
          if (problem instanceof ApiError && problem.code === 403) return [];
          throw problem;
        });
        this.fields.set(keyOf(change), fields.join(" "));
      }
    };
    await Promise.all(Array.from({ length: PARALLEL_READS }, work));
  }
}
