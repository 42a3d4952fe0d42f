import { useEffect, useRef, useState } from "preact/hooks";
import { clip, contains, prefixSpan } from "../../base/key_spans.ts";
import { prefixRange, type WatchEvent } from "../../client/mod.ts";
import { base64, type Commands, gateway, keelson, plainHttp, typescript, word } from "../parts/command.tsx";
import { excerptOf } from "../../client/inspect/mod.ts";
import { Diff } from "../parts/diff.tsx";
import { count, counted, shortTime, time } from "../parts/format.ts";
import { keyBytes, keyText } from "../../base/text/key_text.ts";
import { Recent } from "../parts/recent.ts";
import { Rows } from "../parts/rows.tsx";
import { Empty, Head, Problem } from "../parts/screen.tsx";
import { useLatest, useRunning } from "../parts/use_loaded.ts";
import { Value } from "../parts/value.tsx";
import { href, replace, route } from "../route.ts";
import { etcd, explain, permitted } from "../session.ts";

const EVENTS_MAX = 1000;
/** The maximum total size in bytes of the retained events' values. */
const EVENTS_SIZE_MAX = 50_000_000;
/** The maximum number of separate key ranges that are watched. */
const RANGES_MAX = 100;
const NOTHING = new Uint8Array(0);

interface EventRow {
  /** A sequence number that identifies the event. */
  readonly number: number;
  readonly name: string;
  readonly timeMs: number;
  readonly revision: number;
  readonly value: Uint8Array | undefined;
  readonly previous: Uint8Array | undefined;
}

function rowOf(event: Exclude<WatchEvent, { type: "reset" }>, number: number): EventRow {
  const isPut = event.type === "put";
  return {
    number,
    name: keyText(isPut ? event.entry.keyBytes : event.keyBytes),
    timeMs: Date.now(),
    revision: event.revision,
    value: isPut ? event.entry.bytes : undefined,
    previous: event.previous?.bytes,
  };
}

export function Watch() {
  const { get } = route.value;
  const key = get("key");
  const prefix = get("prefix");
  const [events, setEvents] = useState<readonly EventRow[]>([]);
  const [total, setTotal] = useState(0);
  const [chosen, setChosen] = useState<EventRow>();
  const [isPaused, setPaused] = useState(false);
  const [problem, setProblem] = useState("");
  const [isBegun, setBegun] = useState(false);
  const paused = useLatest(isPaused);
  const drawNow = useRef(() => {});
  // A watch is refused unless its whole range is readable, so each readable part of the prefix gets its own.
  const span = prefixSpan(keyBytes(prefix));
  const parts = key !== "" || contains(permitted("read"), span) ? [] : clip(permitted("read"), span);
  const example = parts.length === 0 ? prefix : keyText(parts[0].start);

  useRunning(async (signal) => {
    const recent = new Recent<EventRow>(EVENTS_MAX, EVENTS_SIZE_MAX);
    let number = 0;
    let isDue = false;
    const draw = () => {
      isDue = false;
      if (paused.current || signal.aborted) return;
      setEvents(recent.newestFirst());
      setTotal(number);
    };
    drawNow.current = draw;
    setEvents([]);
    setTotal(0);
    setChosen(undefined);
    setProblem("");
    setBegun(false);
    const ranges = parts.length > 0
      ? parts.slice(0, RANGES_MAX).map(({ start, end }) => ({ from: start, to: end }))
      : [key === "" ? keyBytes(prefix) : { key: keyBytes(key) }];
    const watches = ranges.map((range) => etcd.watch(range, { signal, hasPrevious: true }));
    Promise.all(watches.map(({ begun }) => begun)).then(() => signal.aborted || setBegun(true), () => {});
    await Promise.all(watches.map(async (watch) => {
      for await (const event of watch) {
        if (event.type === "reset") {
          setProblem("Some events are missing, because they were compacted before they arrived.");
          continue;
        }
        const next = rowOf(event, ++number);
        recent.add(next, (next.value?.length ?? 0) + (next.previous?.length ?? 0));
        // Render at most once per animation frame, however many events arrive.
        if (!isDue) requestAnimationFrame(draw);
        isDue = true;
      }
    })).catch((error) => signal.aborted || setProblem(explain(error)));
  }, [key, prefix, JSON.stringify(parts)]);
  useEffect(() => {
    if (!isPaused) drawNow.current();
  }, [isPaused]);

  return (
    <>
      <Head title="Watch" commands={commandsOf(key, example)}>
        <button type="button" aria-pressed={isPaused} onClick={() => setPaused(!isPaused)}>
          {isPaused ? "Resume" : "Pause"}
        </button>
      </Head>
      <div class={`split${chosen === undefined ? "" : " chosen"}`}>
        <section class="list" aria-label="Events">
          <div class="tools">
            <label class="check grow">
              <span class="nowrap">{key === "" ? "Keys that begin with" : "The key"}</span>
              <input
                class="mono grow"
                value={key || prefix}
                placeholder={parts.length > 0 ? "all that you may read" : "all keys"}
                spellcheck={false}
                onChange={(event) => replace("watch", { prefix: event.currentTarget.value })}
              />
            </label>
            <span class="quiet" role="status">
              {isPaused
                ? "Paused"
                : total > events.length
                ? `The last ${count(events.length)} of ${count(total)}`
                : counted(total, "event")}
            </span>
          </div>
          <Problem text={problem} />
          {parts.length > RANGES_MAX && (
            <Problem text={`Only the first ${RANGES_MAX} of your ${count(parts.length)} key ranges are watched.`} />
          )}
          {events.length === 0 && problem === ""
            ? isBegun && (
              <Empty title="No events yet">
                <p>
                  Every change of {key || (prefix === "" ? "any key" : `a key below ${prefix}`)}
                  {parts.length > 0 && " that you may read"} appears here.
                </p>
                {permitted("write").length > 0 && (
                  <pre class="code" tabIndex={0}>{`${keelson()} put ${word(key || `${example}hello`)} "$(date)"`}</pre>
                )}
              </Empty>
            )
            : (
              <Rows
                label="Events, newest first"
                head={
                  <>
                    <span class="c6">Time</span>
                    <span class="c5">Change</span>
                    <span>Key</span>
                    <span class="push">Value</span>
                  </>
                }
                rows={events}
                chosen={chosen === undefined ? -1 : events.findIndex(({ number }) => number === chosen.number)}
                nameOf={({ number }) => String(number)}
                onChoose={setChosen}
                draw={(event) => (
                  <>
                    <span class="quiet small c6">{shortTime(event.timeMs)}</span>
                    <KindOf event={event} />
                    <span class="mono cut">{event.name}</span>
                    <span class="mono quiet cut push">
                      {event.value === undefined ? "" : excerptOf(event.name, event.value)}
                    </span>
                  </>
                )}
              />
            )}
        </section>
        <section class="detail" aria-label="Selected event">
          {chosen === undefined
            ? <Empty title="Select an event to see what changed" />
            : <EventView key={chosen.number} event={chosen} onClose={() => setChosen(undefined)} />}
        </section>
      </div>
    </>
  );
}

function KindOf({ event: { value, previous } }: { readonly event: EventRow }) {
  if (value === undefined) return <span class="tag bad c5">Deleted</span>;
  return previous === undefined ? <span class="tag good c5">Created</span> : <span class="tag c5">Changed</span>;
}

function EventView({ event, onClose }: { readonly event: EventRow; readonly onClose: () => void }) {
  const { name, revision, value, previous } = event;
  return (
    <>
      <button type="button" class="back" onClick={onClose}>All events</button>
      <div class="title">
        <h2 class="mono wrap">{name}</h2>
      </div>
      <p class="tools">
        <KindOf event={event} /> at revision {count(revision)}, {time(event.timeMs)}
      </p>
      <div class="tools">
        <a class="button" href={href("keys", { key: name })}>Current value</a>
        <a class="button" href={href("history", { key: name })}>History</a>
      </div>
      {previous === undefined && value !== undefined
        ? <Value keyName={name} value={value} />
        : <Diff keyName={name} before={previous ?? NOTHING} after={value ?? NOTHING} />}
    </>
  );
}

function commandsOf(key: string, prefix: string): Commands {
  const range = key === "" ? `${word(prefix) || '""'} --prefix` : word(key);
  const { key: from, range_end: to } = prefixRange(keyBytes(prefix));
  const create_request = key === "" ? { key: base64(from), range_end: base64(to) } : { key: base64(keyBytes(key)) };
  return {
    keelson: `${keelson()} watch ${range} --prev-kv`,
    curl: plainHttp(key === "" ? "prefix" : "key", keyBytes(key || prefix), "watch") ??
      gateway("watch", { create_request }, true),
    typescript: typescript(
      `for await (const event of etcd.watch(${
        key === "" ? JSON.stringify(prefix) : `{ key: ${JSON.stringify(key)} }`
      })) {\n  console.log(event);\n}`,
    ),
  };
}
