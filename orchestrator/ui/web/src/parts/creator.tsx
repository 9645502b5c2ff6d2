/** The editor for new objects. Loaded only when it is opened. */

import type { EditorView } from "codemirror";
import { useRef, useState } from "preact/hooks";
import type { Obj } from "../api/types";
import { EXAMPLES } from "../model/examples";
import { createObject, parseManifests } from "../model/manifests";
import { Action, Problem, messageOf } from "./common";
import { createFieldHelp } from "./completion";
import { Text } from "./editor";
import { renderReference } from "./values";

const FIRST_EXAMPLE = Object.values(EXAMPLES)[0]!;
const MAX_FILE_BYTES = 3 * 1024 * 1024;

/** The text of a file. Windows PowerShell saves redirected output as UTF-16 with a byte order mark. */
async function readManifestFile(file: File): Promise<string> {
  if (file.size > MAX_FILE_BYTES) throw new Error(`${file.name} is larger than 3 MiB. Apply it with podium apply -f.`);
  const bytes = new Uint8Array(await file.arrayBuffer());
  const encoding = bytes[0] === 0xff && bytes[1] === 0xfe ? "utf-16le" : bytes[0] === 0xfe && bytes[1] === 0xff ? "utf-16be" : "utf-8";
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    throw new Error(`${file.name} is not text in UTF-8 or UTF-16.`);
  }
}

export default function Creator({ namespace }: { namespace: string }) {
  const currentNamespace = useRef(namespace);
  currentNamespace.current = namespace;
  const [created, setCreated] = useState<Obj[]>([]);
  const [error, setError] = useState("");
  const view = useRef<EditorView | null>(null);
  /** The manifests that were created before an error. The next attempt skips them. */
  const completed = useRef(new Set<string>());

  /** Text that may be replaced: an example, or manifests that have been created. */
  const untouched = useRef(FIRST_EXAMPLE);

  /** Replace untouched text. Typed text stays, and the new manifest follows it. */
  const addManifest = (text: string, isExample: boolean) => {
    const typed = view.current!.state.doc.toString();
    const isKept = typed !== untouched.current && typed.trim() !== "";
    const from = isKept ? typed.length : 0;
    const insert = isKept ? `${typed.endsWith("\n") ? "" : "\n"}---\n${text}` : text;
    view.current!.dispatch({ changes: { from, to: typed.length, insert }, selection: { anchor: from }, scrollIntoView: true });
    untouched.current = isExample && !isKept ? text : "";
  };

  const upload = async (input: HTMLInputElement) => {
    setError("");
    const files = [...(input.files ?? [])];
    input.value = "";
    for (const file of files) addManifest(await readManifestFile(file), false);
  };

  const createAll = async () => {
    setError("");
    if (!completed.current.size) setCreated([]);
    const text = view.current!.state.doc.toString();
    for (const manifest of parseManifests(text)) {
      const key = `${manifest.namespace || namespace}/${manifest.text.trim()}`;
      if (completed.current.has(key)) continue;
      const item = await createObject(manifest, namespace).catch((problem: unknown) => {
        throw new Error(`The ${manifest.kind} at line ${manifest.line} was not created: ${messageOf(problem)}`);
      });
      completed.current.add(key);
      setCreated((earlier) => [...earlier, item]);
    }
    completed.current.clear();
    untouched.current = text;
  };

  return (
    <section aria-label="New objects">
      <div class="row">
        <Action kind="primary" run={() => createAll().catch((problem: unknown) => setError(messageOf(problem)))}>
          Create
        </Action>
        <select aria-label="Example" onChange={(event) => addManifest(EXAMPLES[event.currentTarget.value]!, true)}>
          {Object.keys(EXAMPLES).map((kind) => (
            <option key={kind} value={kind}>
              Example: {kind}
            </option>
          ))}
        </select>
        <label>
          Upload{" "}
          <input type="file" multiple accept=".yaml,.yml,.json" onChange={(event) => void upload(event.currentTarget).catch((problem: unknown) => setError(messageOf(problem)))} />
        </label>
      </div>
      <div role="status">
        {created.map(({ apiVersion = "", kind = "", metadata }) => (
          <p key={metadata.uid}>
            <span class="settled">Created</span> {renderReference({ apiVersion, kind, name: metadata.name }, metadata.namespace)}
          </p>
        ))}
      </div>
      <Problem text={error} />
      <Text value={FIRST_EXAMPLE} extensions={[createFieldHelp(() => currentNamespace.current)]} onMake={(editorView) => (view.current = editorView)} />
    </section>
  );
}
