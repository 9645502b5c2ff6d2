/** Requests to the API server, with the token of the session. */

import { parseJson } from "./json";
import { Store } from "./store";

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

export const session = new Store(stored());
/** What went wrong with the last login or logout. */
export const sessionProblem = new Store("");
/** Whether the latest request got no response. */
export const isUnreachable = new Store(false);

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

function setSession(next: Session | null, problem = ""): void {
  if (next) localStorage.setItem(KEY, JSON.stringify(next));
  else localStorage.removeItem(KEY);
  sessionProblem.set(problem);
  session.set(next);
}

// Another tab has logged in or out.
addEventListener("storage", (event) => event.key === KEY && session.set(stored()));

/** Call `listener` whenever the server answers again after an outage. */
export function onRecovery(listener: () => void): () => void {
  return isUnreachable.listen(() => isUnreachable.value || listener());
}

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

/** Whether the same request may succeed later. */
export function isTransient(problem: unknown): boolean {
  return problem instanceof ApiError && (problem.code === 0 || problem.code === 429 || problem.code >= 500);
}

/** Whether the server may have performed a request although it has failed. */
export function isResultUnknown(problem: unknown): boolean {
  return problem instanceof ApiError && [0, 502, 504].includes(problem.code);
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
  /** How long the server may be silent, over all attempts together. Each part of the response renews the time. */
  limitMs?: number;
  /** A bearer token to send instead of the session's token. */
  token?: string;
  /** Receives the server's warnings. */
  warnings?: string[];
}

export const MERGE = "application/merge-patch+json";
export const STRATEGIC = "application/strategic-merge-patch+json";
export const JSON_PATCH = "application/json-patch+json";
export const TABLE = "application/json;as=Table;v=v1;g=meta.k8s.io";

/** Browsers abort requests when an address of the machine changes, and pods that start on it change it. */
const ATTEMPTS = 6;
const RETRY_MS = 200;
/** A little more than the minute for which a Kubernetes API server works on a request. */
const LIMIT_MS = 65_000;

async function fetched(path: string, init: RequestInit, repeatable: boolean): Promise<Response> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      // Chromium's cache lets only one request for an address run at a time, across all tabs.
      return await fetch(path, { ...init, cache: "no-store" });
    } catch (problem) {
      if (!repeatable || init.signal?.aborted || attempt === ATTEMPTS) throw problem;
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS * attempt));
    }
  }
}

function reportOutage(): ApiError {
  isUnreachable.set(true);
  return new ApiError(0, "The server does not answer.");
}

/** The texts of a Warning header. Browsers give each byte of a header as one character. */
function parseWarnings(header: string): string[] {
  const text = new TextDecoder().decode(Uint8Array.from(header, (character) => character.charCodeAt(0)));
  return [...text.matchAll(/299 \S+ "((?:[^"\\]|\\.)*)"/g)].map((match) => match[1]!.replace(/\\(.)/g, "$1"));
}

async function send(path: string, call: Call, signal: AbortSignal): Promise<Response> {
  const headers: Record<string, string> = { Accept: call.accept ?? "application/json" };
  const token = call.token ?? session.value?.token;
  if (token) headers["Authorization"] = `Bearer ${token}`;
  const method = call.method ?? "GET";
  let body: string | undefined;
  if (call.body !== undefined) {
    headers["Content-Type"] = call.type ?? "application/json";
    body = typeof call.body === "string" ? call.body : JSON.stringify(call.body);
  }
  let response: Response;
  try {
    response = await fetched(path, { method, headers, body, signal }, call.repeatable ?? method === "GET");
  } catch (problem) {
    if (call.signal?.aborted) throw problem;
    throw reportOutage();
  }
  isUnreachable.set(false);
  call.warnings?.push(...parseWarnings(response.headers.get("Warning") ?? ""));
  if (response.ok) return response;
  const text = await response.text().catch(() => "");
  if (response.status === 401 && token && token === session.value?.token) setSession(null, "Your session has ended.");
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
  return parseJson<T>(await requestText(path, call));
}

export async function requestText(path: string, call: Call = {}): Promise<string> {
  const silence = new AbortController();
  let timer = 0;
  const renewLimit = () => {
    clearTimeout(timer);
    timer = window.setTimeout(() => silence.abort(), call.limitMs ?? LIMIT_MS);
  };
  renewLimit();
  try {
    const { body } = await send(path, call, AbortSignal.any([silence.signal, call.signal ?? []].flat()));
    const progress = new TransformStream({ transform: (part, output) => (renewLimit(), output.enqueue(part)) });
    return await new Response(body?.pipeThrough(progress)).text().catch((problem: unknown) => {
      throw call.signal?.aborted ? problem : reportOutage();
    });
  } finally {
    clearTimeout(timer);
  }
}

/** Exchange the code of a link that `podium ui` has made. */
export async function login(code: string): Promise<void> {
  const tab = sessionStorage.getItem(TAB) ?? crypto.randomUUID();
  sessionStorage.setItem(TAB, tab);
  setSession(await request<Session>("/ui/session", { method: "POST", body: { code, tab }, token: "", repeatable: true }));
}

/** Log in with a bearer token, such as that of a ServiceAccount. The page keeps only the session, not the token. */
export async function loginWithToken(token: string): Promise<void> {
  const [stray = ""] = token.match(/[^!-~]|["'`]/u) ?? [];
  const badPaste = new Error(`The token contains ${/\s|\p{C}/u.test(stray) ? "a space or an invisible character" : `the character ${stray}`}. Paste only the token, without quotes.`);
  // A static token may contain any character that a header can carry.
  if (/[^ -~]/.test(token)) throw badPaste;
  const link = await request<{ path: string }>("/podium/v1/links", { method: "POST", token, repeatable: true }).catch((problem: ApiError) => {
    throw stray && problem.code === 401 ? badPaste : problem;
  });
  await login(link.path.slice(link.path.indexOf("=") + 1));
}

/** End the session at the server, so that no copy of its token works any longer. */
export async function logout(): Promise<void> {
  const expires = new Date(1000 * (session.value?.expires ?? 0)).toLocaleString();
  const problem = await request("/podium/v1/logout", { method: "POST", repeatable: true }).then(
    () => "",
    ({ code, message }: ApiError) =>
      code === 401 ? "" : `This browser has forgotten the session, but the server has not ended it, so a copy of its token works until ${expires}. ${message}`,
  );
  setSession(null, problem);
}
