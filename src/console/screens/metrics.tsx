import { useEffect, useRef, useState } from "preact/hooks";
import { Inspect, type MemberState, type SeriesResponse } from "../../client/messages/mod.ts";
import { overview } from "../cluster.ts";
import type { ChartLine } from "../parts/charts/chart.ts";
import { type Commands, curlCall, typescript, word } from "../parts/command.tsx";
import { count, id, ms, size, time } from "../parts/format.ts";
import { Choice, Empty, Head, Problem } from "../parts/screen.tsx";
import { isDark } from "../parts/theme.ts";
import { useLoaded } from "../parts/use_loaded.ts";
import { replace, route } from "../route.ts";
import { etcd, explain, who } from "../session.ts";

const REFRESH_MS = 15_000;
const SPANS = ["An hour", "A day"] as const;

interface ChartPlan {
  readonly title: string;
  /** Maps each series' name in the response to its label in the chart. */
  readonly lines: Readonly<Record<string, string>>;
}

const CHARTS: readonly ChartPlan[] = [
  { title: "Requests", lines: { calls_per_second: "All", failed_calls_per_second: "Failed" } },
  {
    title: "Key operations",
    lines: { ranges_per_second: "Read", puts_per_second: "Put", deletes_per_second: "Deleted" },
  },
  {
    title: "Request latency, p99",
    lines: { put_p99_ms: "Put", txn_p99_ms: "Txn", range_p99_ms: "Read" },
  },
  { title: "WAL fsync latency, p99", lines: { sync_p99_ms: "Sync" } },
  { title: "Memory", lines: { memory_bytes: "Memory" } },
  { title: "CPU usage, of one core", lines: { processors: "Cores" } },
  { title: "Space", lines: { data_bytes: "Data", file_bytes: "Database file" } },
  {
    title: "Network throughput",
    lines: { sent_bytes_per_second: "Sent", received_bytes_per_second: "Received" },
  },
  { title: "Open watchers", lines: { watchers: "All", slow_watchers: "Behind" } },
  { title: "Watch events", lines: { events_per_second: "Events" } },
  { title: "Number of keys", lines: { keys: "Keys" } },
  { title: "Open connections", lines: { connections: "Connections" } },
  { title: "Leader changes since the start", lines: { leader_changes: "Since the start" } },
];

/** Chooses a formatter by the unit in a series' name. A series without a unit is a plain count. */
function formatOf(name: string): (value: number) => string {
  const plain = (value: number) => value < 10 ? String(Number(value.toPrecision(2))) : count(Math.round(value));
  if (name.endsWith("_ms")) return ms;
  if (name === "processors") return (value) => `${plain(100 * value)} %`;
  const amount = name.includes("_bytes") ? size : plain;
  return name.endsWith("_per_second") ? (value) => `${amount(value)}/s` : amount;
}

export function Metrics() {
  const { get } = route.value;
  const isDay = get("span") === "day";
  // A member that is down stays in the list, although its program is then unknown.
  const members = overview.value?.members.filter((member) => member.is_keelson || !member.is_up) ?? [];
  // Behind a load balancer, `who` alternates between members.
  const [firstId] = useState(who.value!.member_id);
  const shownId = get("member") || id(firstId);
  const shown = members.find((member) => id(member.member_id) === shownId);
  const { value: series, problem } = useLoaded(
    async (signal) =>
      shown?.is_up
        ? await etcd.call(Inspect.series, { is_day: isDay, member_id: shown.member_id }, { signal })
        : undefined,
    [isDay, shownId, shown?.is_up],
    REFRESH_MS,
  );
  const [cursor, setCursor] = useState<number>();
  const isEmpty = series !== undefined &&
    !series.lines.some(({ values }) => values.some((value) => !Number.isNaN(value)));
  return (
    <>
      <Head
        title="Metrics"
        sub={series !== undefined && cursor !== undefined &&
          time(Number(series.start_ms) + cursor * Number(series.step_ms))}
        commands={commandsOf(isDay, shown?.member_id === firstId ? undefined : shown)}
      >
        {members.some((member) => member !== shown) && (
          <select
            aria-label="Member"
            value={shownId}
            onChange={(event) => replace("metrics", { span: get("span"), member: event.currentTarget.value })}
          >
            {members.map(({ member_id, name }) => (
              <option key={member_id} value={id(member_id)}>{name || id(member_id)}</option>
            ))}
          </select>
        )}
        <Choice
          label="Time range"
          names={SPANS}
          chosen={SPANS[isDay ? 1 : 0]}
          onChoose={(span) => replace("metrics", { span: span === SPANS[1] ? "day" : "", member: get("member") })}
        />
      </Head>
      <div class="body">
        <Problem text={problem} />
        {overview.value !== undefined && !shown?.is_up && (
          <Empty
            title={shown ? `${shown.name || shownId} ${shown.problem}` : `No Keelson member has the ID ${shownId}`}
          />
        )}
        {isEmpty
          ? (
            <Empty title="No data yet">
              <p>The first values appear {isDay ? "a minute" : "a few seconds"} after the member has started.</p>
            </Empty>
          )
          : series !== undefined && (
            <div class="charts">
              {CHARTS.filter(({ lines }) => series.lines.some(({ name }) => name in lines)).map((plan) => (
                <Chart key={plan.title} plan={plan} series={series} cursor={cursor} onCursor={setCursor} />
              ))}
            </div>
          )}
      </div>
    </>
  );
}

interface ChartProps {
  readonly plan: ChartPlan;
  readonly series: SeriesResponse;
  readonly cursor: number | undefined;
  readonly onCursor: (index: number | undefined) => void;
}

function Chart({ plan, series, cursor, onCursor }: ChartProps) {
  const host = useRef<HTMLDivElement>(null);
  const [problem, setProblem] = useState("");
  const lines = Object.keys(plan.lines).flatMap((wanted) => series.lines.filter(({ name }) => name === wanted));
  const format = formatOf(lines[0].name);
  useEffect(() => {
    let close = () => {};
    let isClosed = false;
    const drawn: ChartLine[] = lines.map(({ name, values }) => ({ label: plan.lines[name], values }));
    import("../parts/charts/chart.ts").then(({ drawChart }) => {
      if (isClosed) return;
      const startMs = Number(series.start_ms);
      const stepMs = Number(series.step_ms);
      close = drawChart(host.current!, { startMs, stepMs, lines: drawn, format, onCursor });
    }, (error) => setProblem(explain(error)));
    return () => {
      isClosed = true;
      close();
    };
  }, [series, isDark.value]);
  return (
    <section class="chart" aria-label={plan.title}>
      <div class="tools">
        <h2>{plan.title}</h2>
        <dl class="legend push">
          {lines.map(({ name, values }, index) => {
            const value = values[cursor ?? values.length - 1];
            return (
              <div key={name}>
                <dt>
                  {lines.length > 1 && (
                    <>
                      <i class={`line${index}`} />
                      {plan.lines[name]}
                    </>
                  )}
                </dt>
                <dd>{value === undefined || Number.isNaN(value) ? "–" : format(value)}</dd>
              </div>
            );
          })}
        </dl>
      </div>
      <Problem text={problem} />
      <div ref={host} aria-hidden="true" />
    </section>
  );
}

/** `other` is the chosen member, unless that is the one that serves this page. */
function commandsOf(isDay: boolean, other: MemberState | undefined): Commands {
  const request = { ...isDay && { isDay }, ...other && { memberId: String(other.member_id) } };
  const url = other?.client_urls.find((each) => /^https?:/.test(each)) ?? location.origin;
  const member = other === undefined ? "" : `, member_id: ${other.member_id}n`;
  return {
    curl: `${curlCall(Inspect.series, request)}\ncurl ${word(`${url}/metrics`)}`,
    typescript: typescript(
      `const { lines } = await etcd.call(Inspect.series, { is_day: ${isDay}${member} });`,
      "Inspect",
    ),
  };
}
