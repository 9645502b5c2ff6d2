/** The supervision tree: what runs in the control plane and on the nodes. */

import { useEffect, useState } from "preact/hooks";
import { request } from "../api/http";
import { count } from "../model/text";
import { Loading, Problem, messageOf } from "../parts/common";

const REFRESH_MS = 2000;
/** Children drawn of one supervisor until it is opened fully. */
const SHOWN = 40;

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
  const [report, setReport] = useState<Report | null>(null);
  const [error, setError] = useState("");
  useEffect(() => {
    const ask = () =>
      request<Report>("/podium/v1/status").then(
        (found) => {
          setReport(found);
          setError("");
        },
        (problem: unknown) => setError(messageOf(problem)),
      );
    void ask();
    const timer = setInterval(() => document.hidden || void ask(), REFRESH_MS);
    return () => clearInterval(timer);
  }, []);
  return (
    <main>
      <h1>Actors</h1>
      <Problem text={error} />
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
              <Branch node={report.tree} depth={0} path="" />
            </tbody>
          </table>
        </>
      ) : (
        !error && <Loading />
      )}
    </main>
  );
}

function Branch({ node, depth, path }: { node: ActorNode; depth: number; path: string }) {
  const [open, setOpen] = useState(depth < 2);
  const [all, setAll] = useState(false);
  const shown = all ? node.children : node.children.slice(0, SHOWN);
  const name = depth === 1 && node.name === "door" ? "HTTP server" : node.name;
  return (
    <>
      <tr>
        <td style={{ paddingLeft: `${depth * 1.2 + 0.5}rem` }}>
          {node.children.length ? (
            <button type="button" class="fold" aria-expanded={open} onClick={() => setOpen(!open)}>
              {open ? "▾" : "▸"} {name}
            </button>
          ) : (
            <span class="leaf">{name}</span>
          )}{" "}
          <span class="quiet">{node.kind}</span> {node.state !== "running" && <span class="badge busy">{node.state}</span>}
        </td>
        <td class="number">{count(node.perSecond)}</td>
        <td class="number wide">{count(node.mailbox)}</td>
        <td class="number">{node.restarts ? <span class="badge bad">{node.restarts}</span> : 0}</td>
      </tr>
      {open && shown.map((child) => <Branch key={child.name} node={child} depth={depth + 1} path={`${path}/${child.name}`} />)}
      {open && shown.length < node.children.length && (
        <tr>
          <td colSpan={4} style={{ paddingLeft: `${depth * 1.2 + 1.7}rem` }}>
            <button type="button" onClick={() => setAll(true)}>
              Show {count(node.children.length - shown.length)} more
            </button>
          </td>
        </tr>
      )}
    </>
  );
}
