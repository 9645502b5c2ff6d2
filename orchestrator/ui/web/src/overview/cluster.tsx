/** The overviews of nodes, namespaces and their limits, Events and custom resource definitions. */

import { CLAIMS, CONFIGMAPS, INGRESSES, LIMITRANGES, PODS, QUOTAS, SERVICES, kindOf } from "../api/kinds";
import type { Fields, Obj } from "../api/types";
import { formatQuantity, formatTaint, quantity } from "../model/text";
import { Bar, Link } from "../parts/common";
import { countOccurrences, getLastSeen } from "../parts/events";
import { formatResources, renderChips, renderReference, renderTime } from "../parts/values";
import { listAddress } from "../router";
import { type Overviews, Pods, WORKLOAD_KINDS, defineFields, defineRelations, defineTable } from "./sections";
import { Usage } from "./usage";

function defineContents(title: string, kinds: typeof WORKLOAD_KINDS, empty: string) {
  const relations = kinds.map((entry) => ({ ...entry, matches: () => true, getNamespace: (namespace: Obj) => namespace.metadata.name }));
  return defineRelations(title, relations, empty);
}

function listQuotaRows({ spec, status }: Obj) {
  return Object.entries<string>(spec?.hard ?? {}).map(([resource, hard]) => {
    const used = status?.used?.[resource];
    const share = quantity(used) / (quantity(hard) || 1);
    return { Resource: resource, Used: formatQuantity(resource, used), Limit: formatQuantity(resource, hard), Share: <Bar share={share} label={`${Math.round(100 * share)} %`} /> };
  });
}

export const CLUSTER_OVERVIEWS: Overviews = {
  Node: [
    Usage,
    defineFields("Node", ({ spec, status }) => ({
      ...Object.fromEntries([...Map.groupBy<string, Fields>(status?.addresses ?? [], ({ type }) => type)].map(([type, entries]) => [type, renderChips(entries.map(({ address }) => address))])),
      "Pod ranges": renderChips(spec?.podCIDRs),
      Schedulable: spec?.unschedulable ? "No" : "Yes",
      Taints: renderChips(spec?.taints?.map(formatTaint)),
    })),
    defineFields("System", ({ status }) => ({
      "Operating system": status?.nodeInfo?.osImage,
      Kernel: status?.nodeInfo?.kernelVersion,
      Architecture: status?.nodeInfo?.architecture,
      Runtime: status?.nodeInfo?.containerRuntimeVersion,
      Kubelet: status?.nodeInfo?.kubeletVersion,
    })),
    defineTable("Resources", ({ status }) =>
      Object.entries<string>(status?.capacity ?? {})
        .filter(([, capacity]) => quantity(capacity) > 0)
        .map(([resource, capacity]) => ({ Resource: resource, Capacity: formatQuantity(resource, capacity), Allocatable: formatQuantity(resource, status.allocatable?.[resource]) })),
    ),
    Pods,
  ],
  Namespace: [
    defineContents("Workloads", [...WORKLOAD_KINDS, { label: "Pods", kind: PODS }], "This namespace has no workloads."),
    defineContents(
      "Other objects",
      Object.entries({ Services: SERVICES, Ingresses: INGRESSES, ConfigMaps: CONFIGMAPS, Claims: CLAIMS, Quotas: QUOTAS, "Limit ranges": LIMITRANGES }).map(([label, kind]) => ({ label, kind })),
      "This namespace has no Services, ConfigMaps, claims or quotas.",
    ),
  ],
  ResourceQuota: [defineTable("Quota", listQuotaRows, "This quota limits nothing."), defineFields("Scope", ({ spec }) => ({ Scopes: renderChips(spec?.scopes) }))],
  LimitRange: [
    defineTable(
      "Limits",
      ({ spec }) =>
        spec?.limits?.map((limit: Fields) => ({
          Type: limit.type,
          Minimum: formatResources(limit.min),
          Maximum: formatResources(limit.max),
          "Default request": formatResources(limit.defaultRequest),
          "Default limit": formatResources(limit.default),
          "Maximum ratio": Object.entries(limit.maxLimitRequestRatio ?? {}).map((entry) => entry.join(" ")).join(", "),
        })),
      "This limit range limits nothing.",
    ),
  ],
  Event: [
    defineFields("Event", (event) => ({
      Object: renderReference(event["involvedObject"] ?? event["regarding"]),
      Type: event["type"],
      Reason: event["reason"],
      Message: event["message"] ?? event["note"],
      Count: countOccurrences(event),
      "Last seen": renderTime(getLastSeen(event)),
      "Reported by": event["reportingComponent"] || event["reportingController"] || event["source"]?.component,
    })),
  ],
  CustomResourceDefinition: [
    defineFields("Definition", ({ spec }) => ({
      Kind: spec.names.kind,
      Group: spec.group,
      Scope: spec.scope,
      "Short names": renderChips(spec.names.shortNames),
      Conversion: spec.conversion?.strategy,
    })),
    defineTable("Versions", ({ spec: { group, names, versions } }) =>
      versions.map((version: Fields) => ({
        Version: version.name,
        Objects: version.served ? <Link to={listAddress(kindOf(group, version.name, names.plural, names.kind))}>All {names.plural}</Link> : "Not served",
        Stored: version.storage ? "Yes" : "No",
        Subresources: Object.keys(version.subresources ?? {}).join(", "),
        "Printer columns": version.additionalPrinterColumns?.map(({ name }: Fields) => name).join(", "),
      })),
    ),
  ],
};
