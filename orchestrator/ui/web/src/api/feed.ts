/** The objects at one path of the API, kept current by a watch. */

import { useEffect, useLayoutEffect, useReducer } from "preact/hooks";
import { buildNameQuery } from "../model/selectors";
import { ApiError, isUnreachable, onRecovery, request } from "./http";
import { parseJson } from "./json";
import { openSocket } from "./socket";
import { useStore } from "./store";
import type { ListOf, Obj } from "./types";

const PAGE = 500;
/** Objects that a feed holds at most. Lists of more are shown by pages, see `browse.tsx`. */
const MAX_OBJECTS = 10_000;
const FLUSH_MS = 150;
const FIRST_RETRY_MS = 250;
const MAX_RETRY_MS = 10_000;
/** How long a feed without a viewer lives on: going back to a screen shows it at once. */
const LINGER_MS = 15_000;

type State = "loading" | "live" | "lost" | "refused";

interface WatchEvent {
  type: "ADDED" | "MODIFIED" | "DELETED" | "BOOKMARK" | "ERROR";
  object: Obj & { code?: number; message?: string };
}

export class Feed {
  state: State = "loading";
  error = "";
  /** Whether the list was refused because the user lacks the permission. */
  forbidden = false;
  /** Whether the server has more objects than a feed holds. */
  truncated = false;
  private listed = false;
  /** Objects that the server has and this feed does not hold. */
  remaining = 0;
  private readonly objects = new Map<string, Obj>();
  /** Whether the first page has arrived; the others may still follow. */
  private begun = false;
  private keys: string[] | null = null;
  private sorted: Obj[] | null = null;
  private readonly listeners = new Set<() => void>();
  private socket: WebSocket | null = null;
  private timer = 0;
  private flushing = 0;
  private lingering = 0;
  private retry = FIRST_RETRY_MS;
  private revision = "";
  private closed = false;

  constructor(
    readonly path: string,
    private readonly query: string,
  ) {
    void this.list();
  }

  /** All objects, by namespace and name. The same array until something changes. */
  get items(): Obj[] {
    this.keys ??= [...this.objects.keys()].sort();
    this.sorted ??= this.keys.map((key) => this.objects.get(key)!);
    return this.sorted;
  }

  /** Whether there is nothing to show yet. */
  get waiting(): boolean {
    return this.state !== "refused" && !this.begun;
  }

  /** Whether `items` has the first page, and further pages are on their way. */
  get isPartlyLoaded(): boolean {
    return this.begun && !this.listed && this.state !== "refused";
  }

  /** Whether `items` has every object that the server has. */
  get complete(): boolean {
    return this.listed && !this.truncated && this.state !== "refused";
  }

  listen(listener: () => void): () => void {
    clearTimeout(this.lingering);
    this.listeners.add(listener);
    return () => {
      this.listeners.delete(listener);
      if (!this.listeners.size) this.lingering = window.setTimeout(() => this.close(), LINGER_MS);
    };
  }

  /** Shorten the pause before the next attempt. */
  retryNow(): void {
    if (this.state !== "lost" || !this.timer) return;
    clearTimeout(this.timer);
    this.retry = FIRST_RETRY_MS;
    void this.list();
  }

  close(): void {
    this.closed = true;
    clearTimeout(this.timer);
    clearTimeout(this.flushing);
    this.socket?.close();
    feeds.delete(this.path + this.query);
    if (this.state === "lost") for (const listener of watchers) listener();
  }

  private async list(): Promise<void> {
    this.timer = 0;
    const found = new Map<string, Obj>();
    let next = "";
    try {
      do {
        const page = await request<ListOf<Obj>>(`${this.path}?limit=${PAGE}&continue=${encodeURIComponent(next)}${this.query}`);
        for (const item of page.items ?? []) found.set(keyOf(item), item);
        next = page.metadata.continue ?? "";
        this.revision = page.metadata.resourceVersion ?? "";
        this.remaining = page.metadata.remainingItemCount ?? 0;
        if (!this.begun) this.replace(found); // the first page appears at once
      } while (next && found.size < MAX_OBJECTS && !this.closed);
    } catch (problem) {
      if (this.closed) return;
      const refused = problem instanceof ApiError && (problem.code === 403 || problem.code === 404);
      this.forbidden = problem instanceof ApiError && problem.code === 403;
      this.error = problem instanceof Error ? problem.message : String(problem);
      this.turn(refused ? "refused" : "lost");
      if (!refused) this.again(() => void this.list());
      return;
    }
    if (this.closed) return;
    this.listed = true;
    this.truncated = Boolean(next);
    this.replace(found);
    this.turn("live");
    this.watch();
  }

  private replace(found: Map<string, Obj>): void {
    this.objects.clear();
    for (const [key, item] of found) this.objects.set(key, item);
    this.begun = true;
    this.keys = null;
    this.changed();
  }

  private watch(): void {
    const from = `watch=true&allowWatchBookmarks=true&resourceVersion=${this.revision}`;
    const socket = (this.socket = openSocket(`${this.path}?${from}${this.query}`, ["binary.k8s.io"]));
    let expired = false;
    socket.onopen = () => (this.retry = FIRST_RETRY_MS);
    socket.onmessage = ({ data }: MessageEvent<string>) => {
      const event = parseJson<WatchEvent>(data);
      if (event.type === "ERROR") expired = true;
      else this.apply(event);
    };
    socket.onclose = () => {
      if (this.closed) return;
      if (expired) {
        void this.list();
        return;
      }
      // The server ends each watch after a while. If it cannot be resumed, the user may lack the permission to watch:
      // the feed then lists repeatedly, and only a failed list means that the connection is lost.
      this.again(() => (this.retry > 4 * FIRST_RETRY_MS ? void this.list() : this.watch()));
    };
  }

  private apply(event: WatchEvent): void {
    this.revision = event.object.metadata.resourceVersion ?? this.revision;
    if (event.type === "BOOKMARK") return;
    const key = keyOf(event.object);
    const known = this.objects.has(key);
    if (event.type === "DELETED") this.objects.delete(key);
    else if (known || this.objects.size < MAX_OBJECTS) this.objects.set(key, event.object);
    else this.truncated = true;
    if (known === (event.type === "DELETED")) this.keys = null;
    this.changed();
  }

  private again(what: () => void): void {
    this.timer = window.setTimeout(what, this.retry);
    this.retry = Math.min(this.retry * 2, MAX_RETRY_MS);
  }

  private turn(state: State): void {
    if (this.state === state) return;
    this.state = state;
    if (state === "live") this.error = "";
    this.changed();
  }

  /** Tell the viewers soon: a burst of changes is drawn once. */
  private changed(): void {
    this.sorted = null;
    if (this.flushing) return;
    this.flushing = window.setTimeout(() => {
      this.flushing = 0;
      for (const listener of this.listeners) listener();
      for (const listener of watchers) listener();
    }, FLUSH_MS);
  }
}

function keyOf(item: Obj): string {
  return `${item.metadata.namespace ?? ""}/${item.metadata.name}`;
}

const feeds = new Map<string, Feed>();
const watchers = new Set<() => void>();

onRecovery(() => feeds.forEach((feed) => feed.retryNow()));

export function feedOf(path: string, query = ""): Feed {
  const key = path + query;
  let found = feeds.get(key);
  if (!found) feeds.set(key, (found = new Feed(path, query)));
  return found;
}

/** After a login as somebody else nothing may be shown that the last user was allowed to see. */
export function closeFeeds(): void {
  for (const feed of [...feeds.values()]) feed.close();
}

/** The live objects at `path`; "" for none. `query` begins with `&`. */
export function useFeed(path: string, query = ""): Feed | null {
  const [, redraw] = useReducer((count: number) => count + 1, 0);
  const feed = path ? feedOf(path, query) : null;
  useLayoutEffect(() => feed?.listen(() => redraw(null)), [feed]);
  return feed;
}

/** The path of an object's collection, and the query that selects the object. */
function splitObjectPath(path: string): [string, string] {
  const at = path.lastIndexOf("/");
  return [path && path.slice(0, at), buildNameQuery(decodeURIComponent(path.slice(at + 1)))];
}

/** Whether a request or a watch is waiting for the server. */
export function useConnectionLost(): boolean {
  const [, redraw] = useReducer((count: number) => count + 1, 0);
  useEffect(() => {
    const listener = () => redraw(null);
    watchers.add(listener);
    return () => void watchers.delete(listener);
  }, []);
  return useStore(isUnreachable) || [...feeds.values()].some((feed) => feed.state === "lost");
}

/** One live object. `undefined` while it loads, null once it is gone. */
export function useObject(path: string): { object: Obj | null | undefined; feed: Feed | null } {
  const feed = useFeed(...splitObjectPath(path));
  const object = feed?.items[0] ?? (feed?.waiting ? undefined : null);
  return { object, feed };
}
