/** The containers and volumes of a pod or a pod template. */

import type { ComponentChildren } from "preact";
import type { Fields, Obj } from "../api/types";
import { getTemplate, listContainers, listVolumeReferences } from "../model/pods";
import type { Subject } from "../parts/pods";
import { LongText, ObjectLink, formatResources, renderList, renderTime } from "../parts/values";
import { Details, Panel, defineTable } from "./sections";

function describeState(state: Fields | undefined): ComponentChildren {
  const { running, waiting, terminated } = state ?? {};
  if (running) return <>Running since {renderTime(running.startedAt)}</>;
  if (terminated) return <>{terminated.reason ?? "Terminated"} with exit code {terminated.exitCode}, {renderTime(terminated.finishedAt)}</>;
  return waiting && [waiting.reason ?? "Waiting", waiting.message].filter(Boolean).join(": ");
}

function describeProbe(probe: Fields | undefined): string | undefined {
  if (!probe) return undefined;
  const { httpGet, tcpSocket, grpc, exec, periodSeconds = 10 } = probe;
  const check = httpGet ? `GET ${httpGet.path ?? "/"} on port ${httpGet.port}` : exec ? exec.command?.join(" ") : `${grpc ? "gRPC" : "TCP"} port ${(grpc ?? tcpSocket)?.port}`;
  return `${check}, every ${periodSeconds} s`;
}

function renderVariable({ name, value = "", valueFrom }: Fields, namespace?: string): ComponentChildren {
  const key = valueFrom?.secretKeyRef ?? valueFrom?.configMapKeyRef;
  if (!valueFrom) return <code><LongText text={`${name}=${value}`} /></code>;
  return (
    <>
      <code>{name}</code> from{" "}
      {key ? (
        <>
          <ObjectLink kind={valueFrom.secretKeyRef ? "Secret" : "ConfigMap"} name={key.name} namespace={namespace} showKind />, key <code>{key.key}</code>
        </>
      ) : (
        <code>{valueFrom.fieldRef?.fieldPath ?? valueFrom.resourceFieldRef?.resource ?? valueFrom.fileKeyRef?.path}</code>
      )}
    </>
  );
}

function renderEnvironment(container: Fields, namespace?: string): ComponentChildren {
  const sources = (container.envFrom ?? []).map(({ secretRef, configMapRef }: Fields) => (
    <>
      All keys of <ObjectLink kind={secretRef ? "Secret" : "ConfigMap"} name={(secretRef ?? configMapRef)?.name} namespace={namespace} showKind />
    </>
  ));
  return renderList([...sources, ...(container.env ?? []).map((variable: Fields) => renderVariable(variable, namespace))], "lines");
}

function Container({ container, item }: { container: Fields; item: Obj }) {
  const { initContainerStatuses = [], containerStatuses = [], ephemeralContainerStatuses = [] } = item.status ?? {};
  const status = [...initContainerStatuses, ...containerStatuses, ...ephemeralContainerStatuses].find(({ name }) => name === container.name);
  const command = [...(container.command ?? []), ...(container.args ?? [])].join(" ");
  const isInit = getTemplate(item).spec.initContainers?.includes(container);
  const role = !isInit ? "Container" : container.restartPolicy === "Always" ? "Sidecar" : "Init container";
  const rows = Object.entries({
    Image: <code>{container.image}</code>,
    State: describeState(status?.state),
    Restarts: status?.restartCount,
    "Previous run": describeState(status?.lastState),
    Command: command && <code><LongText text={command} /></code>,
    Ports: container.ports?.map((port: Fields) => `${port.containerPort}/${port.protocol ?? "TCP"}${port.name ? ` (${port.name})` : ""}`).join(", "),
    Requests: formatResources(container.resources?.requests),
    Limits: formatResources(container.resources?.limits),
    "Startup probe": describeProbe(container.startupProbe),
    "Readiness probe": describeProbe(container.readinessProbe),
    "Liveness probe": describeProbe(container.livenessProbe),
    Environment: renderEnvironment(container, item.metadata.namespace),
  });
  return (
    <Panel title={`${role} ${container.name}`}>
      <Details rows={rows} />
    </Panel>
  );
}

export function Containers({ item }: Subject) {
  return (
    <div class="panels">
      {listContainers(getTemplate(item).spec).map((container) => (
        <Container key={container.name} container={container} item={item} />
      ))}
    </div>
  );
}

export const Volumes = defineTable("Volumes", (item) => {
  const { spec } = getTemplate(item);
  const mounts = listContainers(spec).flatMap((container): Fields[] => container.volumeMounts ?? []);
  return spec?.volumes?.map((volume: Fields) => {
    const links = listVolumeReferences(volume).map((reference) => <ObjectLink {...reference} namespace={item.metadata.namespace} showKind />);
    const paths = new Set(mounts.filter((mount) => mount.name === volume.name).map((mount) => mount.mountPath));
    return {
      Name: volume.name,
      Type: Object.keys(volume).find((field) => field !== "name"),
      Source: renderList(links) || (volume.hostPath?.path ?? volume.csi?.driver ?? volume.image?.reference),
      "Mounted at": renderList([...paths].map((path) => <code>{path}</code>), "lines"),
    };
  });
});
