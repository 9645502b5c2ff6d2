/** The live map of a namespace. Loaded only when it is opened. */

import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { PODS } from "../api/kinds";
import { usePolled } from "../api/poll";
import { plural, splitWords } from "../model/text";
import { Link, Loading } from "../parts/common";
import { Remedies } from "../parts/remedies";
import { Search } from "../parts/search";
import { addressOfPath, go, objectAddress, usePlace, withQuery } from "../router";
import { Icon, PodDots } from "./card";
import { Diagram, findCard } from "./diagram";
import { type Application, type Graph, type MapNode, getRole, hasOwnProblem, searchApplications, splitApplications } from "./graph";
import "./map.css";

const REFRESH_MS = 1500;
/** With more applications, only this many with a problem start expanded, and the others start as tiles. */
const MAX_EXPANDED = 12;

/** A card of the map. A shared object has one in each of its groups. */
interface Spot {
  group: string;
  node: string;
}

const select = (id: string) => go(withQuery({ selected: id }), true);

export default function NamespaceMap({ namespace }: { namespace: string }) {
  const { query } = usePlace();
  const { value: graph, error } = usePolled<Graph & { unchecked: string[] }>(`/podium/v1/map?namespace=${encodeURIComponent(namespace)}`, { intervalMs: REFRESH_MS, isCostly: true });
  const applications = useMemo(() => (graph ? splitApplications(graph) : []), [graph]);
  const words = splitWords(query.get("q"));
  const shown = searchApplications(applications, words);
  const isCrowded = shown.length > MAX_EXPANDED;
  const selected = graph?.nodes.find(({ id }) => id === query.get("selected"));
  const [visited, setVisited] = useState<Spot>();
  const visit = (spot: Spot) => {
    go(withQuery({ q: "", selected: spot.node }), true);
    setVisited({ ...spot });
  };
  const brokenLinks = applications.flatMap(({ main, links }) => links.filter(({ why }) => why).map(({ source }) => ({ group: main.id, node: source })));
  const failingObjects = applications.flatMap(({ main, nodes }) => nodes.filter((node) => hasOwnProblem(node, graph!)).map(({ id }) => ({ group: main.id, node: id })));
  return (
    <main class="map" onKeyDown={(event) => event.key === "Escape" && select("")}>
      <header class="row">
        <h1>Map of {namespace}</h1>
        <span role="status">
          <ProblemBadge noun="broken link" spots={brokenLinks} onVisit={visit} /> <ProblemBadge noun="failing object" spots={failingObjects} onVisit={visit} />
        </span>
        <Search label="Search the map" />
      </header>
      {!graph && <Loading error={error} />}
      {graph?.unchecked.map((gap) => (
        <p key={gap} class="refusal">
          The map may lack {gap}.
        </p>
      ))}
      {graph && !shown.length && <p class="quiet">{words.length ? "Nothing matches the search." : "There is nothing to show. Choose another namespace above."}</p>}
      <div class={`map-applications ${isCrowded ? "crowded" : ""}`}>
        {shown.map((application, index) => (
          <Group
            key={application.main.id}
            application={application}
            startsExpanded={!isCrowded || (application.hasProblem && index < MAX_EXPANDED)}
            selected={selected?.id ?? ""}
            visited={visited?.group === application.main.id ? visited : undefined}
          />
        ))}
      </div>
      {selected && <Selection key={selected.id} node={selected} graph={graph!} namespace={namespace} />}
    </main>
  );
}

/** Counts problems. Each click leads to the next one. */
function ProblemBadge({ noun, spots, onVisit }: { noun: string; spots: Spot[]; onVisit: (spot: Spot) => void }) {
  const clicks = useRef(0);
  return spots.length ? (
    <button type="button" class="badge bad" title={`Go to the next ${noun}`} onClick={() => onVisit(spots[clicks.current++ % spots.length]!)}>
      {plural(spots.length, noun)}
    </button>
  ) : null;
}

function Group({ application, startsExpanded, selected, visited }: { application: Application; startsExpanded: boolean; selected: string; visited?: Spot }) {
  const { main, nodes, hasProblem } = application;
  const [choice, setChoice] = useState<boolean>();
  const isExpanded = choice ?? startsExpanded;
  const canvas = useRef<HTMLDivElement>(null);
  useEffect(() => {
    if (!visited) return;
    setChoice(true);
    // The cards have their places by the next frame.
    requestAnimationFrame(() => canvas.current && findCard(canvas.current, visited.node)?.scrollIntoView({ block: "center", inline: "center" }));
  }, [visited]);
  return (
    <div class={`map-group ${isExpanded ? "expanded" : hasProblem ? "failing" : ""}`} role="group" aria-label={main.id}>
      <button type="button" class="map-heading" title={main.id} aria-expanded={isExpanded} onClick={() => setChoice(!isExpanded)}>
        <strong>{main.name}</strong>
        {!isExpanded && (
          <span class="map-contents">
            {[...Map.groupBy(nodes, getRole)].map(([role, [node]]) => (
              <Icon key={role} node={node!} />
            ))}
            <PodDots pods={nodes.flatMap(({ pods }) => pods ?? [])} />
          </span>
        )}
      </button>
      {isExpanded && (
        <div class="map-canvas" ref={canvas}>
          <Diagram graph={application} selected={selected} onSelect={select} />
        </div>
      )}
    </div>
  );
}

/** The answers, remedies and pods of the selected object. The panel takes the focus, and returns it when it closes. */
function Selection({ node, graph, namespace }: { node: MapNode; graph: Graph; namespace: string }) {
  const panel = useRef<HTMLElement>(null);
  useLayoutEffect(() => {
    const [opener, element] = [document.activeElement as HTMLElement | null, panel.current!];
    element.focus({ preventScroll: true });
    return () => void (element.contains(document.activeElement) && opener?.focus());
  }, []);
  const answers = [node, ...graph.links.filter(({ source, target }) => node.id === source || node.id === target)].flatMap(({ why }) => why ?? []);
  return (
    <aside class="map-selection" aria-label="Selected object" tabIndex={-1} ref={panel}>
      <div class="row">
        <Icon node={node} />
        <h2>{node.missing ? node.id : <Link to={addressOfPath(node.path!)}>{node.id}</Link>}</h2>
        <span class="quiet">{node.detail}</span>
        <button type="button" onClick={() => select("")}>
          Close
        </button>
      </div>
      {[...Map.groupBy(answers, ({ next }) => next)].map(([advice, alike]) => (
        <div key={advice} class="why">
          {[...new Set(alike.map(({ sentence }) => sentence))].map((sentence) => (
            <p key={sentence}>{sentence}</p>
          ))}
          {advice && <Remedies advice={advice} />}
        </div>
      ))}
      <ul class="values inline">
        {node.pods?.map(({ name, state }) => (
          <li key={name}>
            <Link to={objectAddress(PODS, namespace, name)}>{name}</Link> <span class="quiet">{state}</span>
          </li>
        ))}
      </ul>
    </aside>
  );
}
