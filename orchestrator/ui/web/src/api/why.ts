/** Podium's answer to "why is it so?", from the same engine as `podium why`. */

import { useEffect, useState } from "preact/hooks";
import { request } from "./http";

const REFRESH_MS = 10_000;

export interface Why {
  /** The root cause, with object, field and value. */
  sentence: string;
  /** What to do next. */
  next: string;
  /** The objects that led to the cause, beginning with the one that was asked about. */
  path: string[];
  /** What decides the behaviour of an object without a problem. */
  facts?: string;
}

/**
 * The explanation of the object at `path`; asked again when `version` changes.
 *
 * Its `sentence` is empty where nothing is wrong. Undefined where there is no answer.
 */
export function useWhy(path: string, version = ""): Why | undefined {
  const [found, setFound] = useState<Why>();
  useEffect(() => {
    let current = true;
    let timer: number | undefined;
    // The cause of a problem can change while the object does not, as during the pull of an image.
    const ask = () =>
      request<Why>(`/podium/v1/why?facts=true&path=${encodeURIComponent(path)}`).then(
        (answer) => {
          if (!current) return;
          setFound(answer);
          if (answer.sentence) askLater();
        },
        () => current && setFound(undefined),
      );
    const askLater = (): void => void (timer = window.setTimeout(() => (document.hidden ? askLater() : ask()), REFRESH_MS));
    if (path) void ask();
    return () => {
      current = false;
      clearTimeout(timer);
    };
  }, [path, version]);
  return found;
}
