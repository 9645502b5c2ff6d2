/** The cluster's time, which may be virtual. Asking for it also shows when the server has fallen silent. */

import { request } from "./http";
import { Store } from "./store";

const PROBE_MS = 1000;
const PROBE_LIMIT_MS = 10_000;

/** Milliseconds since 1970, according to the latest response. Undefined until the first one. */
export const clusterTime = new Store<number | undefined>(undefined);
/** When that response arrived, by the browser's clock. */
export let lastContact = new Date();

/** Resolves if the server answers. */
export async function probeServer(): Promise<void> {
  const { seconds } = await request<{ seconds: number }>("/ui/clock", { token: "", limitMs: PROBE_LIMIT_MS });
  lastContact = new Date();
  clusterTime.set(1000 * seconds);
}

/** Each probe waits for the one before, so that they cannot pile up while the server is slow. */
async function keepProbing(): Promise<void> {
  if (!document.hidden) await probeServer().catch(() => {});
  setTimeout(() => void keepProbing(), PROBE_MS);
}

void keepProbing();
