/** WebSockets to the API server: browsers open only six HTTP connections to a server, too few for watches and logs. */

import { type ApiError, requestText, session } from "./http";

/** Browsers can set no header for a WebSocket, so the token travels in a subprotocol, as Kubernetes defines it. */
function credentials(): string[] {
  const token = session.value?.token;
  if (!token) return [];
  const encoded = btoa(token).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
  return [`base64url.bearer.authorization.k8s.io.${encoded}`];
}

export function openSocket(path: string, protocols: string[]): WebSocket {
  const url = new URL(path, location.href);
  url.protocol = url.protocol === "http:" ? "ws:" : "wss:";
  const socket = new WebSocket(url, [...protocols, ...credentials()]);
  socket.binaryType = "arraybuffer";
  return socket;
}

/** Why the server has refused a WebSocket. Browsers hide that response, so this asks for `path` by plain HTTP. */
export function findRefusal(path: string): Promise<ApiError | null> {
  return requestText(path, { accept: "*/*" }).then(
    () => null,
    (refusal: ApiError) => refusal,
  );
}
