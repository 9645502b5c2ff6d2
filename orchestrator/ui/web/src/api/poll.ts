/** Reads the parts of the API that cannot be watched. */

import { useEffect, useRef, useState } from "preact/hooks";
import { type ApiError, type Call, request } from "./http";

const REST_FACTOR = 10;
const MAX_REST_MS = 60_000;

export interface Polled<T> {
  /** The latest response. It is undefined before the first response and after a failed request. */
  value?: T;
  error?: ApiError;
}

interface Options {
  /** Without an interval, the path is read again only when `version` changes. */
  intervalMs?: number;
  version?: string;
  accept?: string;
  /** Whether the interval grows with the time that a response takes, so that a page cannot keep the server busy. */
  isCostly?: boolean;
}

/** Get `path` now, and then at each interval while the page is visible. An empty path sends no request. */
export function usePolled<T>(path: string, { intervalMs, version, accept, isCostly }: Options = {}): Polled<T> {
  const [latest, setLatest] = useState<Polled<T> & { path?: string }>({});
  useEffect(() => {
    if (!path) return;
    let isCurrent = true;
    let timer = 0;
    const poll = async (isFirst: boolean) => {
      const began = performance.now();
      if (isFirst || !document.hidden) {
        const result = await request<T>(path, { accept }).then(
          (value) => ({ value }),
          (error: ApiError) => ({ error }),
        );
        if (!isCurrent) return;
        setLatest({ path, ...result });
      }
      if (intervalMs) timer = window.setTimeout(() => void poll(false), Math.max(intervalMs, isCostly ? Math.min(REST_FACTOR * (performance.now() - began), MAX_REST_MS) : 0));
    };
    void poll(true);
    return () => {
      isCurrent = false;
      clearTimeout(timer);
    };
  }, [path, version]);
  return latest.path === path ? latest : {};
}

/** A `request` that never settles once a later request has, so that a slow response cannot replace a newer one. */
export function useLatestRequest(): typeof request {
  const counts = useRef({ sent: 0, settled: 0 }).current;
  return <T>(path: string, call?: Call) =>
    new Promise<T>((resolve) => {
      const [number, response] = [++counts.sent, request<T>(path, call)];
      const settle = () => {
        counts.settled = Math.max(counts.settled, number);
        if (counts.settled === number) resolve(response);
      };
      response.then(settle, settle);
    });
}
