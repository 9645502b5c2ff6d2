/** A terminal in a container. Loaded only when it is opened. */

import { FitAddon } from "@xterm/addon-fit";
import { Terminal } from "@xterm/xterm";
import "@xterm/xterm/css/xterm.css";
import { useEffect, useRef, useState } from "preact/hooks";
import { PODS, pathOf } from "../api/kinds";
import { findRefusal, openSocket } from "../api/socket";

const STDIN = 0;
const ERROR = 3;
const RESIZE = 4;
/** The best shell of the image. */
const SHELL = ["sh", "-c", "command -v bash >/dev/null 2>&1 && exec bash; exec sh"];

function message(channel: number, text: string): Uint8Array {
  const data = new TextEncoder().encode(text);
  const made = new Uint8Array(data.length + 1);
  made[0] = channel;
  made.set(data, 1);
  return made;
}

export default function Shell({ namespace, pod, container }: { namespace: string; pod: string; container: string }) {
  const box = useRef<HTMLDivElement>(null);
  const [attempt, setAttempt] = useState(0);
  const [isClosed, setClosed] = useState(false);
  useEffect(() => {
    setClosed(false);
    const terminal = new Terminal({ fontSize: 13, cursorBlink: true, scrollback: 5000, screenReaderMode: true });
    const fit = new FitAddon();
    terminal.loadAddon(fit);
    terminal.open(box.current!);
    fit.fit();
    const query = new URLSearchParams({ container, stdin: "true", stdout: "true", tty: "true" });
    for (const word of SHELL) query.append("command", word);
    const path = `${pathOf(PODS, namespace, pod)}/exec?${query}`;
    const socket = openSocket(path, ["v5.channel.k8s.io", "v4.channel.k8s.io"]);
    /** What is typed before the connection is open. */
    let early = "";
    let wasOpen = false;
    const send = (channel: number, text: string) => {
      if (socket.readyState === WebSocket.OPEN) socket.send(message(channel, text) as Uint8Array<ArrayBuffer>);
      else if (socket.readyState === WebSocket.CONNECTING && channel === STDIN) early += text;
    };
    const resize = () => send(RESIZE, JSON.stringify({ Width: terminal.cols, Height: terminal.rows }));
    socket.onopen = () => {
      wasOpen = true;
      resize();
      if (early) send(STDIN, early);
      terminal.focus();
    };
    socket.onmessage = ({ data }: MessageEvent<ArrayBuffer>) => {
      const bytes = new Uint8Array(data);
      if (bytes[0] !== ERROR) {
        terminal.write(bytes.subarray(1));
        return;
      }
      const status = JSON.parse(new TextDecoder().decode(bytes.subarray(1))) as { status: string; message?: string };
      terminal.write(`\r\n\x1b[2m${status.status === "Success" ? "The shell has ended." : (status.message ?? "")}\x1b[0m\r\n`);
    };
    socket.onclose = async () => {
      const refusal = wasOpen ? null : await findRefusal(path);
      if (!socket.onclose) return;
      terminal.write(`\r\n\x1b[2mNot connected${refusal ? `: ${refusal.message}` : "."}\x1b[0m\r\n`);
      setClosed(true);
    };
    terminal.onData((text) => send(STDIN, text));
    terminal.onResize(resize);
    const observer = new ResizeObserver(() => fit.fit());
    observer.observe(box.current!);
    return () => {
      observer.disconnect();
      socket.onclose = null;
      socket.close();
      terminal.dispose();
    };
  }, [namespace, pod, container, attempt]);
  return (
    <>
      <div class="shell" ref={box} />
      {isClosed && (
        <button type="button" onClick={() => setAttempt(attempt + 1)}>
          Connect again
        </button>
      )}
    </>
  );
}
