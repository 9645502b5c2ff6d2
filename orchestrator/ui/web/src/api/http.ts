/** Requests to the API server, with the token of the session. */

export interface Session {
  token: string;
  user: string;
  /** The name of the cluster, if it has one. */
  cluster?: string;
  /** Seconds since 1970. */
  expires: number;
}

const KEY = "podium.session";
/** A secret of this tab, with which it may repeat a login whose answer was lost. */
const TAB = "podium.tab";
const listeners = new Set<() => void>();

let session: Session | null = stored();

function stored(): Session | null {
  const text = localStorage.getItem(KEY);
  if (!text) return null;
  try {
    const found = JSON.parse(text) as Session;
    return found.expires * 1000 > Date.now() ? found : null;
  } catch {
    return null;
  }
}

export function currentSession(): Session | null {
  return session;
}

export function setSession(next: Session | null): void {
  session = next;
  if (next) localStorage.setItem(KEY, JSON.stringify(next));
  else localStorage.removeItem(KEY);
  for (const listener of listeners) listener();
}

export function onSession(listener: () => void): () => void {
  listeners.add(listener);
  return () => listeners.delete(listener);
}

// Another tab has logged in or out.
addEventListener("storage", (event) => {
  if (event.key !== KEY) return;
  session = stored();
  for (const listener of listeners) listener();
});

/** An error response, in the server's own words. `code` 0: there was no response. */
export class ApiError extends Error {
  constructor(
    readonly code: number,
    message: string,
    readonly reason = "",
  ) {
    super(message);
  }
}

export interface Call {
  method?: string;
  body?: unknown;
  /** Content type of `body`, which is sent as it is if it is a string. */
  type?: string;
  accept?: string;
  signal?: AbortSignal;
  /** Whether sending it twice does no harm, as it is for every GET. */
  repeatable?: boolean;
  /** A bearer token to send instead of the session's token. */
  token?: string;
}

export const MERGE = "application/merge-patch+json";
export const STRATEGIC = "application/strategic-merge-patch+json";
export const JSON_PATCH = "application/json-patch+json";
export const YAML = "application/yaml";
export const TABLE = "application/json;as=Table;v=v1;g=meta.k8s.io";

/** Browsers abort requests when an address of the machine changes, and pods that start on it change it. */
const ATTEMPTS = 6;
const RETRY_MS = 200;

async function fetched(path: string, init: RequestInit, repeatable: boolean): Promise<Response> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await fetch(path, init);
    } catch (problem) {
      if (!repeatable || init.signal?.aborted || attempt === ATTEMPTS) throw problem;
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS * attempt));
    }
  }
}

async function send(path: string, call: Call): Promise<Response> {
  const headers: Record<string, string> = { Accept: call.accept ?? "application/json" };
  const token = call.token ?? session?.token;
  if (token) headers["Authorization"] = `Bearer ${token}`;
  const method = call.method ?? "GET";
  let body: string | undefined;
  if (call.body !== undefined) {
    headers["Content-Type"] = call.type ?? "application/json";
    body = typeof call.body === "string" ? call.body : JSON.stringify(call.body);
  }
  let response: Response;
  try {
    response = await fetched(path, { method, headers, body, signal: call.signal }, call.repeatable ?? method === "GET");
  } catch (problem) {
    if (call.signal?.aborted) throw problem;
    throw new ApiError(0, "The server does not answer.");
  }
  if (response.ok) return response;
  const text = await response.text();
  if (response.status === 401 && session) setSession(null);
  let message = text.trim() || response.statusText;
  let reason = "";
  try {
    const status = JSON.parse(text) as { message?: string; reason?: string };
    message = status.message || message;
    reason = status.reason ?? "";
  } catch {
    // Plain text, as from a proxy.
  }
  throw new ApiError(response.status, message, reason);
}

export async function request<T>(path: string, call: Call = {}): Promise<T> {
  return (await (await send(path, call)).json()) as T;
}

export async function requestText(path: string, call: Call = {}): Promise<string> {
  return (await send(path, call)).text();
}

/** Exchange the code of a link that `podium ui` has made. */
export async function login(code: string): Promise<void> {
  const tab = sessionStorage.getItem(TAB) ?? crypto.randomUUID();
  sessionStorage.setItem(TAB, tab);
  setSession(await request<Session>("/ui/session", { method: "POST", body: { code, tab }, repeatable: true }));
}

/** Log in with a bearer token, such as that of a ServiceAccount. The page keeps only the session, not the token. */
export async function loginWithToken(token: string): Promise<void> {
  const link = await request<{ path: string }>("/podium/v1/links", { method: "POST", token, repeatable: true });
  await login(link.path.slice(link.path.indexOf("=") + 1));
}

/** End the session at the server, so that no copy of its token works any longer. */
export async function logout(): Promise<void> {
  try {
    await request("/podium/v1/logout", { method: "POST", repeatable: true });
  } finally {
    setSession(null);
  }
}
