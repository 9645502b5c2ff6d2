/** Times and amounts as text. */

/** The age of a moment, as `kubectl get` writes it. */
export function age(since: string | undefined, now: number): string {
  if (!since) return "";
  const seconds = Math.max(0, Math.floor((now - Date.parse(since)) / 1000));
  if (seconds < 120) return `${seconds}s`;
  const minutes = Math.floor(seconds / 60);
  if (minutes < 120) return `${minutes}m`;
  const hours = Math.floor(minutes / 60);
  if (hours < 48) return `${hours}h`;
  return `${Math.floor(hours / 24)}d`;
}

const FACTORS: Record<string, number> = {
  n: 1e-9, u: 1e-6, m: 1e-3, "": 1, k: 1e3, M: 1e6, G: 1e9, T: 1e12, P: 1e15, E: 1e18,
  Ki: 2 ** 10, Mi: 2 ** 20, Gi: 2 ** 30, Ti: 2 ** 40, Pi: 2 ** 50, Ei: 2 ** 60,
};

/** The number behind a Kubernetes quantity such as `250m` or `64Mi`; 0 for none. */
export function quantity(text: string | number | undefined): number {
  const found = /^([+-]?[\d.]+(?:e[+-]?\d+)?)([A-Za-z]*)$/.exec(String(text ?? ""));
  return found ? Number(found[1]) * (FACTORS[found[2] ?? ""] ?? 0) : 0;
}

/** Format an amount of CPU: as in `250 millicores` or `1.5 cores`. */
export function cores(value: number): string {
  const millicores = Number((value * 1000).toFixed(value < 0.01 ? 1 : 0));
  if (millicores < 1000) return plural(millicores, "millicore");
  return plural(Number(value.toFixed(2)), "core");
}

export function bytes(value: number): string {
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"];
  let at = 0;
  while (value >= 1024 && at < units.length - 1) {
    value /= 1024;
    at += 1;
  }
  return `${Number(value.toFixed(value < 100 ? 1 : 0))} ${units[at]}`;
}

const BINARY_QUANTITY = /^\d+(\.\d+)?[KMGTPE]i$/;

/** Format a quantity of the resource `resource`, such as `memory` or `requests.cpu`. Other texts stay as they are. */
export function formatQuantity(resource: string, text: string | undefined): string {
  if (text === undefined || !quantity(text)) return text ?? "";
  if (/(^|\.)cpu$/i.test(resource)) return cores(quantity(text));
  return BINARY_QUANTITY.test(text) || /(memory|storage|hugepages-\w+)$/i.test(resource) ? bytes(quantity(text)) : text;
}

/** Format a value of any type, such as a cell of a table that the server has printed. */
export function formatCell(column: string, cell: unknown): string {
  if (typeof cell !== "string") return cell === null || cell === undefined ? "" : JSON.stringify(cell);
  if (cell === "<none>" || cell === "<unset>") return "";
  return /\d[A-Za-z]+$/.test(cell) ? formatQuantity(column, cell) : cell;
}

export function formatDuration(seconds: number | bigint | undefined): string | undefined {
  if (seconds === undefined) return undefined;
  if (typeof seconds === "bigint") return `${seconds} s`;
  const parts = { d: Math.floor(seconds / 86_400), h: Math.floor(seconds / 3600) % 24, min: Math.floor(seconds / 60) % 60, s: Math.floor(seconds) % 60 };
  const texts = Object.entries(parts).flatMap(([unit, amount]) => (amount > 0 ? `${amount} ${unit}` : []));
  return texts.slice(0, 2).join(" ") || "0 s";
}

/** The plural of a kind with its capitals: "NetworkPolicy" and "networkpolicies" give "NetworkPolicies". */
export function formatPluralKind(kind: string, resource: string): string {
  const stem = kind.slice(0, -1);
  return resource.startsWith(stem.toLowerCase()) ? stem + resource.slice(stem.length) : kind;
}

export function formatTaint({ key, value, effect }: { key: string; value?: string; effect: string }): string {
  return `${key}${value ? `=${value}` : ""}:${effect}`;
}

/** The words of a search, in lower case. */
export function splitWords(search: string | null): string[] {
  return (search ?? "").toLowerCase().split(/\s+/).filter(Boolean);
}

export function containsWords(text: string, words: string[]): boolean {
  const lowered = text.toLowerCase();
  return words.every((word) => lowered.includes(word));
}

export function count(value: number): string {
  return value.toLocaleString("en-US");
}

export function plural(value: number, word: string): string {
  return `${count(value)} ${word}${value === 1 ? "" : "s"}`;
}
