import { CERTIFICATE_WARNING_DAYS, daysUntil, QUOTA_WARNING_RATIO } from "../../base/thresholds.ts";
import { type ClusterEvent, Inspect, type MemberState, type OverviewResponse } from "../../client/messages/mod.ts";
import { overview, overviewProblem } from "../cluster.ts";
import { type Commands, gateway, keelson, typescript } from "../parts/command.tsx";
import { FindingCard, PROBLEM, Remedy } from "../parts/findings.tsx";
import { count, counted, duration, id, ms, percent, sentence, size, time } from "../parts/format.ts";
import { Icon, Tag } from "../parts/icons.tsx";
import { Fact, Head, Meter, Table } from "../parts/screen.tsx";
import { Spark } from "../parts/charts/spark.tsx";
import { useLoaded } from "../parts/use_loaded.ts";
import { href } from "../route.ts";
import { etcd, mayMonitor, who } from "../session.ts";

const ROLES = ["Unreachable", "Leader", "Follower", "Learner", "Candidate"] as const;

/** The number of recent events that are listed. */
const EVENTS_SHOWN = 10;
const SPARK_MS = 15_000;

function commands(): Commands {
  return {
    keelson: `${keelson()} endpoint status --cluster -w table\n${keelson()} endpoint health --cluster`,
    curl: gateway("maintenance/status", {}),
    typescript: typescript(
      "for await (const overview of etcd.stream(Inspect.overview, {})) console.log(overview.summary);",
      "Inspect",
    ),
  };
}

export function Overview() {
  const state = overview.value;
  return (
    <>
      <Head title="Overview" commands={commands()} />
      {state === undefined
        ? (
          <div class="body">
            <p class="quiet">Loading</p>
          </div>
        )
        : <State state={state} />}
    </>
  );
}

function State({ state }: { readonly state: OverviewResponse }) {
  const { members, quota } = state;
  // A finding about the whole cluster repeats the summary, so only its remedy is shown.
  const whole = state.findings.find(({ code }) => code === "CONFLICT" || code === "CLUSTER_DOWN");
  const others = state.findings.filter((finding) => finding !== whole);
  const findings = [...new Set(others.map(({ code }) => code))].map((code) =>
    others.filter((one) => one.code === code)
  );
  const calls = members.reduce((sum, member) => sum + member.calls_per_second, 0);
  const share = quota === undefined || quota.limit === 0n ? 0 : Number(quota.used) / Number(quota.limit);
  const isStale = overviewProblem.value !== "";
  const isBad = isStale || !state.is_healthy || state.findings.some(({ severity }) => severity === PROBLEM);
  return (
    <div class="body">
      <p class={`verdict ${isBad ? "bad" : "good"}`} role="status">
        <Icon name={isBad ? "bad" : "good"} />
        {isStale && "Last known state: "}
        {state.summary}
      </p>
      {whole !== undefined && <Remedy text={whole.remedy} />}
      <section class="section">
        <h2>Members</h2>
        <Table
          label="Members"
          titles={["Name and ID", "Address", "Role", "Program"]}
          heads={
            <>
              <th class="number">Lag</th>
              <th class="number">fsync p99</th>
              <th class="number">Data</th>
              <th class="number">Memory</th>
              <th class="number">Req/s</th>
              <th class="number">Uptime</th>
              <th class="number">Certificate</th>
            </>
          }
        >
          {members.map((member) => <Member key={member.member_id} member={member} />)}
        </Table>
      </section>
      {findings.length > 0 && (
        <ul class="findings" aria-label="Findings">
          {findings.map((group, index) => <FindingCard key={index} group={group} />)}
        </ul>
      )}
      <dl class="figures">
        <Fact name={mayMonitor.value ? "Keys" : "Keys you can read"}>
          <a href={href("keys")}>{count(state.key_count)}</a>
        </Fact>
        <Fact name="Revision">{count(state.revision)}</Fact>
        {state.history_age_ms > 0n && (
          <Fact name="History reaches back">{duration(Math.ceil(Number(state.history_age_ms) / 1000))}</Fact>
        )}
        <div>
          <dt>Requests per second</dt>
          <dd>{count(Math.round(calls))}</dd>
          <dd>
            <CallsSpark />
          </dd>
        </div>
        {quota !== undefined && (
          <div>
            <dt>Space</dt>
            <dd>{size(quota.used)}</dd>
            <dd class="small quiet">
              {quota.limit === 0n ? "no quota" : `${percent(quota.used, quota.limit)} of ${size(quota.limit)}`}
            </dd>
            {quota.limit > 0n && (
              <dd>
                <Meter
                  label={`${percent(quota.used, quota.limit)} of the quota is used`}
                  parts={[[share, share >= QUOTA_WARNING_RATIO ? "bad" : "all"]]}
                />
              </dd>
            )}
          </div>
        )}
      </dl>
      {state.autopilot_events.length > 0 && <Events title="Autopilot" events={state.autopilot_events} />}
      {state.events.length > 0 && <Events title="Recent events" events={state.events.slice(0, EVENTS_SHOWN)} />}
      {state.events.length > EVENTS_SHOWN && <p class="quiet small">Only the last {EVENTS_SHOWN} events are listed.</p>}
      <p class="quiet small">
        Cluster {id(state.cluster_id)}, Keelson {who.value?.version}, compatible with etcd {who.value?.etcd_version}
      </p>
    </div>
  );
}

/** A sparkline of the last hour's request rate on the member that serves this page. */
function CallsSpark() {
  const { value: series } = useLoaded((signal) => etcd.call(Inspect.series, {}, { signal }), [], SPARK_MS);
  const line = series?.lines.find(({ name }) => name === "calls_per_second");
  return <Spark values={line?.values ?? []} />;
}

function Member({ member }: { readonly member: MemberState }) {
  const role = member.is_learner ? "Learner" : ROLES[member.role] ?? "";
  return (
    <tr>
      <td class="nowrap">
        <strong>{member.name || "(not started)"}</strong>
        <div class="mono quiet small">{id(member.member_id)}</div>
      </td>
      <td class="small">{member.client_urls.map((url) => <div key={url} class="nowrap">{url}</div>)}</td>
      {!member.is_up
        ? (
          <td colSpan={9}>
            <Tag kind="bad" text={sentence(member.problem)} />
          </td>
        )
        : (
          <>
            <td>{role}</td>
            <td class="nowrap">
              {member.is_keelson ? "Keelson" : "etcd"}
              <div class="quiet small">
                {member.is_keelson ? member.keelson_version : member.version}
              </div>
            </td>
            {member.is_keelson
              ? <Statistics member={member} />
              : <td colSpan={7} class="quiet">etcd reports no statistics here</td>}
          </>
        )}
    </tr>
  );
}

function Statistics({ member }: { readonly member: MemberState }) {
  const certificateDays = daysUntil(Number(member.certificate_end_ms), Date.now());
  return (
    <>
      <td class="number">{member.entries_behind === 0n ? "–" : count(member.entries_behind)}</td>
      <td class="number">{member.sync_p99_ms === 0 ? "–" : ms(member.sync_p99_ms)}</td>
      <td class="number">{size(member.data_size)}</td>
      <td class="number">{size(member.memory_size)}</td>
      <td class="number">{count(Math.round(member.calls_per_second))}</td>
      <td class="number">{duration((Date.now() - Number(member.start_ms)) / 1000)}</td>
      <td class="number">
        {member.certificate_end_ms === 0n
          ? "–"
          : certificateDays < CERTIFICATE_WARNING_DAYS
          ? <Tag kind="warn" text={certificateDays < 0 ? "Expired" : counted(certificateDays, "day")} />
          : counted(certificateDays, "day")}
      </td>
    </>
  );
}

function Events({ title, events }: { readonly title: string; readonly events: readonly ClusterEvent[] }) {
  return (
    <section class="section">
      <h2>{title}</h2>
      <ul class="links" aria-label={title}>
        {events.map(({ time_ms: timeMs, text, severity }, index) => (
          <li key={index}>
            <span class="quiet small">{time(timeMs)}</span>{" "}
            {severity === 0 ? text : <span class={severity === PROBLEM ? "tag bad" : "tag warn"}>{text}</span>}
          </li>
        ))}
      </ul>
    </section>
  );
}
