/** A chart of one value over time. */

export interface Point {
  /** Milliseconds since 1970. */
  time: number;
  value: number;
}

/** A horizontal line, such as the limit of a container. */
export interface Threshold {
  name: string;
  value: number;
}

interface ChartProperties {
  title: string;
  /** At least one point, oldest first. */
  points: Point[];
  thresholds: Threshold[];
  format: (value: number) => string;
}

const MINUTE_MS = 60_000;
/** The line is interrupted where no value was recorded for this long. */
const GAP_MS = 30_000;
/** A threshold that exceeds the values by more than this factor is not drawn, because it would flatten the line. */
const MAX_THRESHOLD_FACTOR = 10;
const HEADROOM = 1.15;

function splitAtGaps(points: Point[]): Point[][] {
  const runs: Point[][] = [];
  points.forEach((point, index) => {
    if (point.time - (points[index - 1]?.time ?? 0) > GAP_MS) runs.push([]);
    runs.at(-1)!.push(point);
  });
  return runs;
}

export function Chart({ title, points, thresholds, format }: ChartProperties) {
  const latest = points.at(-1)!;
  const minutes = Math.max(1, Math.ceil((latest.time - points[0]!.time) / MINUTE_MS));
  const peak = Math.max(...points.map((point) => point.value));
  const drawn = thresholds.filter(({ value }) => value <= peak * MAX_THRESHOLD_FACTOR);
  const top = Math.max(peak, ...drawn.map(({ value }) => value)) * HEADROOM;
  const toX = (time: number) => (100 - (100 * (latest.time - time)) / (minutes * MINUTE_MS)).toFixed(2);
  const toY = (value: number) => (100 - (100 * value) / (top || 1)).toFixed(2);
  return (
    <section class="panel chart" aria-label={title}>
      <h2>{title}</h2>
      <p class="figure">
        <strong>{format(latest.value)}</strong>
        {thresholds.map((threshold) => (
          <span key={threshold.name} class={drawn.includes(threshold) ? `legend ${threshold.name}` : "legend"}>
            {threshold.name} {format(threshold.value)}
          </span>
        ))}
      </p>
      <svg viewBox="0 0 100 100" preserveAspectRatio="none" role="img" aria-label={`${title} over time, with a peak of ${format(peak)}`}>
        {splitAtGaps(points).map((run) => {
          const line = run.map(({ time, value }) => `${toX(time)},${toY(value)}`).join(" ");
          return (
            <g key={run[0]!.time}>
              <polygon points={`${toX(run[0]!.time)},100 ${line} ${toX(run.at(-1)!.time)},100`} />
              <polyline points={line} />
            </g>
          );
        })}
        {drawn.map(({ name, value }) => (
          <line key={name} class={name} x1="0" x2="100" y1={toY(value)} y2={toY(value)} />
        ))}
        <path d={`M100,${toY(latest.value)}h0`} />
      </svg>
      <p class="axis">
        <span>{minutes} min ago</span>
        <span>peak {format(peak)}</span>
        <span>now</span>
      </p>
    </section>
  );
}
