/** The clock and the faults of a simulated cluster. Other clusters, and users who may not, show nothing of them. */

import { useRef } from "preact/hooks";
import { request } from "../api/http";
import { usePolled } from "../api/poll";
import { Action } from "./button";

const FAULTS = "/podium/v1/faults";
const LOOK_MS = 2000;
const SHOWN = 5;
const SPANS: [string, number][] = [
  ["1 minute", 60],
  ["10 minutes", 600],
  ["1 hour", 3600],
];

interface State {
  time: string;
  virtual: boolean;
  /** Nodes without power. */
  off: string[];
  /** The latest faults, a line each. */
  suffered: string[];
}

/** The state, and a function that posts an order and then reads the state again. */
function useSwitches(): [State | undefined, (path: string, body: unknown) => Promise<void>] {
  const isRefused = useRef(false);
  const { value, error, reload } = usePolled<State>(isRefused.current ? "" : FAULTS, { intervalMs: LOOK_MS });
  isRefused.current ||= error?.code === 403 || error?.code === 404;
  return [value, (path, body) => request(path, { method: "POST", body }).then(reload)];
}

export function Simulation() {
  const [state, post] = useSwitches();
  if (!state) return null;
  const inject = (fault: string, ...values: unknown[]) => post(FAULTS, { fault, arguments: values });
  return (
    <section class="card simulation" aria-labelledby="simulation">
      <h2 id="simulation">Clock and faults</h2>
      <div class="row">
        <span>
          {state.virtual ? "Virtual" : "Real"} time: <time dateTime={state.time}>{new Date(state.time).toLocaleString()}</time>
        </span>
        {state.virtual &&
          SPANS.map(([title, seconds]) => (
            <Action key={title} run={() => post("/podium/v1/advance", { seconds })}>
              + {title}
            </Action>
          ))}
      </div>
      <div class="row">
        <Action run={() => inject("kill", "control-plane/scheduler")}>Crash the scheduler</Action>
        <Action run={() => inject("delay", 2, "system:node:*")}>Delay the kubelets</Action>
        <Action run={() => inject("heal")}>Heal all but lost power</Action>
        {state.off.slice(0, SHOWN).map((name) => (
          <Action key={name} run={() => inject("revive", name)}>
            Power on {name}
          </Action>
        ))}
      </div>
      {state.suffered.slice(-SHOWN).map((line) => (
        <p key={line} class="quiet">
          {line}
        </p>
      ))}
    </section>
  );
}

export function NodeFaults({ name }: { name: string }) {
  const [state, post] = useSwitches();
  if (!state) return null;
  const inject = (fault: string) => post(FAULTS, { fault, arguments: [name] });
  if (state.off.includes(name)) return <Action run={() => inject("revive")}>Power on</Action>;
  return (
    <>
      <Action run={() => inject("partition")} confirm={`Disconnect ${name} from the API server, until the cluster is healed?`}>
        Disconnect
      </Action>
      <Action run={() => inject("power_off")} confirm={`Cut the power of ${name}?`}>
        Power off
      </Action>
    </>
  );
}
