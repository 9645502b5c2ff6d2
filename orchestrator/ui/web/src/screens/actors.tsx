/** The supervision tree: what runs in the control plane and on the nodes. */

import { useRef, useState } from "preact/hooks";
import { usePolled } from "../api/poll";
import { count } from "../model/text";
import { Loading } from "../parts/common";

const REFRESH_MS = 2000;
/** Children drawn of one supervisor until it is opened fully. */
const SHOWN = 40;
/** Heartbeats and bookmarks alone stay below this rate of messages. */
const IDLE_PER_SECOND = 1;

interface ActorNode {
  name: string;
  kind: string;
  state: string;
  mailbox: number;
  handled: number;
  perSecond: number;
  restarts: number;
  children: ActorNode[];
}

interface Report {
  version: string;
  uptimeSeconds: number;
  watches: number;
  tree: ActorNode;
}

export function Actors() {
  const { value: report, error } = usePolled<Report>("/podium/v1/status", { intervalMs: REFRESH_MS });
  return (
    <main>
      <h1>Actors</h1>
      {report ? (
        <>
          <p class="quiet">
            Podium {report.version}, {count(report.watches)} watches. Messages per second are those of the last seconds.
          </p>
          <table class="tree" aria-label="Actors">
            <thead>
              <tr>
                <th scope="col">Actor</th>
                <th scope="col" class="number">
                  Messages/s
                </th>
                <th scope="col" class="number wide">
                  Mailbox
                </th>
                <th scope="col" class="number">
                  Restarts
                </th>
              </tr>
            </thead>
            <tbody>
              <Branch node={report.tree} depth={0} />
            </tbody>
          </table>
        </>
      ) : (
        <Loading error={error} />
      )}
    </main>
  );
}

/** Whether an actor and all actors below it run without work and have never restarted. */
function isIdle(node: ActorNode): boolean {
  return node.state === "running" && node.perSecond < IDLE_PER_SECOND && !node.mailbox && !node.restarts && node.children.every(isIdle);
}

function Branch({ node, depth }: { node: ActorNode; depth: number }) {
  const [open, setOpen] = useState(depth === 0 || !node.children.every(isIdle));
  const [all, setAll] = useState(false);
  // An actor that has worked stays in view, so that rows do not come and go.
  const activeNames = useRef(new Set<string>()).current;
  for (const child of node.children) if (depth === 0 || !isIdle(child)) activeNames.add(child.name);
  const active = node.children.filter((child) => activeNames.has(child.name));
  const shown = all ? node.children : (active.length ? active : node.children).slice(0, SHOWN);
  return (
    <>
      <tr>
        <td style={{ paddingLeft: `${depth * 1.2 + 0.5}rem` }}>
          {node.children.length ? (
            <button type="button" class="fold" aria-expanded={open} onClick={() => setOpen(!open)}>
              {open ? "▾" : "▸"} {node.name}
            </button>
          ) : (
            <span class="leaf">{node.name}</span>
          )}{" "}
          <span class="quiet">{node.kind}</span> {node.state !== "running" && <span class="badge busy">{node.state}</span>}
        </td>
        <td class="number">{count(node.perSecond)}</td>
        <td class="number wide">{count(node.mailbox)}</td>
        <td class="number">{node.restarts ? <span class="badge bad">{node.restarts}</span> : 0}</td>
      </tr>
      {open && shown.map((child) => <Branch key={child.name} node={child} depth={depth + 1} />)}
      {open && shown.length < node.children.length && (
        <tr>
          <td colSpan={4} style={{ paddingLeft: `${depth * 1.2 + 1.7}rem` }}>
            <button type="button" onClick={() => setAll(true)}>
              Show {count(node.children.length - shown.length)} {node.children.every((child) => shown.includes(child) || isIdle(child)) ? "idle" : "more"}
            </button>
          </td>
        </tr>
      )}
    </>
  );
}
