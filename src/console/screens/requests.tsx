import { type Signal, signal } from "@preact/signals";
import { useState } from "preact/hooks";
import { equalBytes } from "../../base/bytes.ts";
import { Inspect, type Phases, type SlowCall } from "../../client/messages/mod.ts";
import { prefixEnd, STATUS_NAMES } from "../../client/mod.ts";
import { Kept } from "../kept.ts";
import { argument, type Commands, curlCall, keelson, typescript } from "../parts/command.tsx";
import { follow } from "../parts/follow.ts";
import { counted, ms, shortTime, size, time } from "../parts/format.ts";
import { lazy } from "../parts/lazy.tsx";
import { shownKey } from "../parts/names.ts";
import { Rows } from "../parts/rows.tsx";
import { Choice, Empty, Head, Meter, Problem } from "../parts/screen.tsx";
import { useRunning } from "../parts/use_loaded.ts";
import { go, href, route } from "../route.ts";
import { mayMonitor } from "../session.ts";
import { Busiest } from "./busiest.tsx";

const Clients = lazy(async () => (await import("./clients.tsx")).Clients);

const CALLS_MAX = 1000;

interface CallRow {
  readonly number: number;
  readonly call: SlowCall;
}

function commandsOf(): Commands {
  return {
    curl: curlCall(Inspect.slowCalls, {}, true),
    typescript: typescript(
      "for await (const call of etcd.stream(Inspect.slowCalls, {})) console.log(call.method, call.duration_ms);",
      "Inspect",
    ),
  };
}

/** `name` stands in the URL. All views but the first are for monitors. */
const VIEWS = [
  { name: "", title: "Slow requests", View: SlowRequests, commands: commandsOf },
  { name: "busiest", title: "Busiest clients and keys", View: Busiest, commands: topCommands },
  { name: "clients", title: "Connected clients", View: Clients, commands: clientsCommands },
] as const;

export function Requests() {
  const wanted = mayMonitor.value ? route.value.get("view") : "";
  const { title, View, commands } = VIEWS.find(({ name }) => name === wanted) ?? VIEWS[0];
  return (
    <>
      <Head title="Requests" commands={commands()}>
        {mayMonitor.value && (
          <Choice
            label="What is shown"
            names={VIEWS.map((view) => view.title)}
            chosen={title}
            onChoose={(chosen) => go("requests", { view: VIEWS.find((view) => view.title === chosen)!.name })}
          />
        )}
      </Head>
      <View />
    </>
  );
}

function topCommands(): Commands {
  const program = "for await (const { clients } of etcd.stream(Inspect.top, {})) console.table(clients);";
  return {
    keelson: `${keelson()} top`,
    curl: curlCall(Inspect.top, {}, true),
    typescript: typescript(program, "Inspect"),
  };
}

function clientsCommands(): Commands {
  const filter = route.value.get("filter");
  return {
    keelson: `${keelson()} clients ${filter && argument(filter.replaceAll("\\", "\\\\"))}`.trimEnd(),
    curl: curlCall(Inspect.clients, { filter }),
    typescript: typescript(`console.log(await etcd.call(Inspect.clients, ${JSON.stringify({ filter })}));`, "Inspect"),
  };
}

const keptCalls = new Kept<Signal<readonly CallRow[]>>(1);
const keptChoice = new Kept<Signal<CallRow | undefined>>(1);

function SlowRequests() {
  const shown = keptCalls.get("", () => signal([]));
  const choice = keptChoice.get("", () => signal(undefined));
  const calls = shown.value;
  const chosen = choice.value;
  const [problem, setProblem] = useState("");
  useRunning((signal) => {
    let seen = shown.value;
    let number = seen[0]?.number ?? 0;
    let isDue = false;
    const draw = () => {
      isDue = false;
      if (!signal.aborted) shown.value = seen;
    };
    follow(Inspect.slowCalls, {}, signal, (call) => {
      // Skip duplicates, because the server sends the recent calls again after a reconnect.
      const isKnown = seen.some((other) =>
        other.call.time_ms === call.time_ms && other.call.remote === call.remote &&
        other.call.duration_ms === call.duration_ms
      );
      if (isKnown) return;
      seen = [{ number: ++number, call }, ...seen.slice(0, CALLS_MAX - 1)];
      setProblem("");
      if (!isDue) requestAnimationFrame(draw);
      isDue = true;
    }, setProblem);
  }, []);
  return (
    <div class={`split${chosen === undefined ? "" : " chosen"}`}>
      <section class="list" aria-label="Slow requests">
        <div class="tools">
          <span class="quiet" role="status">
            {counted(calls.length, "recent slow request")}{" "}
            of this member{calls.length === CALLS_MAX && "; older ones are dropped"}
          </span>
        </div>
        <Problem text={problem} />
        {calls.length === 0
          ? problem === "" && (
            <Empty title="No slow requests">
              <p>Requests that take longer than --warning-unary-request-duration on this member appear here.</p>
            </Empty>
          )
          : (
            <Rows
              label="Slow requests, newest first"
              head={
                <>
                  <span class="c6">Time</span>
                  <span class="c7">Request</span>
                  <span class="cut">Keys</span>
                  <span class="c4 number push">Latency</span>
                </>
              }
              rows={calls}
              chosen={chosen === undefined ? -1 : calls.findIndex(({ number }) => number === chosen.number)}
              nameOf={({ number }) => String(number)}
              onChoose={(row) => choice.value = row}
              draw={({ call }) => (
                <>
                  <span class="quiet small c6">{shortTime(call.time_ms)}</span>
                  <span class="c7 cut">{nameOf(call)}</span>
                  <span class="mono cut">{keysOf(call)}</span>
                  <span class="c4 number push">{ms(call.duration_ms)}</span>
                </>
              )}
            />
          )}
      </section>
      <section class="detail" aria-label="Selected request">
        {chosen === undefined
          ? calls.length > 0 && <Empty title="Select a request to see its latency breakdown" />
          : <CallView call={chosen.call} onClose={() => choice.value = undefined} />}
      </section>
    </div>
  );
}

/** The last part of the RPC's path, such as "Range". */
function nameOf({ method }: SlowCall): string {
  return method.slice(method.lastIndexOf("/") + 1);
}

function keysOf({ key, range_end: end }: SlowCall): string {
  if (key.length === 0) return "";
  if (end.length === 0) return shownKey(key);
  const isFirst = key.length === 1 && key[0] === 0;
  const isLast = end.length === 1 && end[0] === 0;
  if (isFirst && isLast) return "all keys";
  if (equalBytes(end, prefixEnd(key))) return `${shownKey(key)}…`;
  return `${isFirst ? "the first key" : shownKey(key)} … ${isLast ? "the last key" : shownKey(end)}`;
}

const PHASES: readonly (readonly [name: keyof Phases, text: string, className: string])[] = [
  ["queue_ms", "Queued", "third"],
  ["disk_ms", "WAL write and fsync", "first"],
  ["quorum_ms", "Waiting for a quorum", "second"],
  ["apply_ms", "Applied", "fourth"],
  ["sending_ms", "Sending the response", "fifth"],
];

function CallView({ call, onClose }: { readonly call: SlowCall; readonly onClose: () => void }) {
  const { phases, key, range_end: end } = call;
  const longest = phases && PHASES.reduce((most, phase) => phases[phase[0]] > phases[most[0]] ? phase : most);
  return (
    <>
      <button type="button" class="back" onClick={onClose}>All requests</button>
      <div class="title">
        <h2>{nameOf(call)}: {ms(call.duration_ms)}</h2>
      </div>
      <dl class="pairs">
        <dt>When</dt>
        <dd>{time(call.time_ms)}</dd>
        <dt>Method</dt>
        <dd class="mono wrap">{call.method}</dd>
        {key.length > 0 && (
          <>
            <dt>Keys</dt>
            <dd class="mono wrap">
              {end.length === 0 ? <a href={href("keys", { key: shownKey(key) })}>{keysOf(call)}</a> : keysOf(call)}
            </dd>
          </>
        )}
        <dt>User</dt>
        <dd>{call.user || <span class="quiet">unauthenticated</span>}</dd>
        <dt>Client</dt>
        <dd class="mono">{call.remote}</dd>
        <dt>Request</dt>
        <dd>{size(call.request_size)}</dd>
        <dt>Response</dt>
        <dd>
          {call.code === 0
            ? size(call.response_size)
            : <span class="tag bad">{STATUS_NAMES[call.code] ?? call.code}</span>}
        </dd>
      </dl>
      {phases !== undefined && longest !== undefined && (
        <section class="section">
          <h3>Latency breakdown</h3>
          <Meter
            label={`Largest part: ${longest[1]}`}
            parts={PHASES.map(([name, , className]) => [phases[name] / Math.max(1, call.duration_ms), className])}
          />
          <dl class="legend stacked">
            {PHASES.map(([name, text, className]) => (
              <div key={name}>
                <dt>
                  <i class={className} />
                  {text}
                </dt>
                <dd>{ms(phases[name])}</dd>
              </div>
            ))}
          </dl>
        </section>
      )}
    </>
  );
}
