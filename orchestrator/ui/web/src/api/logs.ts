/** Reads and follows the logs of containers. */

import { AnsiParser, type Span } from "../model/ansi";
import { count } from "../model/text";
import { isTransient } from "./http";
import { PODS, pathOf } from "./kinds";
import { hasRotationSize } from "./rotation";
import { findRefusal, openSocket } from "./socket";
import { Store } from "./store";

/** The lines that the chosen containers share in equal parts. */
const MAX_LINES = 200_000;
/** The containers of deleted pods whose lines stay. */
const MAX_DEPARTED = 10;
/** The lines of a container that appear while the rest of its log loads. */
const FIRST_LINES = 1000;
const FLUSH_MS = 120;
const REOPEN_MS = 2000;

export interface Line {
  at: string;
  source: string;
  /** The text without escape sequences. */
  text: string;
  spans: Span[];
}

export interface Source {
  uid: string;
  pod: string;
  container: string;
  node: string;
}

export const nameSource = ({ pod, container }: Source) => `${pod}/${container}`;

/** A followed stream does not mark the end of its old lines, so these are read first, by streams that end. */
type Stage = "end" | "whole" | "follow";

/** Reads one container's log, and opens it again while the container restarts. */
class Tail {
  /** Why the server sends no log. */
  private refusal = "";
  private stage: Stage = "end";
  private lines: Line[] = [];
  /** The end of the log, which is shown until `lines` has the whole log. */
  private end: Line[] | null = null;
  private mayBeRotated = false;
  private isCut = false;
  /** The text after the last newline. */
  private rest = "";
  /** The latest time of a line. */
  private latest = "";
  /** The time from which the open stream repeats lines; "" once it has passed them. */
  private resumed = "";
  private socket: WebSocket | null = null;
  private timer = 0;
  isClosed = false;
  private parser = new AnsiParser();

  constructor(
    private readonly path: string,
    readonly name: string,
    private readonly node: string,
    private readonly limit: number,
    private readonly isFollowed: boolean,
    private readonly changed: () => void,
  ) {
    this.open();
  }

  /** The lines so far, including one that has no newline yet. */
  listLines(): Line[] {
    this.trim();
    if (this.end) return this.end;
    return this.rest.includes(" ") && !this.resumed ? [...this.lines, this.parse(this.rest, new AnsiParser())] : this.lines;
  }

  get isLoading(): boolean {
    return this.stage !== "follow" && !this.refusal && !this.isClosed;
  }

  /** Why the lines are not the whole log; "" if they are. */
  describeGap(): string {
    const cut = `only the last ${count(this.limit)} lines are shown, searched and downloaded. \`podium logs\` prints all lines.`;
    const rotated = "the log is so long that its node rotates it, which may have removed its start.";
    if (this.isClosed && this.end) return `the pod was deleted while its log was loading, so only its last ${count(FIRST_LINES)} lines are here.`;
    return (!this.isClosed && this.refusal) || (this.isCut ? cut : this.mayBeRotated ? rotated : "");
  }

  close(): void {
    this.isClosed = true;
    clearTimeout(this.timer);
    this.socket?.close();
  }

  private open(): void {
    const isFollowing = this.stage === "follow";
    if (!isFollowing) [this.lines, this.latest, this.parser] = [[], "", new AnsiParser()];
    this.resumed = this.latest;
    // One line more than the limit tells whether the log is longer.
    const start = this.latest ? `sinceTime=${encodeURIComponent(this.latest)}` : `tailLines=${this.stage === "end" ? FIRST_LINES : this.limit + 1}`;
    const socket = (this.socket = openSocket(`${this.path}&timestamps=true&follow=${isFollowing}&${start}`, ["binary.k8s.io"]));
    const decoder = new TextDecoder();
    let wasOpen = false;
    socket.onopen = () => {
      wasOpen = true;
      this.refusal = "";
      this.changed();
    };
    socket.onmessage = ({ data }: MessageEvent<ArrayBuffer>) => this.read(decoder.decode(data, { stream: true }));
    socket.onclose = async ({ wasClean }) => {
      if (this.rest) this.read("\n");
      const refusal = wasOpen || this.isClosed ? null : await findRefusal(`${this.path}&tailLines=0`);
      this.refusal = refusal?.message ?? "";
      if (!isFollowing && wasOpen && wasClean && !this.isClosed) return this.advance();
      this.changed();
      const isOver = !this.isFollowed && refusal && !isTransient(refusal);
      if (!this.isClosed && !isOver) this.timer = window.setTimeout(() => this.open(), REOPEN_MS);
    };
  }

  private async advance(): Promise<void> {
    if (this.stage === "end" && this.lines.length >= FIRST_LINES) [this.stage, this.end] = ["whole", this.lines];
    else {
      this.mayBeRotated = await hasRotationSize(this.node, this.lines);
      [this.stage, this.end] = ["follow", null];
    }
    this.changed();
    if (!this.isClosed && (this.isFollowed || this.stage === "whole")) this.open();
  }

  private read(text: string): void {
    const rows = (this.rest + text).split("\n");
    this.rest = rows.pop() ?? "";
    for (const row of rows) if (row.includes(" ")) this.add(this.parse(row, this.parser));
    this.changed();
  }

  /** `sinceTime` is inclusive, so a resumed stream repeats the lines of that time. These replace the held ones, of which the last may be incomplete. */
  private add(line: Line): void {
    if (line.at < this.resumed) return;
    if (line.at === this.resumed) this.lines = this.lines.filter(({ at }) => at !== line.at);
    this.resumed = "";
    if (line.at > this.latest) this.latest = line.at;
    if (this.lines.push(line) > 2 * this.limit) this.trim();
  }

  private trim(): void {
    if (this.lines.length <= this.limit) return;
    this.lines = this.lines.slice(-this.limit);
    this.isCut = true;
  }

  private parse(row: string, parser: AnsiParser): Line {
    const space = row.indexOf(" ");
    const spans = parser.parseLine(row.slice(space + 1));
    return { at: row.slice(0, space), source: this.name, text: spans.map((span) => span.text).join(""), spans };
  }
}

/** The lines of several containers in the order of their times, and what these lines lack. */
export class MergedLog {
  readonly content = new Store<{ lines: Line[]; gaps: { source: string; reason: string }[]; isLoading: boolean }>({ lines: [], gaps: [], isLoading: true });
  private readonly tails = new Map<string, Tail>();
  private flushing = 0;

  constructor(
    private readonly namespace: string,
    private readonly isPrevious: boolean,
  ) {}

  /** Read these containers from now on, and no others. */
  follow(sources: Source[]): void {
    const wanted = new Map(sources.map((source) => [`${source.uid}/${source.container}`, source]));
    const departed = [...this.tails].filter(([key]) => !wanted.has(key));
    for (const [, tail] of departed) tail.close();
    for (const [key] of departed.slice(0, -MAX_DEPARTED)) this.tails.delete(key);
    for (const [key, source] of wanted) {
      if (this.tails.get(key)?.isClosed === false) continue;
      const path = `${pathOf(PODS, this.namespace, source.pod)}/log?container=${source.container}&previous=${this.isPrevious}`;
      this.tails.set(key, new Tail(path, nameSource(source), source.node, Math.floor(MAX_LINES / wanted.size), !this.isPrevious, () => this.flushSoon()));
    }
    this.flushSoon();
  }

  private flushSoon(): void {
    this.flushing ||= window.setTimeout(() => {
      this.flushing = 0;
      const tails = [...this.tails.values()];
      const lines = tails.flatMap((tail) => tail.listLines()).sort((a, b) => (a.at < b.at ? -1 : a.at > b.at ? 1 : 0));
      const gaps = tails.map((tail) => ({ source: tail.name, reason: tail.describeGap() })).filter(({ reason }) => reason);
      this.content.set({ lines, gaps, isLoading: tails.some((tail) => tail.isLoading) });
    }, FLUSH_MS);
  }
}
