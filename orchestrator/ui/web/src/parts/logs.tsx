/** The logs of several pods, merged by time and followed. */

import { useEffect, useMemo, useReducer, useRef, useState } from "preact/hooks";
import { PODS, pathOf } from "../api/kinds";
import { openSocket } from "../api/socket";
import type { Obj } from "../api/types";
import { AnsiParser, type Span } from "../model/ansi";
import { listContainers } from "../model/pods";
import { count } from "../model/text";

const MAX_LINES = 20_000;
const MAX_STREAMS = 60;
const TAIL_LINES = 500;
const FLUSH_MS = 120;
const LINE_PIXELS = 19;
const MARGIN_LINES = 30;

interface Line {
  at: string;
  source: string;
  /** The text without escape sequences. */
  text: string;
  spans: Span[];
}

interface Source {
  pod: string;
  container: string;
}

const keyOf = ({ pod, container }: Source) => `${pod}/${container}`;

/** Reads one container's log, and opens it again while the container restarts. */
class Tail {
  private socket: WebSocket | null = null;
  private timer = 0;
  private rest = "";
  private last = "";
  private ended = false;
  private readonly parser = new AnsiParser();

  constructor(
    private readonly namespace: string,
    private readonly source: Source,
    private readonly previous: boolean,
    private readonly add: (lines: Line[]) => void,
  ) {
    this.open();
  }

  close(): void {
    this.ended = true;
    clearTimeout(this.timer);
    this.socket?.close();
  }

  private open(): void {
    const query = new URLSearchParams({ container: this.source.container, timestamps: "true" });
    if (this.previous) query.set("previous", "true");
    else query.set("follow", "true");
    if (this.last) query.set("sinceTime", this.last);
    else query.set("tailLines", String(TAIL_LINES));
    const decoder = new TextDecoder();
    const socket = openSocket(`${pathOf(PODS, this.namespace, this.source.pod)}/log?${query}`, ["binary.k8s.io"]);
    this.socket = socket;
    socket.onmessage = ({ data }: MessageEvent<ArrayBuffer>) => this.read(decoder.decode(data, { stream: true }));
    socket.onclose = () => {
      if (!this.ended && !this.previous) this.timer = window.setTimeout(() => this.open(), 2000);
    };
  }

  private read(text: string): void {
    const lines = (this.rest + text).split("\n");
    this.rest = lines.pop() ?? "";
    const resumed = this.last;
    const found: Line[] = [];
    for (const line of lines) {
      const space = line.indexOf(" ");
      const at = line.slice(0, space);
      if (resumed && at <= resumed) continue; // sinceTime is inclusive, and of whole seconds
      const spans = this.parser.parseLine(line.slice(space + 1));
      found.push({ at, source: keyOf(this.source), text: spans.map((span) => span.text).join(""), spans });
      this.last = at;
    }
    if (found.length) this.add(found);
  }
}

export function Logs({ pods, namespace }: { pods: Obj[]; namespace: string }) {
  const lines = useRef<Line[]>([]);
  const tails = useRef(new Map<string, Tail>());
  const [, redraw] = useReducer((times: number) => times + 1, 0);
  const [only, setOnly] = useState("");
  const [filter, setFilter] = useState("");
  const [following, setFollowing] = useState(true);
  const [previous, setPrevious] = useState(false);
  const box = useRef<HTMLDivElement>(null);
  const pending = useRef(0);

  const sources = useMemo(
    () => pods.flatMap((pod) => listContainers(pod.spec).map(({ name }): Source => ({ pod: pod.metadata.name, container: name }))),
    [pods.map((pod) => pod.metadata.uid).join()],
  );
  const chosen = sources.filter((source) => !only || keyOf(source) === only).slice(0, MAX_STREAMS);

  const add = (found: Line[]) => {
    const all = lines.current;
    const sorted = !all.length || (found[0]?.at ?? "") >= (all.at(-1)?.at ?? "");
    all.push(...found);
    if (!sorted) all.sort((a, b) => (a.at < b.at ? -1 : a.at > b.at ? 1 : 0));
    if (all.length > MAX_LINES) all.splice(0, all.length - MAX_LINES);
    pending.current ||= window.setTimeout(() => {
      pending.current = 0;
      redraw(null);
    }, FLUSH_MS);
  };

  const wanted = chosen.map(keyOf).join();
  useEffect(() => {
    const keys = new Set(chosen.map(keyOf));
    for (const [key, tail] of tails.current) {
      if (keys.has(key)) continue;
      tail.close();
      tails.current.delete(key);
    }
    for (const source of chosen) {
      const key = keyOf(source);
      if (!tails.current.has(key)) tails.current.set(key, new Tail(namespace, source, previous, add));
    }
  }, [wanted, previous]);
  useEffect(
    () => () => {
      for (const tail of tails.current.values()) tail.close();
      clearTimeout(pending.current);
    },
    [],
  );

  const restart = () => {
    for (const tail of tails.current.values()) tail.close();
    tails.current.clear();
    lines.current = [];
  };

  const word = filter.toLowerCase();
  const shown = lines.current.filter((line) => (!only || line.source === only) && (!word || line.text.toLowerCase().includes(word)));
  const element = box.current;
  useEffect(() => {
    if (following && element) element.scrollTop = element.scrollHeight;
  });
  const height = element?.clientHeight ?? 600;
  const top = following ? Math.max(0, shown.length * LINE_PIXELS - height) : (element?.scrollTop ?? 0);
  const first = Math.max(0, Math.floor(top / LINE_PIXELS) - MARGIN_LINES);
  const last = Math.min(shown.length, first + Math.ceil(height / LINE_PIXELS) + 2 * MARGIN_LINES);
  const colours = new Map(sources.map((source, index) => [keyOf(source), index % 8]));
  const download = () => {
    const text = shown.map((line) => `${line.at} ${line.source} ${line.text}\n`).join("");
    const anchor = document.createElement("a");
    anchor.href = URL.createObjectURL(new Blob([text], { type: "text/plain" }));
    anchor.download = "log.txt";
    anchor.click();
    URL.revokeObjectURL(anchor.href);
  };

  if (!sources.length) return <p class="quiet">There are no pods.</p>;
  return (
    <section class="logs" aria-label="Logs">
      <div class="row">
        <select aria-label="Container" value={only} onChange={(event) => setOnly(event.currentTarget.value)}>
          <option value="">all {sources.length} containers</option>
          {sources.map((source) => (
            <option key={keyOf(source)}>{keyOf(source)}</option>
          ))}
        </select>
        <input type="search" placeholder="Filter lines" aria-label="Filter lines" value={filter} onInput={(event) => setFilter(event.currentTarget.value)} />
        <label>
          <input type="checkbox" checked={following} onChange={(event) => setFollowing(event.currentTarget.checked)} /> follow
        </label>
        <label>
          <input
            type="checkbox"
            checked={previous}
            onChange={(event) => {
              restart();
              setPrevious(event.currentTarget.checked);
            }}
          />{" "}
          before the last restart
        </label>
        <button type="button" onClick={download}>
          Download
        </button>
        <span class="quiet">{count(shown.length)} lines</span>
      </div>
      {chosen.length < sources.length && !only && <p class="quiet">The first {MAX_STREAMS} of {sources.length} containers are shown.</p>}
      <div
        class="lines"
        ref={box}
        tabIndex={0}
        role="log"
        aria-live="off"
        aria-label="Log lines"
        onScroll={(event) => {
          const { scrollTop, scrollHeight, clientHeight } = event.currentTarget;
          setFollowing(scrollTop + clientHeight >= scrollHeight - LINE_PIXELS);
          redraw(null);
        }}
      >
        <div style={{ height: `${shown.length * LINE_PIXELS}px` }}>
          <div style={{ transform: `translateY(${first * LINE_PIXELS}px)` }}>
            {shown.slice(first, last).map((line, index) => (
              <div class="line" key={first + index}>
                <time dateTime={line.at}>{line.at.slice(11, 19)}</time>
                {!only && chosen.length > 1 && <span class={`source colour-${colours.get(line.source) ?? 0}`}>{line.source}</span>}
                {line.spans.map((span) => (
                  <span style={span.style}>{span.text}</span>
                ))}
              </div>
            ))}
          </div>
        </div>
      </div>
    </section>
  );
}
