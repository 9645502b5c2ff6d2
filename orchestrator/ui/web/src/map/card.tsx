/** The parts that depict one object. */

import { type MapNode, getRole } from "./graph";

const MAX_DOTS = 8;
const SHORT_KINDS: Record<string, string> = { PersistentVolumeClaim: "Claim", HorizontalPodAutoscaler: "Autoscaler" };

const ICONS = {
  route: "M12 3a9 9 0 1 0 0 18a9 9 0 0 0 0-18M3 12h18M12 3c-5 5-5 13 0 18c5-5 5-13 0-18",
  service: "M3 9.5h5v5H3zM16 3.5h5v5h-5zM16 15.5h5v5h-5zM8 12h4M16 6h-4v12h4",
  autoscaler: "M14 4h6v6M20 4l-7 7M10 20H4v-6M4 20l7-7",
  workload: "M12 3l8 4.5v9L12 21l-8-4.5v-9zM4 7.5l8 4.5l8-4.5M12 12v9",
  config: "M6 3h8l5 5v13H6zM14 3v5h5M9 13h7M9 17h5",
  secret: "M5 11h14v10H5zM8 11V7a4 4 0 0 1 8 0v4M12 15v2",
  claim: "M5 6c0-4 14-4 14 0s-14 4-14 0v12c0 4 14 4 14 0V6M5 12c0 4 14 4 14 0",
};

export function Icon({ node }: { node: MapNode }) {
  return (
    <svg class={`map-icon ${getRole(node)}`} viewBox="0 0 24 24" aria-hidden="true">
      <path d={ICONS[getRole(node)]} />
    </svg>
  );
}

export function PodDots({ pods = [] }: Pick<MapNode, "pods">) {
  return (
    <span class="map-dots" aria-hidden="true">
      {pods.slice(0, MAX_DOTS).map(({ name, state }) => (
        <i key={name} class={state} title={`${name}: ${state}`} />
      ))}
      {pods.length > MAX_DOTS && "…"}
    </span>
  );
}

export function Summary({ node }: { node: MapNode }) {
  const isGroup = node.kind === "Pod" && node.pods!.length > 1;
  const kind = isGroup ? "Pod and its siblings" : (SHORT_KINDS[node.kind] ?? node.kind);
  const detail = node.missing ? (node.path ? "missing" : "none match") : node.pods?.length ? "" : node.detail;
  return (
    <>
      <Icon node={node} />
      <span class="map-text">
        <small>{detail ? `${kind} · ${detail}` : kind}</small> <strong>{node.name}</strong>{" "}
        {Boolean(node.pods?.length) && (
          <small>
            {node.detail} <PodDots pods={node.pods} />
          </small>
        )}
      </span>
    </>
  );
}
