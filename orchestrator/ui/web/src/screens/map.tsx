/** The map of the chosen namespace, or of the default namespace. */

import { Loading, useLoaded } from "../parts/common";
import { usePlace } from "../router";

export function MapScreen() {
  const namespace = usePlace().query.get("ns") || "default";
  const NamespaceMap = useLoaded(() => import("../map"));
  return NamespaceMap ? <NamespaceMap key={namespace} namespace={namespace} /> : <Loading />;
}
