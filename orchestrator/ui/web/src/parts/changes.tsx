/** The fields that one write has changed, in a line. */

import { useEffect, useRef, useState } from "preact/hooks";
import { useLoad } from "../api/poll";
import { containsWords } from "../model/text";
import { type Change, keyOf, readChangedFields } from "../model/timeline";

const SHOWN = 3;

/** The fields are read only when the line comes into view. Those that contain one of the searched `words` come first. */
export function ChangedFields({ change, words }: { change: Change; words: string[] }) {
  const line = useRef<HTMLDivElement>(null);
  const [wasSeen, setSeen] = useState(false);
  useEffect(() => {
    const observer = new IntersectionObserver((entries) => entries.some((entry) => entry.isIntersecting) && setSeen(true));
    observer.observe(line.current!);
    return () => observer.disconnect();
  }, []);
  const { value: fields = [], error } = useLoad(wasSeen ? keyOf(change) : "", () => readChangedFields(change));
  const isFound = (field: string) => words.some((word) => containsWords(field, [word]));
  const changes = fields.toSorted((a, b) => Number(isFound(b)) - Number(isFound(a)));
  const rest = changes.length > SHOWN ? [`and ${changes.length - SHOWN} more`] : [];
  return (
    <div ref={line} class="quiet fields">
      {error?.code === 403 ? "You may not read the fields." : (error?.message ?? [...changes.slice(0, SHOWN), ...rest].join("; "))}
    </div>
  );
}
