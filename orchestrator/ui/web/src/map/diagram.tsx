/** Draws one application from left to right. The browser measures the cards, and dagre places them. */

import { type Point, graphlib, layout } from "@dagrejs/dagre";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { Summary } from "./card";
import { type Graph, type MapLink, type MapNode, hasOwnProblem, isFailing } from "./graph";

const [MIN_CARD_WIDTH, MAX_CARD_WIDTH] = [216, 440];
/** The space between two columns, which grows with the number of links if the page has room. */
const [MIN_GAP, MAX_GAP, GAP_PER_LINK] = [60, 180, 8];
/** The padding and the border around a diagram. */
const FRAME_WIDTH = 36;

interface Placement {
  size: { width: number; height: number };
  cards: Map<string, { left: number; top: number }>;
  /** The points of each link. The link is horizontal at each point. */
  lines: Map<string, Point[]>;
}

const getLinkKey = ({ source, target }: MapLink) => `${source} ${target}`;
const clamp = (value: number, lowest: number, highest: number) => Math.min(Math.max(value, lowest), highest);
export const findCard = (box: HTMLElement, id: string) => box.querySelector<HTMLElement>(`[data-node="${CSS.escape(id)}"]`)!;

function arrange({ nodes, links }: Graph, box: HTMLElement, gap: number) {
  const graph = new graphlib.Graph().setGraph({ rankdir: "LR", nodesep: 20, ranksep: gap });
  for (const { id } of nodes) graph.setNode(id, { width: findCard(box, id).offsetWidth, height: findCard(box, id).offsetHeight });
  for (const { source, target } of links) graph.setEdge(source, target, {});
  layout(graph);
  return graph;
}

/** Widens each column to its longest name, as far as the page has room. Returns the gap between the columns. */
function fitColumns(application: Graph, box: HTMLElement): number {
  const cards = application.nodes.map(({ id }) => findCard(box, id));
  for (const card of cards) card.style.width = "max-content";
  const draft = arrange(application, box, MIN_GAP);
  const columns = [...Map.groupBy(cards, (card) => draft.node(card.dataset.node!).x).values()];
  const wishes = columns.map((column) => clamp(Math.max(...column.map((card) => card.offsetWidth + 1)), MIN_CARD_WIDTH, MAX_CARD_WIDTH) - MIN_CARD_WIDTH);
  const wished = wishes.reduce((sum, wish) => sum + wish);
  const free = box.closest(".map-applications")!.clientWidth - FRAME_WIDTH - columns.length * (MIN_CARD_WIDTH + MIN_GAP) + MIN_GAP;
  const share = clamp(free / (wished || 1), 0, 1);
  columns.forEach((column, index) => column.forEach((card) => (card.style.width = `${MIN_CARD_WIDTH + Math.floor(share * wishes[index]!)}px`)));
  return Math.floor(clamp(Math.min(GAP_PER_LINK * application.links.length, MIN_GAP + (free - wished) / (columns.length - 1 || 1)), MIN_GAP, MAX_GAP));
}

function place(application: Graph, box: HTMLElement): Placement {
  const { nodes, links } = application;
  const graph = arrange(application, box, fitColumns(application, box));
  const boxes = nodes.map(({ id }) => graph.node(id));
  const cards = new Map(nodes.map(({ id }, index) => [id, { left: boxes[index].x - boxes[index].width / 2, top: boxes[index].y - boxes[index].height / 2 }]));
  const getColumnWidth = (x: number): number => boxes.find((card) => Math.abs(card.x - x) < 1)?.width ?? 0;
  const findAnchor = (id: string, selector: string, offset: number): Point => {
    const part = findCard(box, id).querySelector<HTMLElement>(selector)!;
    return { x: cards.get(id)!.left + offset, y: cards.get(id)!.top + part.offsetTop + part.offsetHeight / 2 };
  };
  const trace = (link: MapLink): Point[] => {
    // Dagre's inner points alternate between the gaps and the columns that a long link crosses.
    const crossings = (graph.edge(link.source, link.target).points as Point[]).slice(1, -1).filter((_, index) => index % 2);
    return [
      findAnchor(link.source, link.why ? `[data-target="${CSS.escape(link.target)}"]` : ".map-summary", graph.node(link.source).width),
      ...crossings.flatMap(({ x, y }) => [-1, 1].map((side) => ({ x: x + (side * getColumnWidth(x)) / 2, y }))),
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
    <g class={`${link.why ? "broken" : ""} ${isActive ? "active" : ""}`} data-link={getLinkKey(link)}>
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
  const [focused, setFocused] = useState("");
  useLayoutEffect(() => {
    const update = () => setPlacement(place(graph, box.current!));
    update();
    addEventListener("resize", update);
    return () => removeEventListener("resize", update);
  }, [JSON.stringify(graph)]);
  const highlighted = pointed || focused || selected;
  const activeLinks = graph.links.filter(({ source, target }) => source === highlighted || target === highlighted);
  const linked = new Set(activeLinks.flatMap(({ source, target }) => [source, target]));
  const getLayer = (link: MapLink) => 2 * Number(activeLinks.includes(link)) + Number(Boolean(link.why));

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
        class={`map-card ${node.missing ? "missing" : (node.why?.state ?? "")} ${linked.has(node.id) ? "linked" : ""}`}
        style={toPixels(placement?.cards.get(node.id))}
        data-node={node.id}
        title={node.id + (outgoing.length ? ` leads to ${outgoing.map(({ target }) => target).join(", ")}` : "")}
        aria-pressed={node.id === selected}
        onClick={() => onSelect(node.id)}
        onKeyDown={(event) => moveFocus(node.id, event)}
        onFocus={() => (setPointed(""), setFocused(node.id))}
        onBlur={() => setFocused("")}
        onMouseEnter={() => setPointed(node.id)}
        onMouseLeave={() => setPointed("")}
      >
        <span class="map-summary">
          <Summary node={node} />
          {isFailing(node) && <span class="map-alert" role="img" aria-label="Problem" />}
          {node.why?.state === "note" && <span class="map-alert note" role="img" aria-label="Note" title={node.why.sentence} />}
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
      <svg aria-hidden="true" class={activeLinks.length ? "highlighting" : ""}>
        {graph.links.toSorted((a, b) => getLayer(a) - getLayer(b)).map((link) => {
          const points = placement?.lines.get(getLinkKey(link));
          return points && <Line key={getLinkKey(link)} link={link} points={points} isActive={activeLinks.includes(link)} />;
        })}
      </svg>
      {graph.nodes.map(renderCard)}
    </div>
  );
}

function toPixels(lengths: Record<string, number> = {}): Record<string, string> {
  return Object.fromEntries(Object.entries(lengths).map(([name, length]) => [name, `${Math.round(length)}px`]));
}
