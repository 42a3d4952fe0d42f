import { useMemo, useState } from "preact/hooks";
import { CopyButton } from "./command.tsx";
import { Cover } from "./cover.tsx";
import { type Format, formatsOf, HEX_SIZE_MAX, isSecret, shownAs, shownPart } from "../../client/inspect/mod.ts";
import { size } from "./format.ts";
import { highlighted } from "./highlight.tsx";
import { Choice } from "./screen.tsx";

export interface ValueProps {
  /** The key, as `shownKey` formats it. */
  readonly keyName: string;
  readonly value: Uint8Array;
}

export function Value({ keyName, value }: ValueProps) {
  const part = useMemo(() => shownPart(value), [value]);
  const formats = useMemo(() => formatsOf(part), [part]);
  const [wanted, setWanted] = useState<Format>();
  const [isUncovered, setUncovered] = useState(false);
  const format = wanted !== undefined && formats.includes(wanted) ? wanted : formats[0];
  const text = useMemo(() => shownAs(part, format), [part, format]);
  const shownSize = format === "Hex" ? Math.min(part.length, HEX_SIZE_MAX) : part.length;
  const isWhole = shownSize === value.length;
  if (value.length === 0) return <p class="quiet">The value is empty.</p>;
  if (!isUncovered && isSecret(keyName, part)) return <Cover onLift={() => setUncovered(true)} />;
  return (
    <section class="value" aria-label="Value">
      <div class="tools">
        <Choice label="Show the value as" names={formats} chosen={format} onChoose={setWanted} />
        {isWhole && <CopyButton text={text} what="the value" />}
        <button type="button" class={isWhole ? "plain" : "push"} onClick={() => download(keyName, value)}>
          Download
        </button>
      </div>
      {!isWhole && (
        <p class="quiet">The first {size(shownSize)} of {size(value.length)}. Download it to see the rest.</p>
      )}
      <pre
        class={format === "Hex" ? "code hex" : "code"}
        tabIndex={0}
        aria-label="Value"
      >{highlighted(text, format)}</pre>
    </section>
  );
}

export function download(keyName: string, value: Uint8Array): void {
  const url = URL.createObjectURL(new Blob([value as Uint8Array<ArrayBuffer>]));
  const link = document.createElement("a");
  link.href = url;
  link.download = keyName.split("/").at(-1) || "value";
  link.click();
  setTimeout(() => URL.revokeObjectURL(url), 60_000);
}
