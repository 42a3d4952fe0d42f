import { signal } from "@preact/signals";
import { useLayoutEffect, useState } from "preact/hooks";
import { Inspect, type Match } from "../../../client/messages/mod.ts";
import { utf8Text } from "../../../base/bytes.ts";
import { keyBytes } from "../../../base/text/key_text.ts";
import { isSecretKey } from "../../../client/inspect/mod.ts";
import { readThroughOutages } from "../../parts/follow.ts";
import { count, counted, size, time } from "../../parts/format.ts";
import { shownKey } from "../../parts/names.ts";
import { Rows } from "../../parts/rows.tsx";
import { Empty, Problem } from "../../parts/screen.tsx";
import { useRunning } from "../../parts/use_loaded.ts";
import { go, replace } from "../../route.ts";
import { etcd, writeCount } from "../../session.ts";

const MATCHES_MAX = 1000;
/** The debounce delay between the last keystroke and the search. */
const PAUSE_MS = 150;

interface State {
  readonly matches: readonly Match[];
  readonly status: string;
  readonly problem: string;
  readonly isDone: boolean;
}

const NOTHING: State = { matches: [], status: "Looking", problem: "", isDone: false };

const searchCount = signal(0);

/** Runs the search that is shown again. */
export function searchAgain(): void {
  searchCount.value++;
}

export interface FoundProps {
  readonly text: string;
  readonly isInValues: boolean;
  readonly chosen: string;
}

export function Found({ text, isInValues, chosen }: FoundProps) {
  const [{ matches, status, problem, isDone }, setState] = useState(NOTHING);
  useLayoutEffect(() => setState(NOTHING), [text, isInValues, writeCount.value]);
  useRunning(async (signal) => {
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
    if (signal.aborted) return;
    await readThroughOutages(signal, async () => {
      const found: Match[] = [];
      const request = { text: keyBytes(text), in_values: isInValues, limit: BigInt(MATCHES_MAX) };
      for await (const response of etcd.stream(Inspect.search, request, { signal })) {
        found.push(...response.matches);
        const share = `${count(response.searched_keys)} of ${count(response.total_keys)}`;
        const status = !response.is_done
          ? `${counted(found.length, "match", "matches")}, scanned ${share} keys`
          : response.more
          ? `The first ${count(found.length)} matches`
          : `${counted(found.length, "match", "matches")} at ${time(Date.now())}`;
        setState({ matches: [...found], status, problem: "", isDone: response.is_done });
      }
    }, (problem) => setState({ ...NOTHING, status: "", problem, isDone: true }));
  }, [text, isInValues, writeCount.value, searchCount.value]);

  const names = matches.map((match) => shownKey(match.key!.key));
  const values = isInValues ? "1" : "";
  return (
    <section class="list" aria-label="Found keys">
      <div class="tools">
        <span class="quiet" role="status">{status}</span>
        <label class="check push">
          <input
            type="checkbox"
            checked={isInValues}
            onChange={() => replace("keys", { find: text, values: isInValues ? "" : "1", key: chosen })}
          />
          Search values
        </label>
        <button type="button" class="plain" onClick={() => go("keys", { key: chosen })}>All keys</button>
      </div>
      <Problem text={problem} />
      {isDone && matches.length === 0 && problem === ""
        ? (
          <Empty title="Nothing found">
            <p>
              No key that you may read contains “{text}”{isInValues && ", nor does the first MiB of its value"}.
              {!isInValues && " Select “Search values” to search them too."}
            </p>
          </Empty>
        )
        : (
          <Rows
            label="Found keys"
            scope={`${values} ${text}`}
            head={
              <>
                <span>Key</span>
                <span class="push">Size or match</span>
              </>
            }
            rows={matches}
            chosen={names.indexOf(chosen)}
            nameOf={({ key }) => shownKey(key!.key)}
            onChoose={(_, index) => go("keys", { find: text, values, key: names[index] })}
            draw={(match, index) => (
              <>
                <span class="mono cut">
                  <Marked text={names[index]} part={text} />
                </span>
                <span class="quiet small cut rest">
                  {match.excerpt.length === 0 || isSecretKey(names[index])
                    ? size(match.value_size)
                    : utf8Text(match.excerpt)}
                </span>
              </>
            )}
          />
        )}
    </section>
  );
}

/** Highlights the first occurrence of `part` in `text`, ignoring case. */
function Marked({ text, part }: { readonly text: string; readonly part: string }) {
  const at = text.toLowerCase().indexOf(part.toLowerCase());
  if (at < 0) return <>{text}</>;
  const end = at + part.length;
  return (
    <>
      {text.slice(0, at)}
      <mark>{text.slice(at, end)}</mark>
      {text.slice(end)}
    </>
  );
}
