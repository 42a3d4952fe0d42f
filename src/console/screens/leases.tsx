import { leaseIdOf } from "../../base/text/scalars.ts";
import { type KeyValue, KV, Lease, type LeaseTimeToLiveResponse } from "../../client/messages/mod.ts";
import { prefixRange } from "../../client/mod.ts";
import { utf8Text } from "../../base/bytes.ts";
import { ask } from "../parts/ask.tsx";
import { restore } from "../parts/changes.ts";
import { base64, type Commands, gateway, keelson, typescript, word } from "../parts/command.tsx";
import { count, counted, duration, id } from "../parts/format.ts";
import { keyBytes, keyText } from "../../base/text/key_text.ts";
import { notify } from "../parts/notice.tsx";
import { Rows } from "../parts/rows.tsx";
import { Choice, Empty, Head, Meter, Problem } from "../parts/screen.tsx";
import { useEvery, useLoaded } from "../parts/use_loaded.ts";
import { go, href, route } from "../route.ts";
import { etcd, mayWrite } from "../session.ts";

/** The maximum number of leases shown, because each needs its own TimeToLive request. */
const LEASES_MAX = 2000;
/** The number of concurrent TimeToLive requests. */
const BATCH = 50;
const REFRESH_MS = 5000;
/** A refresh waits at least this many times as long as the last one took, to limit the load with many leases. */
const PAUSE_FACTOR = 20;

interface KnownLease {
  readonly id: bigint;
  readonly ttl: number;
  readonly grantedTtl: number;
  readonly keys: readonly string[];
}

interface Known {
  readonly leases: readonly KnownLease[];
  /** The number of all leases, including the ones beyond LEASES_MAX. */
  readonly total: number;
  readonly nextMs: number;
}

async function readLeases(signal: AbortSignal): Promise<Known> {
  const startMs = performance.now();
  const { leases: all } = await etcd.call(Lease.leases, {}, { signal });
  const leases: KnownLease[] = [];
  for (let at = 0; at < Math.min(all.length, LEASES_MAX); at += BATCH) {
    const responses = await Promise.all(
      all.slice(at, at + BATCH).map(({ ID }) => etcd.call(Lease.timeToLive, { ID, keys: true }, { signal })),
    );
    leases.push(...responses.filter(({ TTL }) => TTL >= 0n).map(leaseOf));
  }
  const nowMs = performance.now();
  return {
    leases: leases.sort((a, b) => a.ttl - b.ttl),
    total: all.length,
    nextMs: nowMs + PAUSE_FACTOR * (nowMs - startMs),
  };
}

function leaseOf({ ID, TTL, grantedTTL, keys }: LeaseTimeToLiveResponse): KnownLease {
  return { id: ID, ttl: Number(TTL), grantedTtl: Number(grantedTTL), keys: keys.map(keyText).sort() };
}

/** Summarizes a lease's keys, as in "workers/1 and 2 more". */
function keysText(keys: readonly string[]): string {
  return keys.length <= 1 ? keys[0] ?? "no keys" : `${keys[0]} and ${count(keys.length - 1)} more`;
}

interface Queue {
  readonly name: string;
  readonly length: number;
}

/** Finds locks and elections by their keys, which etcd clients name "<name>/<lease ID in hexadecimal>". */
function queuesOf(leases: readonly KnownLease[]): Queue[] {
  const lengths = new Map<string, number>();
  for (const lease of leases) {
    for (const key of lease.keys) {
      if (!key.endsWith(`/${id(lease.id)}`)) continue;
      const name = key.slice(0, key.lastIndexOf("/"));
      lengths.set(name, (lengths.get(name) ?? 0) + 1);
    }
  }
  return [...lengths].sort().map(([name, length]) => ({ name, length }));
}

const VIEWS = ["Leases", "Locks and elections"] as const;

export function Leases() {
  const { get } = route.value;
  const view = get("lock") !== "" || get("view") === "locks" ? VIEWS[1] : VIEWS[0];
  const { value: known, problem, reload } = useLoaded(readLeases, []);
  useEvery(REFRESH_MS, () => performance.now() >= (known?.nextMs ?? 0) && reload());
  const lease = known?.leases.find((each) => id(each.id) === get("lease"));
  const isChosen = get("lease") !== "" || get("lock") !== "";
  return (
    <>
      <Head title="Leases" commands={commandsOf(get("lease"), get("lock"))}>
        <Choice
          label="What is shown"
          names={VIEWS}
          chosen={view}
          onChoose={(chosen) => go("leases", { view: chosen === VIEWS[1] ? "locks" : "" })}
        />
      </Head>
      <div class={`split${isChosen ? " chosen" : ""}`}>
        <section class="list" aria-label={view}>
          <Problem text={problem} />
          {known !== undefined && (view === VIEWS[0]
            ? <LeaseList known={known} chosen={get("lease")} />
            : <QueueList queues={queuesOf(known.leases)} chosen={get("lock")} />)}
        </section>
        <section class="detail" aria-label="Selection">
          {isChosen && <a class="button back" href={href("leases", { view: view === VIEWS[1] ? "locks" : "" })}>All</a>}
          {lease !== undefined
            ? <LeaseView lease={lease} onRevoked={reload} />
            : get("lock") !== ""
            ? <QueueView key={get("lock")} name={get("lock")} known={known} />
            : get("lease") !== "" && known !== undefined
            ? (
              <Empty title="This lease has expired or was revoked">
                <p>Its keys were deleted.</p>
              </Empty>
            )
            : known !== undefined && known.total > 0 && (
              <Empty
                title={view === VIEWS[0]
                  ? "Select a lease to see its keys"
                  : "Select a lock to see its holder and waiters"}
              />
            )}
        </section>
      </div>
    </>
  );
}

function LeaseList({ known: { leases, total }, chosen }: { readonly known: Known; readonly chosen: string }) {
  if (total === 0) {
    return (
      <Empty title="There are no leases">
        <p>A key with a lease is deleted when the lease's TTL expires. Try it:</p>
        <pre class="code" tabIndex={0}>{keelson()} lease grant 60</pre>
      </Empty>
    );
  }
  return (
    <>
      <div class="tools">
        <span class="quiet">
          {total > LEASES_MAX ? `${count(leases.length)} of ${count(total)} leases` : counted(total, "lease")}, sorted
          by remaining TTL
        </span>
      </div>
      <Rows
        label="Leases"
        head={
          <>
            <span>Keys</span>
            <span class="push">Lease ID</span>
            <span class="c6 number">Time left</span>
          </>
        }
        rows={leases}
        chosen={leases.findIndex((lease) => id(lease.id) === chosen)}
        nameOf={(lease) => id(lease.id)}
        onChoose={(lease) => go("leases", { lease: id(lease.id) })}
        draw={(lease) => (
          <>
            <span class="mono cut">{keysText(lease.keys)}</span>
            <span class="mono quiet small push nowrap">{id(lease.id)}</span>
            <span class="c6 number">{duration(lease.ttl)}</span>
          </>
        )}
      />
    </>
  );
}

function LeaseView({ lease, onRevoked }: { readonly lease: KnownLease; readonly onRevoked: () => void }) {
  const name = id(lease.id);
  const revoke = () => {
    const keys = counted(lease.keys.length, "key");
    ask({
      title: "Revoke this lease?",
      text: lease.keys.length === 0
        ? "It has no keys. Its holder will see it expire."
        : `${keys} will be deleted with it, and its holder will see it expire. The keys can be restored, but without a lease.`,
      action: lease.keys.length === 0 ? "Revoke" : `Revoke, and delete ${keys}`,
      run: async () => {
        const kvs = await Promise.all(lease.keys.map((key) => etcd.call(KV.range, { key: keyBytes(key) })));
        await etcd.call(Lease.revoke, { ID: lease.id });
        if (lease.keys.length === 0) notify(`Revoked ${name}`);
        else {
          const deleted = keysText(lease.keys);
          notify(`Revoked ${name} and deleted ${deleted}`, () => restore(kvs.flatMap(({ kvs }) => kvs)), deleted);
        }
        onRevoked();
      },
    });
  };
  return (
    <>
      <div class="title">
        <h2 class="mono wrap">{name}</h2>
      </div>
      <div class="section">
        <p>
          {duration(lease.ttl)} left of {duration(lease.grantedTtl)}
        </p>
        <Meter label="Time left" parts={[[lease.ttl / Math.max(1, lease.grantedTtl), "all"]]} />
      </div>
      {mayWrite.value && (
        <div class="tools">
          <button type="button" onClick={revoke}>Revoke</button>
        </div>
      )}
      <section class="section">
        <h3>{counted(lease.keys.length, "key")}</h3>
        <ul class="links">
          {lease.keys.map((key) => (
            <li key={key}>
              <a class="mono wrap" href={href("keys", { key })}>{key}</a>
            </li>
          ))}
        </ul>
      </section>
    </>
  );
}

function QueueList({ queues, chosen }: { readonly queues: readonly Queue[]; readonly chosen: string }) {
  if (queues.length === 0) {
    return (
      <Empty title="No locks are held">
        <p>Locks and elections appear here with their waiters. Try it:</p>
        <pre class="code" tabIndex={0}>{keelson()} lock nightly</pre>
      </Empty>
    );
  }
  return (
    <Rows
      label="Locks and elections"
      head={
        <>
          <span>Name</span>
          <span class="push">State</span>
        </>
      }
      rows={queues}
      chosen={queues.findIndex(({ name }) => name === chosen)}
      nameOf={({ name }) => name}
      onChoose={({ name }) => go("leases", { lock: name })}
      draw={({ name, length }) => (
        <>
          <span class="mono cut">{name}</span>
          <span class="quiet push">{length === 1 ? "held" : `held, ${count(length - 1)} waiting`}</span>
        </>
      )}
    />
  );
}

/** Returns a lock's keys sorted by create revision, so the first one is the holder's. */
async function readQueue(name: string, signal: AbortSignal): Promise<readonly KeyValue[]> {
  const { kvs } = await etcd.call(KV.range, { ...prefixRange(keyBytes(`${name}/`)), limit: 1000n }, { signal });
  return kvs.filter((kv) => kv.lease !== 0n).sort((a, b) => Number(a.create_revision - b.create_revision));
}

function QueueView({ name, known }: { readonly name: string; readonly known: Known | undefined }) {
  const { value: queue = [], problem, isLoading } = useLoaded((signal) => readQueue(name, signal), [known]);
  const ttls = new Map(known?.leases.map((lease) => [lease.id, lease.ttl]));
  return (
    <>
      <div class="title">
        <h2 class="mono wrap">{name}</h2>
      </div>
      <Problem text={problem} />
      {queue.length === 0 && !isLoading && <p>This lock is not held.</p>}
      {queue.length > 0 && (
        <div class="scroll" tabIndex={0} role="group" aria-label="Queue">
          <table>
            <thead>
              <tr>
                <th>Position</th>
                <th>Lease</th>
                <th>Value</th>
                <th class="number">TTL</th>
              </tr>
            </thead>
            <tbody>
              {queue.map((kv, index) => (
                <tr key={kv.lease}>
                  <td>
                    {index === 0
                      ? <span class="tag good">Holder</span>
                      : index === 1
                      ? "Next"
                      : `No. ${index + 1} in line`}
                  </td>
                  <td>
                    <a class="mono" href={href("leases", { lease: id(kv.lease) })}>{id(kv.lease)}</a>
                  </td>
                  <td class="wrap">
                    {kv.value.length === 0 ? <span class="quiet">none</span> : utf8Text(kv.value.subarray(0, 200))}
                  </td>
                  <td class="number">{ttls.has(kv.lease) ? duration(ttls.get(kv.lease)!) : "–"}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
      <p class="quiet">To release the lock, revoke the holder's lease.</p>
    </>
  );
}

function commandsOf(lease: string, lock: string): Commands {
  if (lock !== "") {
    const { key, range_end } = prefixRange(keyBytes(`${lock}/`));
    return {
      keelson: `${keelson()} get ${word(`${lock}/`)} --prefix --sort-by CREATE`,
      curl: gateway("kv/range", { key: base64(key), range_end: base64(range_end), sort_target: "CREATE" }),
      typescript: typescript(`await using lock = await etcd.lock(${JSON.stringify(lock)});`),
    };
  }
  if (lease !== "") {
    const number = leaseIdOf(lease) ?? 0n;
    return {
      keelson: `${keelson()} lease timetolive ${word(lease)} --keys`,
      curl: gateway("lease/timetolive", { ID: String(number), keys: true }),
      typescript: typescript(
        `const answer = await etcd.call(Lease.timeToLive, { ID: ${number}n, keys: true });`,
        "Lease",
      ),
    };
  }
  return {
    keelson: `${keelson()} lease list`,
    curl: gateway("lease/leases", {}),
    typescript: typescript("const { leases } = await etcd.call(Lease.leases, {});", "Lease"),
  };
}
