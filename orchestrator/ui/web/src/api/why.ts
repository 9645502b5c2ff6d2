/** Podium's answer to "why is it so?", from the same engine as `podium why`. */

import { useRef } from "preact/hooks";
import { request } from "./http";
import { type Loaded, useLoad } from "./poll";

const REFRESH_MS = 5000;

export interface Why {
  /** The root cause, with object, field and value. */
  sentence: string;
  /** What to do next. */
  next: string;
  /** The objects that led to the cause, beginning with the one that was asked about. */
  path: string[];
  /** What the user may not read, and might have given another cause. */
  unchecked?: string;
  /** What decides the behaviour of an object without a problem. */
  facts?: string;
  /** Whether the user has to act. It is absent if there is no cause. */
  state?: "failing" | "inProgress" | "intended" | "note" | "unchecked";
  /** Whether the answer is the result of a connection to a pod. */
  connected?: boolean;
  /** Where the user reaches a Service or an Ingress: at the URL, while the command runs if there is one. */
  address?: { url: string; command: string };
}

export interface Named {
  /** Such as `deployment/web`. */
  object: string;
  namespace: string;
  /** The object's path in the API. */
  path: string;
}

/** One root cause, with the other objects that it affects. */
export interface Entry extends Named {
  sentence: string;
  next: string;
  affected: Named[];
}

/** The list of `podium why` without an argument. */
export interface Survey {
  problems: Entry[];
  inProgress: Entry[];
  notes: string[];
  unchecked: string[];
}

/**
 * The explanation of the object at `path`; asked again when `version` changes.
 *
 * Its `sentence` is empty where nothing is wrong.
 *
 * Only the first request may try a connection to a pod. While later requests find no cause, the result of
 * that attempt stands, until the object itself changes.
 */
export function useWhy(path: string, version = ""): Loaded<Why> {
  const firstAnswer = useRef<{ version: string; answer: Why } | null>(null);
  const ask = async () => {
    const answer = await request<Why>(`/podium/v1/why?facts=true&connect=${!firstAnswer.current}&path=${encodeURIComponent(path)}`);
    const first = (firstAnswer.current ??= { version, answer });
    return !answer.sentence && first.version === version && first.answer.connected ? first.answer : answer;
  };
  // The cause of a problem can change while the object does not, as during the pull of an image.
  return useLoad(path, ask, { version, intervalMs: REFRESH_MS });
}
