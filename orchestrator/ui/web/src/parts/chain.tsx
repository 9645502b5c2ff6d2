/** How an object came to its state, drawn as a line of steps with an arc from each cause to its effect. */

import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { usePolled } from "../api/poll";
import { addressOfPath } from "../router";
import { Age, Bar, Link, Loading } from "./common";

interface Step {
  revision: number;
  time: string;
  by: string;
  did: string;
  object: string;
  path: string;
  /** The revision to which the writer reacted; 0: none. */
  cause: number;
  fields: string[];
}

interface Placement {
  node: string;
  sentence: string;
  refused: string[];
  ranked: { node: string; total: number; scores: Record<string, number> }[];
}

interface Told {
  steps: Step[];
  placement: Placement | null;
}

/** A busy object is asked about at most this often: each answer reads the history. */
const AGAIN_MS = 3000;
const GUTTER = 44;
/** From the top of a step to the middle of its first line. */
const MIDDLE = 18;

export function Chain({ path, version }: { path: string; version: string }) {
  const { value: told, error } = usePolled<Told>(`/podium/v1/chain?path=${encodeURIComponent(path)}`, { version, gapMs: AGAIN_MS });
  if (!told) return <Loading error={error} />;
  if (!told.steps.length) return <p class="quiet">No change that you may read is recorded.</p>;
  return (
    <>
      <Steps steps={told.steps} />
      {told.placement && <Placed found={told.placement} />}
    </>
  );
}

function Steps({ steps }: { steps: Step[] }) {
  const list = useRef<HTMLOListElement>(null);
  const [heights, setHeights] = useState<number[]>([]);
  useLayoutEffect(() => {
    const measure = () => setHeights([...list.current!.children].map((item) => (item as HTMLElement).offsetTop + MIDDLE));
    const observer = new ResizeObserver(measure);
    observer.observe(list.current!);
    measure();
    return () => observer.disconnect();
  }, [steps]);
  const x = GUTTER - 10;
  const arc = (step: Step, to: number) => {
    const from = steps.findIndex((one) => one.revision === step.cause);
    const [top, bottom] = [heights[from], heights[to]];
    if (top === undefined || bottom === undefined) return null;
    const bend = x - Math.min(x, 14 * (to - from - 1));
    return <path key={step.revision} d={`M${x} ${top + 5} C${bend} ${top + 12} ${bend} ${bottom - 14} ${x} ${bottom - 7}`} marker-end="url(#effect)" />;
  };
  return (
    <div class="chain">
      <svg width={GUTTER} aria-hidden="true">
        <marker id="effect" viewBox="0 0 6 6" refX="5" refY="3" markerWidth="5" markerHeight="5" orient="auto">
          <polygon points="0,0 6,3 0,6" />
        </marker>
        {steps.map(arc)}
        {heights.slice(0, steps.length).map((y, index) => (
          <circle key={index} cx={x} cy={y} r={5} class={steps[index]!.cause ? "" : "origin"} />
        ))}
      </svg>
      <ol ref={list} aria-label="How it came to this">
        {steps.map((step) => {
          const [verb, rest] = step.did.split(step.object);
          return (
            <li key={step.revision}>
              <p>
                <strong>{step.by || "somebody"}</strong> {verb}
                <Link to={addressOfPath(step.path)}>{step.object}</Link>
                {rest}{" "}
                <span class="quiet">
                  · revision {step.revision}
                  {step.cause > 0 && `, because of ${step.cause}`}
                  {step.time && (
                    <>
                      {" "}
                      · <Age since={step.time} /> ago
                    </>
                  )}
                </span>
              </p>
              {step.fields.map((line) => (
                <code key={line}>{line}</code>
              ))}
            </li>
          );
        })}
      </ol>
    </div>
  );
}

function Placed({ found }: { found: Placement }) {
  const best = Math.max(1, ...found.ranked.map((one) => one.total));
  return (
    <section aria-labelledby="placement">
      <h2 id="placement">Why {found.node}</h2>
      <p>{found.sentence}</p>
      <dl class="details">
        {found.ranked.map((one) => (
          <>
            <dt>{one.node}</dt>
            <dd>
              <Bar share={one.total / best} label={`score ${one.total}`} level={one.node === found.node ? "good" : "quiet"} /> {one.total}{" "}
              <span class="quiet">{Object.entries(one.scores).map(([plugin, score]) => `${plugin} ${score}`).join(", ")}</span>
            </dd>
          </>
        ))}
        {found.refused.length > 0 && (
          <>
            <dt>refused</dt>
            <dd>{found.refused.join(", ")}</dd>
          </>
        )}
      </dl>
    </section>
  );
}
