import { useEffect } from "preact/hooks";
import { clip, contains, prefixSpan } from "../../base/key_spans.ts";
import { prefixRange } from "../../client/mod.ts";
import { Kept } from "../kept.ts";
import {
  argument,
  base64,
  type Commands,
  gateway,
  keelson,
  keyLiteral,
  plainHttp,
  typescript,
  watchCommand,
} from "../parts/command.tsx";
import { excerptOf } from "../../client/inspect/mod.ts";
import { Diff } from "../parts/diff.tsx";
import { count, counted, shortTime, time } from "../parts/format.ts";
import { keyBytes } from "../../base/text/key_text.ts";
import { shownKey } from "../parts/names.ts";
import { Rows } from "../parts/rows.tsx";
import { CommittedInput, Empty, Head, Problem } from "../parts/screen.tsx";
import { useEvery } from "../parts/use_loaded.ts";
import { Value } from "../parts/value.tsx";
import { href, replace, route } from "../route.ts";
import { permitted } from "../session.ts";
import { type EventRow, Feed } from "./watch_feed.ts";

/** The maximum number of separate key ranges that are watched. */
const RANGES_MAX = 100;
/** The number of prefixes and keys whose events are kept. */
const FEEDS_MAX = 3;
/** How often the times of new events are read. */
const DATING_MS = 500;

const feeds = new Kept<Feed>(FEEDS_MAX, (feed) => feed.stop());

export function Watch() {
  const { getKey } = route.value;
  const key = getKey("key");
  const prefix = getKey("prefix");
  // A watch is refused unless its whole range is readable, so each readable part of the prefix gets its own.
  const span = prefixSpan(keyBytes(prefix));
  const parts = key !== "" || contains(permitted("read"), span) ? [] : clip(permitted("read"), span);
  const example = parts.length === 0 ? prefix : shownKey(parts[0].start);
  const spans = parts.length > 0 ? parts.slice(0, RANGES_MAX) : [span];
  const ranges = key === "" ? spans.map(({ start, end }) => ({ from: start, to: end })) : [{ key: keyBytes(key) }];
  const scope = JSON.stringify(ranges);
  const feed = feeds.get(scope, () => new Feed(ranges));
  useEffect(() => feed.enter(), [feed]);
  useEvery(DATING_MS, () => feed.date());
  const { events, total } = feed.shown.value;
  const chosen = feed.chosen.value;
  const isPaused = feed.isPaused.value;
  const problem = feed.problem.value;

  return (
    <>
      <Head title="Watch" commands={commandsOf(key, example)}>
        <button type="button" aria-pressed={isPaused} onClick={() => feed.togglePause()}>
          {isPaused ? "Resume" : "Pause"}
        </button>
      </Head>
      <div class={`split wide${chosen === undefined ? "" : " chosen"}`}>
        <section class="list" aria-label="Events">
          <div class="tools">
            <label class="check grow">
              <span class="nowrap">{key === "" ? "Keys that begin with" : "The key"}</span>
              <CommittedInput
                class="mono grow"
                value={key || prefix}
                placeholder={parts.length > 0 ? "all that you may read" : "all keys"}
                spellcheck={false}
                onCommit={(text) => replace("watch", key === "" ? { prefix: text } : { key: text })}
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
          {feed.gap.value !== "" && <p class="tools" role="status">{feed.gap.value}</p>}
          {parts.length > RANGES_MAX && (
            <Problem text={`Only the first ${RANGES_MAX} of your ${count(parts.length)} key ranges are watched.`} />
          )}
          {events.length === 0 && problem === ""
            ? feed.isBegun.value && (
              <Empty title="No events yet">
                <p>
                  Every change of {key || (prefix === "" ? "any key" : `a key below ${prefix}`)}
                  {parts.length > 0 && " that you may read"} appears here.
                </p>
                {permitted("write").length > 0 && (
                  <pre
                    class="code"
                    tabIndex={0}
                  >{`${keelson()} put ${argument(key || `${example}hello`)} "$(date)"`}</pre>
                )}
              </Empty>
            )
            : (
              <Rows
                label="Events, newest first"
                scope={scope}
                head={
                  <>
                    <span class="c6 optional">Time</span>
                    <span class="c5">Change</span>
                    <span>Key</span>
                    <span class="push optional">Value</span>
                  </>
                }
                rows={events}
                chosen={chosen === undefined ? -1 : events.findIndex(({ number }) => number === chosen.number)}
                nameOf={({ number }) => String(number)}
                onChoose={(event) => feed.chosen.value = event}
                draw={(event) => (
                  <>
                    <span class="quiet small c6 optional">
                      {event.timeMs.value ? shortTime(event.timeMs.value) : ""}
                    </span>
                    <KindOf event={event} />
                    <span class="mono cut keeps-end" title={event.name}>{event.name}</span>
                    <span class="mono quiet cut rest optional">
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
            : <EventView key={chosen.number} event={chosen} onClose={() => feed.chosen.value = undefined} />}
        </section>
      </div>
    </>
  );
}

function KindOf({ event: { value, isCreation } }: { readonly event: EventRow }) {
  if (value === undefined) return <span class="tag bad c5">Deleted</span>;
  return isCreation ? <span class="tag good c5">Created</span> : <span class="tag c5">Changed</span>;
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
        <KindOf event={event} /> at revision {count(revision)}
        {event.timeMs.value ? `, ${time(event.timeMs.value)}` : ""}
      </p>
      <div class="tools">
        <a class="button" href={href("keys", { key: name })}>Current value</a>
        <a class="button" href={href("history", { key: name })}>History</a>
      </div>
      {previous === undefined
        ? value && <Value keyName={name} value={value} />
        : <Diff keyName={name} before={previous} after={value} />}
    </>
  );
}

function commandsOf(key: string, prefix: string): Commands {
  const { key: from, range_end: to } = prefixRange(keyBytes(prefix));
  const create_request = key === "" ? { key: base64(from), range_end: base64(to) } : { key: base64(keyBytes(key)) };
  return {
    keelson: key === "" ? watchCommand(prefix, "--prefix --prev-kv") : watchCommand(key, "--prev-kv"),
    curl: plainHttp(key === "" ? "prefix" : "key", keyBytes(key || prefix), "watch") ??
      gateway("watch", { create_request }, true),
    typescript: typescript(
      `for await (const event of etcd.watch(${
        key === "" ? keyLiteral(prefix) : `{ key: ${keyLiteral(key)} }`
      })) {\n  console.log(event);\n}`,
    ),
  };
}
