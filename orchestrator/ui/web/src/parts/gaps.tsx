/** The periods whose changes the history lacks. */

/** The changes after the revision `after`, up to `until`, are not recorded. `began` and `ended` are their times. */
export interface Gap {
  after: number;
  until: number;
  began: string;
  ended: string;
}

function describeGap({ after, until, began, ended }: Gap): string {
  const [from, to] = [began, ended].map((time) => new Date(time).toLocaleString());
  return `Gap: the changes between revision ${after} (${from}) and ${until} (${to}) were not recorded.`;
}

export function GapNotes({ gaps }: { gaps: Gap[] }) {
  return (
    <>
      {gaps.map((gap) => (
        <p key={gap.after} role="note">
          {describeGap(gap)}
        </p>
      ))}
    </>
  );
}
