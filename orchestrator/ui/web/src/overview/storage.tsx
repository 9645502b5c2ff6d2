/** The overviews of ConfigMaps, Secrets and volumes. */

import { useState } from "preact/hooks";
import { useCan } from "../api/access";
import { CLAIMS, INGRESSES, SERVICEACCOUNTS, VOLUMES } from "../api/kinds";
import type { Fields, Obj } from "../api/types";
import { formatRequirements } from "../model/selectors";
import { bytes, formatQuantity } from "../model/text";
import type { Subject } from "../parts/pods";
import { SecretEditor } from "../parts/secret";
import { renderChips, renderLink, renderPairs, renderReference } from "../parts/values";
import { type Overviews, POD_USERS, Panel, defineFields, defineRelations } from "./sections";

interface Entry {
  key: string;
  size: number;
  /** The text is null if the value is binary. */
  text: string | null;
}

function decodeEntry([key, base64]: [string, string | null]): Entry {
  const content = Uint8Array.from(atob(base64 ?? ""), (character) => character.charCodeAt(0));
  try {
    return { key, size: content.length, text: content.includes(0) ? null : new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(content) };
  } catch {
    return { key, size: content.length, text: null };
  }
}

function listEntries(item: Obj, isSecret: boolean): Entry[] {
  const texts = Object.entries<string>((!isSecret && item["data"]) || {});
  const encoded = Object.entries<string>(item[isSecret ? "data" : "binaryData"] ?? {});
  return [...texts.map(([key, text]) => ({ key, text, size: new Blob([text]).size })), ...encoded.map(decodeEntry)];
}

/** The value of a Secret enters the document only after the user asks for it. */
function DataEntry({ entry: { key, size, text }, isSecret, editable }: { entry: Entry; isSecret: boolean; editable?: Obj }) {
  const [isRevealed, setRevealed] = useState(false);
  const action = isRevealed ? "Hide" : "Show";
  return (
    <li>
      <div class="row">
        <code>{key}</code>
        <span class="quiet">{text === null ? `${bytes(size)} of binary data` : bytes(size)}</span>
        {isSecret && text && (
          <button type="button" class="plain" aria-label={`${action} ${key}`} onClick={() => setRevealed(!isRevealed)}>
            {action}
          </button>
        )}
        {editable && text !== null && <SecretEditor secret={editable} name={key} value={text} />}
      </div>
      {text && (isRevealed || !isSecret) && <pre tabIndex={0}>{text}</pre>}
    </li>
  );
}

function Data({ kind, item }: Subject) {
  const isSecret = kind.kind === "Secret";
  const entries = listEntries(item, isSecret);
  const isEditable = useCan("patch", kind, item.metadata.namespace, item.metadata.name) && isSecret && !item["immutable"];
  return (
    <Panel title="Data" isWide>
      {!entries.length && <p class="quiet">This {kind.kind} has no keys.</p>}
      <ul class="data">
        {entries.map((entry) => (
          <DataEntry key={`${item.metadata.uid}/${entry.key}`} entry={entry} isSecret={isSecret} editable={isEditable ? item : undefined} />
        ))}
      </ul>
    </Panel>
  );
}

const UNUSED = "No pod or workload uses this object.";
const hasName = (references: Fields[] | undefined, { metadata }: Obj, field = "name") => references?.some((reference) => reference[field] === metadata.name);
const hasClass = ({ spec }: Obj, storageClass: Obj) => spec.storageClassName === storageClass.metadata.name;

export const STORAGE_OVERVIEWS: Overviews = {
  ConfigMap: [Data, defineFields("ConfigMap", (item) => ({ Immutable: item["immutable"] && "Yes" })), defineRelations("Used by", POD_USERS, UNUSED)],
  Secret: [
    defineFields("Secret", (item) => ({ Type: item["type"], Keys: Object.keys(item["data"] ?? {}).length, Immutable: item["immutable"] ? "Yes" : "No" })),
    defineRelations(
      "Used by",
      [
        ...POD_USERS,
        { label: "Ingresses", kind: INGRESSES, matches: ({ spec }, secret) => hasName(spec.tls, secret, "secretName") },
        { label: "Service accounts", kind: SERVICEACCOUNTS, matches: (account, secret) => hasName(account["imagePullSecrets"], secret) || hasName(account["secrets"], secret) },
      ],
      "No pod, workload, Ingress or service account uses this Secret.",
    ),
    Data,
  ],
  PersistentVolumeClaim: [
    defineFields("Claim", ({ metadata, spec, status }) => ({
      Requested: formatQuantity("storage", spec.resources?.requests?.storage),
      Capacity: formatQuantity("storage", status?.capacity?.storage),
      Volume: renderLink("PersistentVolume", spec.volumeName),
      "Storage class": renderLink("StorageClass", spec.storageClassName),
      "Access modes": spec.accessModes?.join(", "),
      "Volume mode": spec.volumeMode,
      "Data source": renderReference(spec.dataSourceRef ?? spec.dataSource, metadata.namespace),
    })),
    defineRelations("Used by", POD_USERS, UNUSED),
  ],
  PersistentVolume: [
    defineFields("Volume", ({ spec, status }) => ({
      Phase: status?.phase,
      Capacity: formatQuantity("storage", spec.capacity?.storage),
      Claim: renderLink("PersistentVolumeClaim", spec.claimRef?.name, spec.claimRef?.namespace),
      "Storage class": renderLink("StorageClass", spec.storageClassName),
      "Access modes": spec.accessModes?.join(", "),
      "Reclaim policy": spec.persistentVolumeReclaimPolicy,
    })),
    defineFields("Source", ({ spec }) => ({
      Path: (spec.hostPath ?? spec.local ?? spec.nfs)?.path,
      "NFS server": spec.nfs?.server,
      "CSI driver": spec.csi?.driver,
      Handle: spec.csi?.volumeHandle,
      "Mount options": renderChips(spec.mountOptions),
      Nodes: renderChips(spec.nodeAffinity?.required?.nodeSelectorTerms?.map((term: Fields) => formatRequirements(term).join(", ")).filter(Boolean)),
    })),
  ],
  StorageClass: [
    defineFields("StorageClass", (item) => ({
      Provisioner: item["provisioner"],
      Default: item.metadata.annotations?.["storageclass.kubernetes.io/is-default-class"] === "true" ? "Yes" : "No",
      "Reclaim policy": item["reclaimPolicy"],
      "Binding mode": item["volumeBindingMode"],
      Expandable: item["allowVolumeExpansion"] ? "Yes" : "No",
      Parameters: renderPairs(item["parameters"]),
    })),
    defineRelations(
      "Used by",
      [
        { label: "Claims", kind: CLAIMS, matches: hasClass },
        { label: "Volumes", kind: VOLUMES, matches: hasClass },
      ],
      "No claim or volume has this class.",
    ),
  ],
};
