/** The address of the page holds its whole state, so that a link shows a colleague the same. */

import { useEffect, useReducer } from "preact/hooks";
import type { Kind } from "./api/kinds";
import { findKind } from "./api/kinds";

export const ROOT = "/ui";
/** Stands for the core group in the address, and for the namespace of objects without one. */
const NONE = "-";

const listeners = new Set<() => void>();

function changed(): void {
  for (const listener of listeners) listener();
}

addEventListener("popstate", changed);

export function go(address: string, replace = false): void {
  if (replace) history.replaceState(null, "", address);
  else {
    history.pushState(null, "", address);
    scrollTo(0, 0);
  }
  changed();
}

export interface Place {
  /** The path below `/ui/`, in parts. */
  parts: string[];
  query: URLSearchParams;
}

export function usePlace(): Place {
  const [, redraw] = useReducer((count: number) => count + 1, 0);
  useEffect(() => {
    const listener = () => redraw(null);
    listeners.add(listener);
    return () => void listeners.delete(listener);
  }, []);
  return here();
}

export function here(): Place {
  const parts = location.pathname.slice(ROOT.length).split("/").filter(Boolean).map(decodeURIComponent);
  return { parts, query: new URLSearchParams(location.search) };
}

/** The current address with another value of `name`; "" removes it. */
export function withQuery(changes: Record<string, string>): string {
  const query = new URLSearchParams(location.search);
  for (const [name, value] of Object.entries(changes)) {
    if (value) query.set(name, value);
    else query.delete(name);
  }
  const text = query.toString();
  return location.pathname + (text ? `?${text}` : "");
}

/** The address of a screen; the chosen namespace stays. */
export function screen(...parts: string[]): string {
  const namespace = new URLSearchParams(location.search).get("ns");
  const path = [ROOT, ...parts.map(encodeURIComponent)].join("/") + (parts.length ? "" : "/");
  return namespace ? `${path}?ns=${encodeURIComponent(namespace)}` : path;
}

export function objectAddress(kind: Kind, namespace: string | undefined, name: string, tab = ""): string {
  const address = screen("object", kind.group || NONE, kind.version, kind.resource, namespace || NONE, name);
  return tab ? `${address}${address.includes("?") ? "&" : "?"}tab=${tab}` : address;
}

export function listAddress(kind: Kind): string {
  return screen("browse", kind.group || NONE, kind.version, kind.resource);
}

export interface Chosen {
  kind: Kind;
  namespace: string;
  name: string;
}

/** The kind and object that an address of `objectAddress` or `listAddress` names; undefined for an unknown kind. */
export function chosen(parts: string[], kinds: Kind[]): Chosen | undefined {
  const [, group, version, resource, namespace = NONE, name = ""] = parts;
  const real = group === NONE ? "" : group;
  const listed = kinds.find((one) => one.group === real && one.resource === resource);
  if (!listed) return undefined;
  const kind = findKind(kinds, real ? `${real}/${version}` : (version ?? ""), listed.kind) ?? listed;
  return { kind: { ...listed, version: version ?? kind.version }, namespace: namespace === NONE ? "" : namespace, name };
}

/** The address of the object at a path of the API, such as `/apis/apps/v1/namespaces/shop/deployments/web`. */
export function addressOfPath(path: string): string {
  const parts = path.split("/").filter(Boolean).map(decodeURIComponent);
  const [group = NONE, version = ""] = parts[0] === "api" ? [NONE, parts[1]] : parts.slice(1);
  const below = parts.slice(parts[0] === "api" ? 2 : 3);
  const [resource = "", name = ""] = below.slice(-2);
  return screen("object", group, version, resource, below.length > 2 ? (below[1] ?? NONE) : NONE, name);
}
