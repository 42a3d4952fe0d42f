import { diffLines } from "diff";
import { useMemo, useState } from "preact/hooks";
import { equalBytes } from "../../base/bytes.ts";
import { hexRows } from "../../base/text/hex_dump.ts";
import { Cover } from "./cover.tsx";
import { formatsOf, isSecret, SHOWN_SIZE_MAX, shownAs, shownPart } from "./decode_value.ts";
import { count, counted, size } from "./format.ts";

/** The number of unchanged lines shown around a change. */
const CONTEXT = 3;
/** Milliseconds that may be spent on looking for the shortest difference. */
const TIMEOUT_MS = 300;
/** The most lines that are rendered. All are compared. */
const LINES_MAX = 5000;

interface Line {
  readonly sign: " " | "+" | "-";
  readonly text: string;
}

/** Computes a line diff. Returns undefined if the texts differ so much that this times out. */
function linesOf(before: string, after: string): Line[] | undefined {
  const parts = diffLines(before, after, { timeout: TIMEOUT_MS });
  return parts?.flatMap(({ added, removed, value }) => {
    const texts = value.split("\n");
    if (texts.at(-1) === "") texts.pop();
    return texts.map((text): Line => ({ sign: added ? "+" : removed ? "-" : " ", text }));
  });
}

export interface DiffProps {
  /** The key, as `keyText` formats it. */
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
  const lines = useMemo(() => {
    const formats = formatsOf(before.length === 0 ? after : before);
    const others = formatsOf(after.length === 0 ? before : after);
    // A format may hide a difference, as indented JSON hides white space. The next one then shows it.
    for (const format of equalBytes(before, after) ? [] : formats.filter((each) => others.includes(each))) {
      const show = (value: Uint8Array) =>
        value.length === 0 ? "" : `${format === "Hex" ? hexRows(value).join("\n") : shownAs(value, format)}\n`;
      const lines = linesOf(show(before), show(after));
      if (lines?.some(isChange) !== false) return lines;
    }
    return [];
  }, [props.before, props.after]);
  if (!isUncovered && (isSecret(props.keyName, before) || isSecret(props.keyName, after))) {
    return <Cover onLift={() => setUncovered(true)} />;
  }
  if (lines === undefined) return <p class="quiet">The values differ too much to be compared line by line.</p>;
  if (equalBytes(props.before, props.after)) return <p class="quiet">The value is the same.</p>;
  if (lines.length === 0) return <p>The values differ, but only after their first {size(SHOWN_SIZE_MAX)}.</p>;
  const isNear = (index: number) => lines.slice(Math.max(0, index - CONTEXT), index + CONTEXT + 1).some(isChange);
  const shown: (Line | number)[] = [];
  for (const [index, line] of lines.entries()) {
    if (isWhole || isNear(index)) shown.push(line);
    else if (typeof shown.at(-1) === "number") (shown[shown.length - 1] as number)++;
    else shown.push(1);
  }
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

function isChange({ sign }: Line): boolean {
  return sign !== " ";
}
