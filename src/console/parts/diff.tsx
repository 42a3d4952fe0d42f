import { useMemo, useState } from "preact/hooks";
import { equalBytes } from "../../base/bytes.ts";
import {
  differenceOf,
  isSecret,
  type Line,
  SHOWN_SIZE_MAX,
  shownPart,
  withChangedParts,
  withContext,
} from "../../client/inspect/mod.ts";
import { Cover } from "./cover.tsx";
import { count, counted, size } from "./format.ts";

/** The most lines that are rendered. All are compared. */
const LINES_MAX = 5000;
const NOTHING = new Uint8Array(0);

export interface DiffProps {
  /** The key, as `shownKey` formats it. */
  readonly keyName: string;
  /** Undefined if the key did not exist. */
  readonly before: Uint8Array | undefined;
  /** Undefined if the key was deleted. */
  readonly after: Uint8Array | undefined;
}

/** Shows a line diff of two values, in the best format that suits both. Very large values are truncated first. */
export function Diff(props: DiffProps) {
  const { before: wholeBefore = NOTHING, after: wholeAfter = NOTHING } = props;
  const before = shownPart(wholeBefore);
  const after = shownPart(wholeAfter);
  const [isWhole, setWhole] = useState(false);
  const [isUncovered, setUncovered] = useState(false);
  const lines = useMemo(() => {
    const lines = differenceOf(before, after);
    return lines && withChangedParts(lines);
  }, [wholeBefore, wholeAfter]);
  if (!isUncovered && (isSecret(props.keyName, before) || isSecret(props.keyName, after))) {
    return <Cover onLift={() => setUncovered(true)} />;
  }
  if (lines === undefined) return <p class="quiet">The values differ too much to be compared line by line.</p>;
  if (equalBytes(wholeBefore, wholeAfter)) {
    return <p class="quiet">{props.before && props.after ? "The value is the same." : "The value is empty."}</p>;
  }
  if (lines.length === 0) return <p>The values differ, but only after their first {size(SHOWN_SIZE_MAX)}.</p>;
  const shown = isWhole ? lines : withContext(lines);
  return (
    <div class="code diff" tabIndex={0} role="group" aria-label="Difference">
      {(before !== wholeBefore || after !== wholeAfter) && <p>Only the first {size(SHOWN_SIZE_MAX)} were compared.</p>}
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
              <Text line={line} />
            </ins>
          )
          : (
            <del key={index}>
              <i aria-label="removed">−</i>
              <Text line={line} />
            </del>
          )
      )}
    </div>
  );
}

function Text({ line: { text, parts } }: { readonly line: Line }) {
  return <>{parts?.map(({ text, isChanged }, index) => isChanged ? <mark key={index}>{text}</mark> : text) ?? text}</>;
}
