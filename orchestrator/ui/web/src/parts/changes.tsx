/** The fields that one write has changed, in a line. */

import { useEffect, useRef, useState } from "preact/hooks";
import { usePolled } from "../api/poll";
import type { Obj } from "../api/types";

const SHOWN = 3;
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

function listChanges(before: unknown, after: unknown, path: string): string[] {
  if (before === after || QUIET_FIELDS.includes(path)) return [];
  const [oldMembers, newMembers] = [getMembers(before), getMembers(after)];
  if (!oldMembers || !newMembers) return [`${path}: ${formatChange(formatValue(before), formatValue(after))}`];
  const names = new Set([...oldMembers.keys(), ...newMembers.keys()]);
  return [...names].flatMap((name) => listChanges(oldMembers.get(name), newMembers.get(name), path ? `${path}.${name}` : name));
}

/** The two versions are read only when the line comes into view. */
export function ChangedFields({ path, revision }: { path: string; revision: number }) {
  const line = useRef<HTMLDivElement>(null);
  const [wasSeen, setSeen] = useState(false);
  useEffect(() => {
    const observer = new IntersectionObserver((entries) => entries.some((entry) => entry.isIntersecting) && setSeen(true));
    observer.observe(line.current!);
    return () => observer.disconnect();
  }, []);
  const query = new URLSearchParams({ path, before: String(revision + 1), limit: "2" });
  const { value, error } = usePolled<{ versions: { object: Obj }[] }>(wasSeen ? `/podium/v1/history?${query}` : "");
  const [before, after] = value?.versions ?? [];
  const changes = before && after ? listChanges(before.object, after.object, "") : [];
  changes.sort((a, b) => Number(a.startsWith("metadata.")) - Number(b.startsWith("metadata.")));
  const rest = changes.length > SHOWN ? [`and ${changes.length - SHOWN} more`] : [];
  return (
    <div ref={line} class="quiet fields">
      {error?.code === 403 ? "You may not read the fields." : (error?.message ?? [...changes.slice(0, SHOWN), ...rest].join("; "))}
    </div>
  );
}
