/** The loader of everything that no feed holds. It retries until the server answers, and loads again after an outage. */

import { useEffect, useRef, useState } from "preact/hooks";
import { type ApiError, isTransient, onRecovery, request } from "./http";

const REST_FACTOR = 10;
const MAX_REST_MS = 60_000;
const FIRST_RETRY_MS = 500;
const MAX_RETRY_MS = 10_000;

/** While the first request runs, there is neither a value nor an error. */
export interface Loaded<T> {
  /** The latest result. It stays while the server does not answer, and is undefined after any other error. */
  value?: T;
  error?: ApiError;
}

interface Options {
  /** Without an interval, the value is loaded again only when `version` changes. */
  intervalMs?: number;
  version?: string;
  /** The least time between the starts of two loads. */
  gapMs?: number;
  /** Whether the pause grows with the time that a load takes, so that a page cannot keep the server busy. A new `version` does not wait for it. */
  isCostly?: boolean;
}

/** Runs one load at a time, so that a slow response cannot replace a newer one. */
class Loader<T> {
  /** The `version` for which the latest load began. */
  version?: string;
  private isBusy = false;
  private isStale = false;
  private isClosed = false;
  private timer = 0;
  private earliest = 0;
  /** When the pause after a costly load ends. */
  private restedAt = 0;
  private failures = 0;
  /** How long the load before took; 0 if it failed. */
  private lastTookMs = 0;

  constructor(
    private readonly getTask: () => Options & { load: () => Promise<T> },
    private readonly report: (result: Loaded<T>) => void,
  ) {
    void this.run();
  }

  /** Load again soon. A load that is running may have missed the change, so another one follows it. */
  reload(): void {
    this.isStale = true;
    const due = this.getTask().version === this.version ? Math.max(this.earliest, this.restedAt) : this.earliest;
    if (!this.isBusy) this.schedule(due - performance.now());
  }

  close(): void {
    this.isClosed = true;
    clearTimeout(this.timer);
  }

  private schedule(delayMs: number): void {
    clearTimeout(this.timer);
    if (!this.isClosed) this.timer = window.setTimeout(() => (document.hidden && !this.isStale ? this.schedule(delayMs) : void this.run()), delayMs);
  }

  private async run(): Promise<void> {
    const [{ load, version, intervalMs, gapMs = 0, isCostly }, began] = [this.getTask(), performance.now()];
    [this.isBusy, this.isStale, this.version] = [true, false, version];
    const result: Loaded<T> = await load().then(
      (value) => ({ value }),
      (error: ApiError) => ({ error }),
    );
    if (this.isClosed) return;
    const tookMs = result.error ? 0 : performance.now() - began;
    // One slow load says nothing about the cost: it may have waited for a server that was starting.
    const restMs = isCostly ? Math.min(REST_FACTOR * Math.min(tookMs, this.lastTookMs), MAX_REST_MS) : 0;
    this.lastTookMs = tookMs;
    this.isBusy = false;
    [this.earliest, this.restedAt] = [began + gapMs, began + restMs];
    this.failures = isTransient(result.error) ? this.failures + 1 : 0;
    this.report(result);
    if (this.isStale) this.reload();
    else if (this.failures) this.schedule(Math.min(FIRST_RETRY_MS * 2 ** this.failures, MAX_RETRY_MS));
    else if (intervalMs) this.schedule(Math.max(intervalMs, restMs));
  }
}

/** Call `load` now, and then at each interval while the page is visible. Another `key` discards the value, and "" loads nothing. */
export function useLoad<T>(key: string, load: () => Promise<T>, options: Options = {}): Loaded<T> & { reload: () => void } {
  const [latest, setLatest] = useState<Loaded<T> & { key?: string }>({});
  const task = useRef({ load, ...options });
  task.current = { load, ...options };
  const loader = useRef<Loader<T> | null>(null);
  useEffect(() => {
    if (!key) return;
    const report = (result: Loaded<T>) => setLatest((old) => ({ key, value: old.key === key && result.error?.code === 0 ? old.value : undefined, ...result }));
    const started = (loader.current = new Loader(() => task.current, report));
    const stopListening = onRecovery(() => started.reload());
    return () => {
      stopListening();
      started.close();
    };
  }, [key]);
  useEffect(() => {
    if (loader.current?.version !== options.version) loader.current?.reload();
  }, [options.version]);
  return { ...(latest.key === key ? latest : {}), reload: () => loader.current?.reload() };
}

/** Load the response to a GET of `path`. */
export function usePolled<T>(path: string, { accept, ...options }: Options & { accept?: string } = {}) {
  return useLoad(path, () => request<T>(path, { accept }), options);
}

/** Read up to `count` pages of recorded changes, newest first. The `next` of a page is the `before` of the following one. */
export async function readPages<Page extends { next: number }>(path: string, count: number): Promise<Page[]> {
  const pages: Page[] = [];
  do pages.push(await request<Page>(`${path}&before=${pages.at(-1)?.next ?? 0}`));
  while (pages.length < count && pages.at(-1)!.next);
  return pages;
}
