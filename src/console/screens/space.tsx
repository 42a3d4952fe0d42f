import { useEffect, useRef, useState } from "preact/hooks";
import { Inspect, KV, Maintenance, type SpaceResponse, type Use } from "../../client/messages/mod.ts";
import { EtcdError } from "../../client/mod.ts";
import { overview } from "../cluster.ts";
import { ask } from "../parts/ask.tsx";
import { argument, base64, bytesLiteral, type Commands, curlCall, keelson, typescript } from "../parts/command.tsx";
import { FindingCard, isQuotaLow } from "../parts/findings.tsx";
import { readThroughOutages } from "../parts/follow.ts";
import { count, counted, percent, size, time } from "../parts/format.ts";
import { keyBytes } from "../../base/text/key_text.ts";
import { shownKey } from "../parts/names.ts";
import { Empty, Head, Meter, Problem, Table } from "../parts/screen.tsx";
import { useRunning } from "../parts/use_loaded.ts";
import { write, type Written } from "../parts/write.tsx";
import { writer } from "../parts/writer.ts";
import { href, route } from "../route.ts";
import { etcd, mayAdminister, who, writeCount } from "../session.ts";

/** Enum values of etcdserverpb.AlarmRequest. */
const DEACTIVATE = 2;
const NOSPACE = 1;

const ROWS_MAX = 100n;
/** The count is repeated once the quota's usage has fallen by this share. */
const OUTDATED_RATIO = 0.1;

export function Space() {
  const prefix = route.value.getKey("prefix");
  const [counting, setCounting] = useState(0);
  const recount = () => setCounting(counting + 1);
  const mayCompact = mayAdminister.value && overview.value !== undefined;
  return (
    <>
      <Head title="Space" commands={commandsOf(prefix)}>
        <button type="button" onClick={recount}>Refresh</button>
        {mayCompact && <button type="button" onClick={askToCompact}>Compact history</button>}
      </Head>
      <div class="body">
        <QuotaView />
        <Largest key={`${prefix} ${counting} ${writeCount.value}`} prefix={prefix} recount={recount} />
      </div>
    </>
  );
}

/** Everything here is live. What uses the space is not counted continuously, and so is shown apart, with its time. */
function QuotaView() {
  const { quota, findings = [] } = overview.value ?? {};
  if (quota === undefined) return null;
  const { limit, used, leases } = quota;
  const alarms = findings.filter(({ code }) => code === "ALARM_NOSPACE");
  return (
    <section class="section">
      <p class="verdict">
        {limit === 0n ? `${size(used)} used, no quota` : `${size(used)} of ${size(limit)} used`}
      </p>
      {limit > 0n && (
        <Meter
          label={`${percent(used, limit)} of the quota is used`}
          parts={[[Number(used) / Number(limit), isQuotaLow() ? "bad" : "all"]]}
        />
      )}
      {leases > 0n && <p class="quiet small">Leases take {size(leases)} of that.</p>}
      {alarms.length > 0 && (
        <ul class="findings">
          <FindingCard group={alarms}>
            {mayAdminister.value && (
              <p>
                <button type="button" onClick={() => write(disarm)}>Disarm the alarm</button>
              </p>
            )}
          </FindingCard>
        </ul>
      )}
    </section>
  );
}

async function disarm(): Promise<Written> {
  const read = async () => (await writer.call(Maintenance.alarm, { alarm: NOSPACE })).alarms;
  for (const alarm of await read()) await writer.call(Maintenance.alarm, { ...alarm, action: DEACTIVATE });
  if ((await read()).length > 0) return { text: "The alarm was raised again at once." };
  const quota = overview.value!.quota!;
  if (!isQuotaLow()) return { text: "The alarm is disarmed." };
  return {
    text: `The alarm is disarmed, but ${percent(quota.used, quota.limit)} of the quota is still used. ` +
      "It returns with the first write that does not fit.",
  };
}

function askToCompact(): void {
  const { revision } = overview.value!;
  ask({
    title: "Compact the history?",
    text: `All older values of all keys, up to revision ${
      count(revision)
    }, will be deleted permanently. Current values are not affected.`,
    action: "Compact the history",
    run: async () => {
      try {
        await writer.call(KV.compact, { revision });
      } catch (error) {
        if (!(error instanceof EtcdError) || error.reason !== "REQUIRED_REVISION_HAS_BEEN_COMPACTED") throw error;
        return { text: `The history before revision ${count(revision)} is already compacted.` };
      }
      return { text: `Compacted the history before revision ${count(revision)}. The space is freed shortly.` };
    },
  });
}

function Largest({ prefix, recount }: { readonly prefix: string; readonly recount: () => void }) {
  const [response, setResponse] = useState<SpaceResponse>();
  const [problem, setProblem] = useState("");
  const [startMs, setStartMs] = useState(Date.now);
  const used = Number(overview.value?.quota?.used);
  const usedMax = useRef(0);
  if (used > usedMax.current) usedMax.current = used;
  // The usage falls a moment after a compaction, so it does not tell whether this count came before or after that.
  const hasShrunk = used < (1 - OUTDATED_RATIO) * usedMax.current;
  useEffect(() => void (hasShrunk && recount()), [hasShrunk]);
  useRunning((signal) =>
    readThroughOutages(signal, async () => {
      const ms = Date.now();
      for await (const next of etcd.stream(Inspect.space, { prefix: keyBytes(prefix), limit: ROWS_MAX }, { signal })) {
        setStartMs(ms);
        setResponse(next);
        setProblem("");
      }
    }, setProblem), []);
  const folders = prefix.match(/[^/]*\//gy) ?? [];
  const largest = response?.uses[0];
  const whole = largest === undefined ? 1 : Number(largest.live_size + largest.history_size) || 1;
  return (
    <section class="section" aria-labelledby="largest">
      <div class="tools">
        <h2 id="largest">
          <a href={href("space")}>All keys</a>
          {folders.map((folder, index) => (
            <span key={index}>
              {" / "}
              <a class="mono" href={href("space", { prefix: folders.slice(0, index + 1).join("") })}>
                {folder.slice(0, -1) || "/"}
              </a>
            </span>
          ))}
        </h2>
        <span class="quiet push" role="status">
          {problem === "" && (response === undefined ? "Counting" : progressOf(response))}
        </span>
      </div>
      <p class="quiet small">
        Counted at {time(startMs)}
        {!who.value!.is_admin && ", among the keys that you may read"}.
        {response?.uses.length === Number(ROWS_MAX) &&
          ` Only the ${ROWS_MAX} largest entries are listed.`}
      </p>
      <Problem text={problem} />
      {response?.is_done && response.total !== undefined && <Legend total={response.total} />}
      {response?.is_done && response.uses.length === 0
        ? (
          <Empty title="No keys here">
            <p>Keys and their history count against the quota.</p>
          </Empty>
        )
        : (
          <Table
            label="Largest first"
            titles={["Name"]}
            heads={
              <>
                <th class="number">Keys</th>
                <th class="number">Current</th>
                <th class="number">History</th>
                <th class="wide">Space</th>
              </>
            }
          >
            {response?.uses.map((use) => (
              <UseRow
                key={shownKey(use.name)}
                use={use}
                prefix={prefix}
                whole={whole}
              />
            ))}
          </Table>
        )}
    </section>
  );
}

function progressOf({ is_done: isDone, total, counted_revisions, total_revisions }: SpaceResponse): string {
  if (!isDone) return `Scanned ${percent(counted_revisions, total_revisions)}`;
  return total === undefined
    ? ""
    : `${size(total.live_size + total.history_size)} in ${counted(total.key_count, "key")}`;
}

function Legend({ total }: { readonly total: Use }) {
  const parts = [["Current values", total.live_size, "first"], ["History", total.history_size, "second"]] as const;
  return (
    <dl class="legend">
      {parts.map(([text, bytes, colour]) => (
        <div key={text}>
          <dt>
            <i class={colour} />
            {text}
          </dt>
          <dd>{size(bytes)}</dd>
        </div>
      ))}
    </dl>
  );
}

function UseRow({ use, prefix, whole }: { readonly use: Use; readonly prefix: string; readonly whole: number }) {
  const name = shownKey(use.name);
  const path = prefix + name;
  const sum = Number(use.live_size + use.history_size);
  return (
    <tr>
      <td class="wrap">
        <a class="mono" href={use.is_folder ? href("space", { prefix: path }) : href("keys", { key: path })}>
          {name || "(the folder’s own name)"}
        </a>
      </td>
      <td class="number">{count(use.key_count)}</td>
      <td class="number">{size(use.live_size)}</td>
      <td class="number">{size(use.history_size)}</td>
      <td>
        <Meter
          label={`${name}: ${size(sum)}`}
          parts={[[Number(use.live_size) / whole, "first"], [Number(use.history_size) / whole, "second"]]}
        />
      </td>
    </tr>
  );
}

function commandsOf(prefix: string): Commands {
  return {
    keelson: `${keelson()} space${prefix === "" ? "" : ` ${argument(prefix)}`}`,
    curl: curlCall(Inspect.space, prefix === "" ? {} : { prefix: base64(keyBytes(prefix)) }, true),
    typescript: typescript(
      `const prefix = ${
        bytesLiteral(prefix)
      };\nfor await (const { uses, is_done } of etcd.stream(Inspect.space, { prefix })) {\n  if (is_done) console.table(uses);\n}`,
      "Inspect",
    ),
  };
}
