/** The live Services and EndpointSlices from which the health of Services and Ingresses follows. */

import { useMemo } from "preact/hooks";
import { type Backends, indexBackends } from "../model/network";
import { type Feed, useFeed } from "./feed";
import { ENDPOINTSLICES, SERVICES, pathOf } from "./kinds";

interface LiveBackends {
  /** Null unless both lists are complete, because a missing entry would look like a failure. */
  backends: Backends | null;
  services: Feed | null;
  slices: Feed | null;
}

export function useBackends(namespace: string, isNeeded = true): LiveBackends {
  const services = useFeed(isNeeded ? pathOf(SERVICES, namespace) : "");
  const slices = useFeed(isNeeded ? pathOf(ENDPOINTSLICES, namespace) : "");
  const backends = useMemo(
    () => (services?.complete && slices?.complete ? indexBackends(services.items, slices.items) : null),
    [services?.items, slices?.items],
  );
  return { backends, services, slices };
}
