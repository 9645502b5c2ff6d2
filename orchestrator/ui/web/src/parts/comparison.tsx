/** Two versions of one object, compared. Loaded only when it is opened. */

import { ApiError, requestText } from "../api/http";
import { useLoad } from "../api/poll";
import { formatObject } from "../model/manifests";
import { Loading } from "./common";
import { Difference } from "./text";

/** `load` returns the JSON of both versions, with "" where the object did not exist. Another `id` loads them again. */
export function Versions({ id, load }: { id: string; load: () => Promise<string[]> }) {
  const format = async (json: string) => json && (await formatObject(json)).text;
  const { value: texts, error } = useLoad(id, async () => Promise.all((await load()).map(format)));
  if (!texts) return <Loading error={error} />;
  const [before = "", after = ""] = texts;
  return before || after ? <Difference before={before} after={after} /> : <p class="quiet">It existed only in between.</p>;
}

function readAt(path: string, revision: number): Promise<string> {
  return requestText(`/podium/v1/at/${revision}${path}`).catch((problem: unknown) => {
    if (problem instanceof ApiError && problem.code === 404) return "";
    throw problem;
  });
}

export default function Comparison({ path, from, to }: { path: string; from: number; to: number }) {
  return <Versions id={`${path} ${from} ${to}`} load={() => Promise.all([readAt(path, from), readAt(path, to)])} />;
}
