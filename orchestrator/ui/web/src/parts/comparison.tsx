/** One object at two revisions, compared. Loaded only when it is opened. */

import { unifiedMergeView } from "@codemirror/merge";
import { EditorState } from "@codemirror/state";
import { useEffect, useState } from "preact/hooks";
import { ApiError, request } from "../api/http";
import type { Obj } from "../api/types";
import { Loading, Problem, messageOf } from "./common";
import { Text, textOf } from "./editor";

/** "" where the object did not exist. */
function textAt(path: string, revision: number): Promise<string> {
  return request<Obj>(`/podium/v1/at/${revision}${path}`).then(textOf, (problem: unknown) => {
    if (problem instanceof ApiError && problem.code === 404) return "";
    throw problem;
  });
}

export function Difference({ before, after }: { before: string; after: string }) {
  const compared = unifiedMergeView({ original: before, mergeControls: false, collapseUnchanged: {} });
  return <Text value={after} extensions={[EditorState.readOnly.of(true), compared]} version={before} />;
}

export default function Comparison({ path, from, to }: { path: string; from: number; to: number }) {
  const [texts, setTexts] = useState<[string, string] | null>(null);
  const [error, setError] = useState("");
  useEffect(() => {
    Promise.all([textAt(path, from), textAt(path, to)]).then(setTexts, (problem: unknown) => setError(messageOf(problem)));
  }, [path, from, to]);
  if (error) return <Problem text={error} />;
  if (!texts) return <Loading />;
  return texts[0] || texts[1] ? <Difference before={texts[0]} after={texts[1]} /> : <p class="quiet">It existed only in between.</p>;
}
