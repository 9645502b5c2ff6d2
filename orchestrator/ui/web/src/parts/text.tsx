/** The views of YAML text. */

import { yaml } from "@codemirror/lang-yaml";
import { unifiedMergeView } from "@codemirror/merge";
import { EditorState, type Extension } from "@codemirror/state";
import { EditorView, basicSetup } from "codemirror";
import { useLayoutEffect, useRef } from "preact/hooks";

interface TextProperties {
  value: string;
  extensions: Extension[];
  onMake?: (view: EditorView) => void;
  onChange?: (text: string) => void;
  /** The editor is made anew, with the current `value` and `extensions`, only when this changes. */
  version?: string;
}

export function Text({ value, extensions, onMake, onChange, version }: TextProperties) {
  const box = useRef<HTMLDivElement>(null);
  const listener = useRef(onChange);
  listener.current = onChange;
  useLayoutEffect(() => {
    const report = EditorView.updateListener.of(({ docChanged, state }) => docChanged && listener.current?.(state.doc.toString()));
    const state = EditorState.create({ doc: value, extensions: [basicSetup, yaml(), EditorView.contentAttributes.of({ "aria-label": "YAML", tabindex: "0" }), report, ...extensions] });
    const view = new EditorView({ state, parent: box.current! });
    onMake?.(view);
    return () => view.destroy();
  }, [version]);
  return <div class="editor" ref={box} />;
}

export function Difference({ before, after }: { before: string; after: string }) {
  const compared = unifiedMergeView({ original: before, mergeControls: false, collapseUnchanged: {} });
  return <Text value={after} extensions={[EditorState.readOnly.of(true), compared]} version={`${before}---\n${after}`} />;
}
