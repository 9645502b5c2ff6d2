/** Draws one application from left to right. The browser measures the cards, and dagre places them. */

import { type Point, graphlib, layout } from "@dagrejs/dagre";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { Summary } from "./card";
import { type Graph, type MapLink, type MapNode, hasOwnProblem, isFailing } from "./graph";

const CARD_WIDTH = 216;

interface Placement {
  size: { width: number; height: number };
  cards: Map<string, { left: number; top: number }>;
  /** The points of each link. The link is horizontal at each point. */
  lines: Map<string, Point[]>;
}

const getLinkKey = ({ source, target }: MapLink) => `${source} ${target}`;
const findCard = (box: HTMLElement, id: string) => box.querySelector<HTMLElement>(`[data-node="${CSS.escape(id)}"]`)!;

function place({ nodes, links }: Graph, box: HTMLElement): Placement {
  const graph = new graphlib.Graph().setGraph({ rankdir: "LR", nodesep: 20, ranksep: 60 });
  for (const { id } of nodes) graph.setNode(id, { width: CARD_WIDTH, height: findCard(box, id).offsetHeight });
  for (const { source, target } of links) graph.setEdge(source, target, {});
  layout(graph);
  const cards = new Map(nodes.map(({ id }) => [id, { left: graph.node(id).x - CARD_WIDTH / 2, top: graph.node(id).y - graph.node(id).height / 2 }]));
  const findAnchor = (id: string, selector: string, offset: number): Point => {
    const part = findCard(box, id).querySelector<HTMLElement>(selector)!;
    return { x: cards.get(id)!.left + offset, y: cards.get(id)!.top + part.offsetTop + part.offsetHeight / 2 };
  };
  const trace = (link: MapLink): Point[] => {
    // Dagre's inner points alternate between the gaps and the columns that a long link crosses.
    const crossings = (graph.edge(link.source, link.target).points as Point[]).slice(1, -1).filter((_, index) => index % 2);
    return [
      findAnchor(link.source, link.why ? `[data-target="${CSS.escape(link.target)}"]` : ".map-summary", CARD_WIDTH),
      ...crossings.flatMap(({ x, y }) => [-1, 1].map((side) => ({ x: x + (side * CARD_WIDTH) / 2, y }))),
      findAnchor(link.target, ".map-summary", -6),
    ];
  };
  const { width, height } = graph.graph();
  return { size: { width, height }, cards, lines: new Map(links.map((link) => [getLinkKey(link), trace(link)])) };
}

function Line({ link, points, isActive }: { link: MapLink; points: Point[]; isActive: boolean }) {
  const [start, second, end] = [points[0]!, points[1]!, points.at(-1)!];
  const curves = points.slice(1).map(({ x, y }, index) => {
    const before = points[index]!;
    return `C${(before.x + x) / 2} ${before.y} ${(before.x + x) / 2} ${y} ${x} ${y}`;
  });
  return (
    <g class={link.why ? "broken" : isActive ? "active" : ""} data-link={getLinkKey(link)}>
      <path d={`M${start.x} ${start.y}${curves.join("")}`} />
      <polygon points="-1,-4 6,0 -1,4" transform={`translate(${end.x} ${end.y})`} />
      {link.why && (
        <g transform={`translate(${(start.x + second.x) / 2} ${(start.y + second.y) / 2})`}>
          <circle r="9" />
          <path class="cross" d="M-3-3l6 6M3-3l-6 6" />
        </g>
      )}
    </g>
  );
}

/** Left and right follow a link, and up and down stay in the column. The nearest such card wins. */
function findNeighbour(id: string, key: string, links: MapLink[], { cards }: Placement): string | undefined {
  const { left, top } = cards.get(id)!;
  const listColumn = (side: number) => [...cards].filter(([, card]) => card.left === left && Math.sign(card.top - top) === side).map(([other]) => other);
  const candidates = {
    ArrowLeft: links.filter(({ target }) => target === id).map(({ source }) => source),
    ArrowRight: links.filter(({ source }) => source === id).map(({ target }) => target),
    ArrowUp: listColumn(-1),
    ArrowDown: listColumn(1),
  }[key];
  return candidates?.sort((a, b) => Math.abs(cards.get(a)!.top - top) - Math.abs(cards.get(b)!.top - top))[0];
}

export function Diagram({ graph, selected, onSelect }: { graph: Graph; selected: string; onSelect: (id: string) => void }) {
  const box = useRef<HTMLDivElement>(null);
  const [placement, setPlacement] = useState<Placement>();
  const [pointed, setPointed] = useState("");
  useLayoutEffect(() => setPlacement(place(graph, box.current!)), [JSON.stringify(graph)]);

  const moveFocus = (id: string, event: KeyboardEvent) => {
    const neighbour = placement && !event.altKey && !event.metaKey && findNeighbour(id, event.key, graph.links, placement);
    if (!neighbour) return;
    event.preventDefault();
    findCard(box.current!, neighbour).focus();
  };
  const renderCard = (node: MapNode) => {
    const outgoing = graph.links.filter(({ source }) => source === node.id);
    return (
      <button
        type="button"
        key={node.id}
        class={`map-card ${node.missing ? "missing" : (node.why?.state ?? "")}`}
        style={{ width: `${CARD_WIDTH}px`, ...toPixels(placement?.cards.get(node.id)) }}
        data-node={node.id}
        title={node.id + (outgoing.length ? ` leads to ${outgoing.map(({ target }) => target).join(", ")}` : "")}
        aria-pressed={node.id === selected}
        onClick={() => onSelect(node.id)}
        onKeyDown={(event) => moveFocus(node.id, event)}
        onFocus={() => setPointed(node.id)}
        onBlur={() => setPointed("")}
        onMouseEnter={() => setPointed(node.id)}
        onMouseLeave={() => setPointed("")}
      >
        <span class="map-summary">
          <Summary node={node} />
          {isFailing(node) && <span class="map-alert" role="img" aria-label="Problem" />}
        </span>
        {hasOwnProblem(node, graph) && <span class="map-answer">{node.why!.sentence}</span>}
        {outgoing.filter(({ why }) => why).map(({ target, why }) => (
          <span key={target} class="map-answer" data-target={target}>
            {why!.sentence}
          </span>
        ))}
      </button>
    );
  };
  return (
    <div class="map-diagram" ref={box} style={toPixels(placement?.size)}>
      <svg aria-hidden="true">
        {graph.links.toSorted((a, b) => Number(Boolean(a.why)) - Number(Boolean(b.why))).map((link) => {
          const points = placement?.lines.get(getLinkKey(link));
          return points && <Line key={getLinkKey(link)} link={link} points={points} isActive={[link.source, link.target].includes(pointed || selected)} />;
        })}
      </svg>
      {graph.nodes.map(renderCard)}
    </div>
  );
}

function toPixels(lengths: Record<string, number> = {}): Record<string, string> {
  return Object.fromEntries(Object.entries(lengths).map(([name, length]) => [name, `${Math.round(length)}px`]));
}
