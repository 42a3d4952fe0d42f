import { useMemo, useState } from "preact/hooks";
import { equalBytes } from "../../base/bytes.ts";
import { differenceOf, isSecret, SHOWN_SIZE_MAX, shownPart, withContext } from "../../client/inspect/mod.ts";
import { Cover } from "./cover.tsx";
import { count, counted, size } from "./format.ts";

/** The most lines that are rendered. All are compared. */
const LINES_MAX = 5000;

export interface DiffProps {
  /** The key, as `shownKey` formats it. */
  readonly keyName: string;
  readonly before: Uint8Array;
  readonly after: Uint8Array;
}

/** Shows a line diff of two values, in the best format that suits both. Very large values are truncated first. */
export function Diff(props: DiffProps) {
  const before = shownPart(props.before);
  const after = shownPart(props.after);
  const [isWhole, setWhole] = useState(false);
  const [isUncovered, setUncovered] = useState(false);
  const lines = useMemo(() => differenceOf(before, after), [props.before, props.after]);
  if (!isUncovered && (isSecret(props.keyName, before) || isSecret(props.keyName, after))) {
    return <Cover onLift={() => setUncovered(true)} />;
  }
  if (lines === undefined) return <p class="quiet">The values differ too much to be compared line by line.</p>;
  if (equalBytes(props.before, props.after)) return <p class="quiet">The value is the same.</p>;
  if (lines.length === 0) return <p>The values differ, but only after their first {size(SHOWN_SIZE_MAX)}.</p>;
  const shown = isWhole ? lines : withContext(lines);
  return (
    <div class="code diff" tabIndex={0} role="group" aria-label="Difference">
      {(before !== props.before || after !== props.after) && <p>Only the first {size(SHOWN_SIZE_MAX)} were compared.
      </p>}
      {shown.length > LINES_MAX && <p>Only the first {count(LINES_MAX)} of {count(shown.length)} lines are shown.</p>}
      {shown.slice(0, LINES_MAX).map((line, index) =>
        typeof line === "number"
          ? (
            <button key={index} type="button" class="plain" onClick={() => setWhole(true)}>
              {counted(line, "line")} the same
            </button>
          )
          : line.sign === " "
          ? (
            <div key={index}>
              <i />
              {line.text}
            </div>
          )
          : line.sign === "+"
          ? (
            <ins key={index}>
              <i aria-label="added">+</i>
              {line.text}
            </ins>
          )
          : (
            <del key={index}>
              <i aria-label="removed">−</i>
              {line.text}
            </del>
          )
      )}
    </div>
  );
}
