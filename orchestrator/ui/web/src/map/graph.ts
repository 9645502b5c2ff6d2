/** The response of `/podium/v1/map`, and its division into applications. The server decides what is linked and what is broken. */

import { graphlib } from "@dagrejs/dagre";
import type { Why } from "../api/why";
import { containsWords } from "../model/text";

export type Answer = Pick<Why, "sentence" | "next" | "state">;

export interface MapNode {
  /** Such as `deployment/web`. */
  id: string;
  kind: string;
  name: string;
  path?: string;
  detail?: string;
  missing?: boolean;
  pods?: { name: string; state: string }[];
  why?: Answer;
}

export interface MapLink {
  source: string;
  target: string;
  /** Why the link is broken. */
  why?: Answer;
}

export interface Graph {
  nodes: MapNode[];
  links: MapLink[];
}

/** Objects that are connected to each other. */
export interface Application extends Graph {
  /** The node that gives the application its name. */
  main: MapNode;
  hasProblem: boolean;
}

/** An object with more links, such as a ConfigMap that all workloads read, is repeated in each of its applications. */
const MAX_SHARED_LINKS = 6;

const ROLE_ORDER = ["route", "service", "autoscaler", "workload", "config", "secret", "claim"] as const;
const ROLES: Record<string, (typeof ROLE_ORDER)[number]> = {
  Ingress: "route",
  HTTPRoute: "route",
  GRPCRoute: "route",
  Service: "service",
  HorizontalPodAutoscaler: "autoscaler",
  ConfigMap: "config",
  Secret: "secret",
  PersistentVolumeClaim: "claim",
};

export const getRole = ({ kind }: MapNode) => ROLES[kind] ?? "workload";
const compareRoles = (a: MapNode, b: MapNode) => ROLE_ORDER.indexOf(getRole(a)) - ROLE_ORDER.indexOf(getRole(b));
export const isFailing = (node: MapNode) => node.why?.state === "failing";

/** The applications by name, those with a problem first. */
export function splitApplications({ nodes, links }: Graph): Application[] {
  const byId = new Map(nodes.map((node) => [node.id, node]));
  const graph = new graphlib.Graph();
  for (const { id } of nodes) graph.setNode(id);
  for (const { source, target } of links) graph.setEdge(source, target);
  const shared = new Set<string>();
  for (const node of nodes) {
    const neighbours = graph.neighbors(node.id) || [];
    if (getRole(node) !== "workload" && neighbours.length > MAX_SHARED_LINKS && !neighbours.some((id) => shared.has(id))) shared.add(node.id);
  }
  // A shared object whose problem lies in none of its links is also shown alone, so that its problem appears once.
  const troubled = [...shared].filter((id) => hasOwnProblem(byId.get(id)!, { nodes, links })).map((id) => byId.get(id)!);
  for (const id of shared) graph.removeNode(id);
  const applications = graphlib.alg.components(graph).map((component): Application => {
    const ids = new Set(component);
    const own = nodes.filter(({ id }) => ids.has(id));
    const ownLinks = links.filter(({ source, target }) => ids.has(source) || ids.has(target));
    const borrowed = new Set(ownLinks.flatMap(({ source, target }) => [source, target]).filter((id) => shared.has(id)));
    const findRole = (role: string) => own.find((node) => getRole(node) === role && !node.missing);
    return {
      nodes: [...own, ...[...borrowed].map((id) => ({ ...byId.get(id)!, why: undefined, detail: "shared" }))].sort(compareRoles),
      links: ownLinks,
      main: findRole("route") ?? findRole("workload") ?? own[0]!,
      hasProblem: own.some(isFailing) || ownLinks.some(({ why }) => why),
    };
  });
  applications.push(...troubled.map((main) => ({ nodes: [main], links: [], main, hasProblem: true })));
  return applications.sort((a, b) => Number(b.hasProblem) - Number(a.hasProblem) || a.main.name.localeCompare(b.main.name, "en", { numeric: true }));
}

/** The applications that contain all words, each with only the objects that contain a word and their neighbours. */
export function searchApplications(applications: Application[], words: string[]): Application[] {
  if (!words.length) return applications;
  const narrow = (application: Application): Application => {
    const isFound = (id: string) => words.some((word) => containsWords(id, [word]));
    const links = application.links.filter(({ source, target }) => isFound(source) || isFound(target));
    const linked = new Set(links.flatMap(({ source, target }) => [source, target]));
    return { ...application, links, nodes: application.nodes.filter(({ id }) => isFound(id) || linked.has(id)) };
  };
  return applications.filter(({ nodes }) => containsWords(nodes.map(({ id }) => id).join(" "), words)).map(narrow);
}

/** Whether a node fails although its links and their targets are sound. The map prints only such answers, not their effects. */
export function hasOwnProblem(node: MapNode, { nodes, links }: Graph): boolean {
  const leadsToProblem = ({ target, why }: MapLink) => why || nodes.some((other) => other.id === target && isFailing(other));
  return isFailing(node) && !links.some((link) => link.source === node.id && leadsToProblem(link));
}
