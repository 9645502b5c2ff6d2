/** Whether a node may have removed the start of a log. Kubernetes does not report that, so the log's size has to tell. */

import { quantity } from "../model/text";
import { request } from "./http";
import { NODES, pathOf } from "./kinds";

/** The kubelet's default, which applies if the user may not read the node's settings. */
const DEFAULT_MAX_SIZE = "10Mi";
/** The smallest size that a node accepts. */
const MIN_MAX_BYTES = 1024;
/** What a line takes in a log file besides its text. Docker's JSON needs the most. */
const LINE_OVERHEAD_BYTES = 80;

/** After a rotation, a log has at least one full file. A file may end a little early, because lines are not split. */
export async function hasRotationSize(node: string, lines: { text: string }[]): Promise<boolean> {
  const size = 1.1 * (new Blob([lines.map(({ text }) => text).join("")]).size + LINE_OVERHEAD_BYTES * lines.length);
  if (size < MIN_MAX_BYTES) return false;
  const settings = await request<{ kubeletconfig: { containerLogMaxSize?: string } }>(`${pathOf(NODES, "", node)}/proxy/configz`).catch(() => null);
  return size >= quantity(settings?.kubeletconfig.containerLogMaxSize ?? DEFAULT_MAX_SIZE);
}
