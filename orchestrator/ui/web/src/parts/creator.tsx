/** The editor for new objects. Loaded only when it is opened. */

import type { EditorView } from "codemirror";
import { useRef, useState } from "preact/hooks";
import type { Obj } from "../api/types";
import { EXAMPLES } from "../model/examples";
import { createObject, parseManifests } from "../model/manifests";
import { Action, Problem, messageOf } from "./common";
import { Text } from "./editor";
import { renderReference } from "./values";

export default function Creator({ namespace }: { namespace: string }) {
  const [example, setExample] = useState("Deployment");
  const [created, setCreated] = useState<Obj[]>([]);
  const [error, setError] = useState("");
  const view = useRef<EditorView | null>(null);
  /** The manifests that were created before an error. The next attempt skips them. */
  const completed = useRef(new Set<string>());

  const createAll = async () => {
    setError("");
    if (!completed.current.size) setCreated([]);
    for (const manifest of parseManifests(view.current!.state.doc.toString())) {
      const key = `${manifest.namespace || namespace}/${manifest.text.trim()}`;
      if (completed.current.has(key)) continue;
      const item = await createObject(manifest, namespace).catch((problem: unknown) => {
        throw new Error(`The ${manifest.kind} at line ${manifest.line} was not created: ${messageOf(problem)}`);
      });
      completed.current.add(key);
      setCreated((earlier) => [...earlier, item]);
    }
    completed.current.clear();
  };

  return (
    <section aria-label="New objects">
      <div class="row">
        <Action kind="primary" run={() => createAll().catch((problem: unknown) => setError(messageOf(problem)))}>
          Create
        </Action>
        <select aria-label="Example" value={example} onChange={(event) => setExample(event.currentTarget.value)}>
          {Object.keys(EXAMPLES).map((kind) => (
            <option key={kind} value={kind}>
              Example: {kind}
            </option>
          ))}
        </select>
      </div>
      <div role="status">
        {created.map(({ apiVersion = "", kind = "", metadata }) => (
          <p key={metadata.uid}>
            <span class="settled">Created</span> {renderReference({ apiVersion, kind, name: metadata.name }, metadata.namespace)}
          </p>
        ))}
      </div>
      <Problem text={error} />
      <Text value={EXAMPLES[example]!} extensions={[]} onMake={(editorView) => (view.current = editorView)} />
    </section>
  );
}
