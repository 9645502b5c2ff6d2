/** The logs of several pods, merged by time and followed. */

import { useEffect, useMemo, useReducer, useRef, useState } from "preact/hooks";
import { type Source, MergedLog, nameSource } from "../api/logs";
import { useStore } from "../api/store";
import type { Obj } from "../api/types";
import { listContainers } from "../model/pods";
import { count } from "../model/text";

const MAX_STREAMS = 60;
const LINE_PIXELS = 19;
const MARGIN_LINES = 30;

export function Logs({ pods, namespace }: { pods: Obj[]; namespace: string }) {
  const [, redraw] = useReducer((times: number) => times + 1, 0);
  const [only, setOnly] = useState("");
  const [filter, setFilter] = useState("");
  const [following, setFollowing] = useState(true);
  const [previous, setPrevious] = useState(false);
  const box = useRef<HTMLDivElement>(null);

  const sources = pods.flatMap(({ metadata, spec }) => listContainers(spec).map(({ name }): Source => ({ uid: metadata.uid ?? "", pod: metadata.name, container: name, node: spec.nodeName ?? "" })));
  const chosen = sources.filter((source) => !only || nameSource(source) === only).slice(0, MAX_STREAMS);
  const log = useMemo(() => new MergedLog(namespace, previous), [only, previous]);
  useEffect(() => log.follow(chosen), [log, JSON.stringify(chosen)]);
  useEffect(() => () => log.follow([]), [log]);
  const { lines, gaps, isLoading } = useStore(log.content);
  const word = filter.toLowerCase();
  const shown = useMemo(() => (word ? lines.filter((line) => line.text.toLowerCase().includes(word)) : lines), [lines, word]);
  const element = box.current;
  useEffect(() => {
    if (following && element) element.scrollTop = element.scrollHeight;
  });
  const height = element?.clientHeight ?? 600;
  const top = following ? Math.max(0, shown.length * LINE_PIXELS - height) : (element?.scrollTop ?? 0);
  const first = Math.max(0, Math.floor(top / LINE_PIXELS) - MARGIN_LINES);
  const last = Math.min(shown.length, first + Math.ceil(height / LINE_PIXELS) + 2 * MARGIN_LINES);
  const colours = new Map(sources.map((source, index) => [nameSource(source), index % 8]));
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
          {only && !chosen.length && <option>{only}</option>}
          {sources.map((source) => (
            <option key={nameSource(source)}>{nameSource(source)}</option>
          ))}
        </select>
        <input type="search" placeholder="Filter lines" aria-label="Filter lines" value={filter} onInput={(event) => setFilter(event.currentTarget.value)} />
        <label>
          <input type="checkbox" checked={following} onChange={(event) => setFollowing(event.currentTarget.checked)} /> follow
        </label>
        <label>
          <input type="checkbox" checked={previous} onChange={(event) => setPrevious(event.currentTarget.checked)} /> before the last restart
        </label>
        <button type="button" onClick={download} disabled={isLoading}>
          Download
        </button>
        <span class="quiet">
          {word && `${count(shown.length)} of `}
          {count(lines.length)} lines{isLoading && " so far. Loading the rest…"}
        </span>
        <span class="quiet">Times are in UTC.</span>
      </div>
      {chosen.length < sources.length && !only && <p class="quiet">The first {MAX_STREAMS} of {sources.length} containers are shown.</p>}
      {[...Map.groupBy(gaps, ({ reason }) => reason)].map(([reason, alike]) => (
        <p key={reason} class="refusal">
          {alike[0]!.source}
          {alike.length > 1 && ` and ${alike.length - 1} more`}: {reason}
        </p>
      ))}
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
