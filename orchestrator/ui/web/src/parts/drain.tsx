/** Cordoning and draining a node. */

import { useState } from "preact/hooks";
import { useCan } from "../api/access";
import { NODES, PODS } from "../api/kinds";
import { useLoad } from "../api/poll";
import type { Obj } from "../api/types";
import { cordon } from "../model/actions";
import { dismissDrain, listEvictable, listRunningDrains, namePod, startDrain, uncordon, useDrains } from "../model/drain";
import { describeEvictionLoss } from "../model/pods";
import { plural } from "../model/text";
import { objectAddress } from "../router";
import { Action, Button } from "./button";
import { Dialog, Link, Loading } from "./common";

export function NodeActions({ item }: { item: Obj }) {
  const node = item.metadata.name;
  const [mayCordon, mayEvict] = [useCan("patch", NODES, "", node), useCan("create", PODS, "", "", "eviction")];
  const isDraining = listRunningDrains(useDrains()).some((drain) => drain.node === node);
  const [isAsking, setAsking] = useState(false);
  if (!mayCordon) return null;
  return (
    <>
      {item.spec?.unschedulable ? <Action run={() => uncordon(node)}>Uncordon</Action> : <Action run={() => cordon(node, true)}>Cordon</Action>}
      {mayEvict && !isDraining && <Button onClick={() => setAsking(true)}>Drain</Button>}
      {isAsking && <DrainQuestion node={node} onClose={() => setAsking(false)} />}
    </>
  );
}

function DrainQuestion({ node, onClose }: { node: string; onClose: () => void }) {
  const { value: pods, error } = useLoad(node, () => listEvictable(node));
  const endangered = (pods ?? []).filter(describeEvictionLoss);
  const start = () => {
    onClose();
    void startDrain(node, endangered);
  };
  return (
    <Dialog title={`Drain ${node}?`} onClose={onClose}>
      {pods ? <p>This cordons the node and evicts {plural(pods.length, "pod")}. The pods of DaemonSets stay.</p> : <Loading error={error} />}
      {endangered.length > 0 && (
        <ul aria-label="Lost for good">
          {endangered.map((pod) => (
            <li key={pod.metadata.uid}>
              <strong>{namePod(pod)}</strong>: {describeEvictionLoss(pod)}
            </li>
          ))}
        </ul>
      )}
      <div class="row end">
        <Button onClick={onClose}>Cancel</Button>
        <Button kind={endangered.length ? "danger" : "primary"} disabled={!pods} onClick={start}>
          {endangered.length ? "Drain and lose these" : "Drain"}
        </Button>
      </div>
    </Dialog>
  );
}

/** The drains of this tab, shown above every screen. */
export function Drains() {
  return (
    <>
      {useDrains().map(({ node, progress, work }) => (
        <p key={node} class="lost row">
          <Link to={objectAddress(NODES, "", node)}>Drain of {node}</Link>
          <span role="status">{progress}</span>
          <Button onClick={() => (work ? work.abort("The drain was stopped; the node stays cordoned.") : dismissDrain(node))}>{work ? "Stop" : "Dismiss"}</Button>
        </p>
      ))}
    </>
  );
}
