import { signal } from "@preact/signals";
import { useState } from "preact/hooks";
import { Inspect, KV, Maintenance, type SpaceResponse, type Use } from "../../client/messages/mod.ts";
import { overview } from "../cluster.ts";
import { ask } from "../parts/ask.tsx";
import { base64, type Commands, curlCall, keelson, typescript, word } from "../parts/command.tsx";
import { count, size, time } from "../parts/format.ts";
import { Icon } from "../parts/icons.tsx";
import { keyBytes, keyText } from "../../base/text/key_text.ts";
import { Empty, Head, Meter, Problem, Table } from "../parts/screen.tsx";
import { useRunning } from "../parts/use_loaded.ts";
import { write, type Written } from "../parts/write.tsx";
import { writer } from "../parts/writer.ts";
import { href, route } from "../route.ts";
import { etcd, explain, mayAdminister, who, writeCount } from "../session.ts";

/** Enum values of etcdserverpb.AlarmRequest. */
const DEACTIVATE = 2;
const NOSPACE = 1;

const ROWS_MAX = 100n;

export function Space() {
  const prefix = route.value.get("prefix");
  const [counting, setCounting] = useState(0);
  const mayCompact = mayAdminister.value && overview.value !== undefined;
  return (
    <>
      <Head title="Space" commands={commandsOf(prefix)}>
        <button type="button" onClick={() => setCounting(counting + 1)}>Refresh</button>
        {mayCompact && <button type="button" onClick={askToCompact}>Compact history</button>}
      </Head>
      <div class="body">
        <QuotaView />
        <Largest key={`${prefix} ${counting} ${writeCount.value}`} prefix={prefix} />
      </div>
    </>
  );
}

/** The space that all keys use, once the current scan has counted all of them. */
const total = signal<Use | undefined>(undefined);

function QuotaView() {
  const quota = overview.value?.quota;
  if (quota === undefined) return null;
  const { limit, used, leases } = quota;
  const whole = Number(limit > 0n ? limit : used) || 1;
  const share = Math.round(Number(used) / whole * 100);
  const { live_size: live, history_size: history } = total.value ?? { live_size: used - leases, history_size: 0n };
  const parts = [["Current values", live], ["History", history], ["Leases", leases]] as const;
  const colours = ["first", "second", "third"];
  return (
    <section class="section">
      <p class="verdict">
        {limit === 0n ? `${size(used)} used, no quota` : `${size(used)} of ${size(limit)} used`}
      </p>
      <Meter
        label={limit === 0n ? "What uses the space" : `${share} % of the quota is used`}
        parts={parts.map(([, bytes], index) => [Math.max(0, Number(bytes)) / whole, colours[index]])}
      />
      {total.value !== undefined && (
        <dl class="legend">
          {parts.map(([text, bytes], index) => (
            <div key={text}>
              <dt>
                <i class={colours[index]} />
                {text}
              </dt>
              <dd>{size(bytes > 0n ? bytes : 0n)}</dd>
            </div>
          ))}
        </dl>
      )}
      {quota.is_alarm_raised && (
        <div class="findings">
          <div class="finding bad">
            <Icon name="bad" />
            <strong>The quota was exceeded, so writes are rejected</strong>
            <p>
              Compact the history or delete keys, then disarm the alarm. Or restart the members with a larger
              --quota-backend-bytes.
            </p>
            {mayAdminister.value && (
              <p>
                <button type="button" onClick={() => write(disarm)}>Disarm the alarm</button>
              </p>
            )}
          </div>
        </div>
      )}
    </section>
  );
}

async function disarm(): Promise<Written> {
  const read = async () => (await writer.call(Maintenance.alarm, { alarm: NOSPACE })).alarms;
  for (const alarm of await read()) await writer.call(Maintenance.alarm, { ...alarm, action: DEACTIVATE });
  return { text: (await read()).length === 0 ? "The alarm is disarmed." : "The alarm was raised again at once." };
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
      await writer.call(KV.compact, { revision });
      return { text: `Compacted the history before revision ${count(revision)}. The space is freed shortly.` };
    },
  });
}

function Largest({ prefix }: { readonly prefix: string }) {
  const [response, setResponse] = useState<SpaceResponse>();
  const [problem, setProblem] = useState("");
  const [startMs] = useState(Date.now);
  useRunning(async (signal) => {
    total.value = undefined;
    try {
      const request = { prefix: keyBytes(prefix), limit: ROWS_MAX };
      for await (const next of etcd.stream(Inspect.space, request, { signal })) {
        setResponse(next);
        if (next.is_done && prefix === "" && who.value!.is_admin) total.value = next.total;
      }
    } catch (error) {
      if (!signal.aborted) setProblem(explain(error));
    }
  }, []);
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
      <Problem text={problem} />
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
                key={keyText(use.name)}
                use={use}
                prefix={prefix}
                whole={whole}
              />
            ))}
          </Table>
        )}
      <p class="quiet small">
        Counted at {time(startMs)}
        {!who.value!.is_admin && ", among the keys that you may read"}.
        {response?.uses.length === Number(ROWS_MAX) &&
          ` Only the ${ROWS_MAX} largest entries are listed. Among thousands, their sizes are lower bounds.`}
      </p>
    </section>
  );
}

function progressOf(
  { is_done: isDone, total, counted_revisions: counted, total_revisions: all }: SpaceResponse,
): string {
  if (!isDone) return `Scanned ${Math.floor(Number(counted) / Math.max(1, Number(all)) * 100)} %`;
  return total === undefined ? "" : `${size(total.live_size + total.history_size)} in ${count(total.key_count)} keys`;
}

function UseRow({ use, prefix, whole }: { readonly use: Use; readonly prefix: string; readonly whole: number }) {
  const name = keyText(use.name);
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
    keelson: `${keelson()} space${prefix === "" ? "" : ` ${word(prefix)}`}`,
    curl: curlCall(Inspect.space, prefix === "" ? {} : { prefix: base64(keyBytes(prefix)) }, true),
    typescript: typescript(
      `const prefix = new TextEncoder().encode(${
        JSON.stringify(prefix)
      });\nfor await (const { uses, is_done } of etcd.stream(Inspect.space, { prefix })) {\n  if (is_done) console.table(uses);\n}`,
      "Inspect",
    ),
  };
}
