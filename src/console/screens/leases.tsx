import { INSPECT_PAGE_MAX } from "../../base/limits.ts";
import { leaseIdOf } from "../../base/text/scalars.ts";
import { Inspect, type ListedLease, type ListLeasesResponse } from "../../client/messages/mod.ts";
import {
  keysText,
  lockNamesOf,
  type QueueEntry,
  type Reader,
  readLease,
  readLock,
  searchedText,
} from "../../client/inspect/mod.ts";
import { prefixRange } from "../../client/mod.ts";
import { utf8Text } from "../../base/bytes.ts";
import { singleSpan } from "../../base/key_spans.ts";
import { ask } from "../parts/ask.tsx";
import { revokeLease } from "../parts/attempts/mod.ts";
import { restoreKeys } from "../parts/changes.ts";
import {
  argument,
  base64,
  type Commands,
  curlCall,
  gateway,
  keelson,
  keyLiteral,
  typescript,
  word,
} from "../parts/command.tsx";
import { count, counted, duration, id } from "../parts/format.ts";
import { keyBytes, withVisibleBlanks } from "../../base/text/key_text.ts";
import { shownKey } from "../parts/names.ts";
import { Rows } from "../parts/rows.tsx";
import { Choice, Empty, Head, Meter, Problem, Table } from "../parts/screen.tsx";
import { useLoaded } from "../parts/use_loaded.ts";
import { call } from "../parts/writer.ts";
import { go, href, route } from "../route.ts";
import { etcd, mayChange, permitted, who } from "../session.ts";

/** The most leases on a page, and the most keys that are shown of one lease. */
const PAGE_LENGTH = INSPECT_PAGE_MAX;
const REFRESH_MS = 5000;

function readerOf(signal: AbortSignal): Reader {
  return (method, request) => etcd.call(method, request, { signal });
}

const VIEWS = ["Leases", "Locks and elections"] as const;

export function Leases() {
  const { get } = route.value;
  const lease = get("lease");
  const lock = get("lock");
  const after = get("after");
  const isLocks = lock !== "" || get("view") === "locks";
  const view = VIEWS[isLocks ? 1 : 0];
  const request = { after: leaseIdOf(after) ?? 0n, limit: BigInt(PAGE_LENGTH), only_locks: isLocks };
  const { value: page, problem } = useLoaded(
    (signal) => etcd.call(Inspect.listLeases, request, { signal }),
    [after, isLocks],
    REFRESH_MS,
  );
  const pageAfter = (after: string) => href("leases", { view: isLocks ? "locks" : "", after });
  const isChosen = lease !== "" || lock !== "";
  return (
    <>
      <Head title="Leases" commands={commandsOf(lease, lock)}>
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
          {page === undefined ? problem === "" && <p class="tools quiet">Loading</p> : (
            <>
              {page.lease_count > 0n && (
                <div class="tools">
                  <span class="quiet push-most">
                    {isWhole(page) ? "" : `${count(page.leases.length)} of `}
                    {counted(page.lease_count, "lease")}
                    {isLocks ? " with locks" : isWhole(page) ? ", sorted by remaining TTL" : ", sorted by ID"}
                  </span>
                  {after !== "" && <a href={pageAfter("")}>First page</a>}
                  {page.more && <a href={pageAfter(id(page.leases.at(-1)!.id))}>Next page</a>}
                </div>
              )}
              {isLocks && (
                <p class="tools quiet">
                  <span>
                    A lock that is a single key is listed under <a href={href("leases")}>Leases</a>.
                  </span>
                </p>
              )}
              {isLocks
                ? <QueueList page={page} chosen={lock} after={after} />
                : <LeaseList page={page} chosen={lease} after={after} />}
            </>
          )}
        </section>
        <section class="detail" aria-label="Selection">
          {isChosen && <a class="button back" href={pageAfter(after)}>All</a>}
          {lease !== ""
            ? <LeaseView key={lease} name={lease} />
            : lock !== ""
            ? <QueueView key={lock} name={lock} leases={page?.leases ?? []} />
            : page !== undefined && page.leases.length > 0 && (
              <Empty
                title={isLocks ? "Select a lock to see its holder and waiters" : "Select a lease to see its keys"}
              />
            )}
        </section>
      </div>
    </>
  );
}

function isWhole({ leases, lease_count: total }: ListLeasesResponse): boolean {
  return leases.length === Number(total);
}

interface ListProps {
  readonly page: ListLeasesResponse;
  readonly chosen: string;
  readonly after: string;
}

function LeaseList({ page, chosen, after }: ListProps) {
  if (page.lease_count === 0n) {
    if (!who.value!.is_admin) return <Empty title="No key that you may read has a lease" />;
    return (
      <Empty title="There are no leases">
        <p>A key with a lease is deleted when the lease's TTL expires. Try it:</p>
        <pre class="code" tabIndex={0}>{keelson()} lease grant 60</pre>
      </Empty>
    );
  }
  const leases = isWhole(page) ? page.leases.toSorted((a, b) => Number(a.ttl - b.ttl)) : page.leases;
  return (
    <Rows
      label="Leases"
      scope={after}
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
      onChoose={(lease) => go("leases", { lease: id(lease.id), after })}
      draw={(lease) => (
        <>
          <span class="mono cut">{keysText(lease.keys, Number(lease.key_count), shownKey)}</span>
          <span class="mono quiet small push nowrap">{id(lease.id)}</span>
          <span class="c6 number">{duration(Number(lease.ttl))}</span>
        </>
      )}
    />
  );
}

function LeaseView({ name }: { readonly name: string }) {
  const ID = leaseIdOf(name) ?? 0n;
  const { value: lease, problem } = useLoaded((signal) => readLease(readerOf(signal), ID), [], REFRESH_MS);
  if (lease === undefined) return <Problem text={problem} />;
  if (lease.ttl < 0) return <Empty title="This lease does not exist. It may have expired or been revoked." />;
  const { isShared, keyCount, ttl, grantedTtl } = lease;
  const keys = counted(keyCount, "key");
  const shown = lease.keys.slice(0, PAGE_LENGTH);
  const revoke = () =>
    ask({
      title: "Revoke this lease?",
      text: lease.keys.length === 0
        ? "It has no keys. Its holder will see it expire."
        : `${keys} will be deleted with it, and its holder will see it expire. The keys can be restored, but without a lease.`,
      action: lease.keys.length === 0 ? "Revoke" : `Revoke, and delete ${keys}`,
      run: async () => {
        const now = await readLease(call, ID);
        const known = new Set(lease.keys.map(shownKey));
        if (now.keys.some((key) => !known.has(shownKey(key)))) {
          throw new Error("The lease has gained keys, so it was not revoked.");
        }
        const { keys, revision } = await revokeLease(ID, now.keys);
        const of = keysText(keys, keys.length, shownKey);
        if (keys.length === 0) return { text: `Revoked ${name}` };
        return {
          text: `Revoked ${name} and deleted ${of}`,
          undo: revision === undefined ? undefined : { of, run: () => restoreKeys(keys, revision) },
        };
      },
    });
  return (
    <>
      <div class="title">
        <h2 class="mono wrap">{name}</h2>
      </div>
      <Problem text={problem} />
      <div class="section">
        <p>{duration(ttl)} left of {duration(grantedTtl)}</p>
        <Meter label="Time left" parts={[[ttl / Math.max(1, grantedTtl), "all"]]} />
      </div>
      {isShared && <p>This lease also has keys that you may not read, so you cannot revoke it.</p>}
      {!isShared && permitted("write").length > 0 && lease.keys.every((key) => mayChange(singleSpan(key))) && (
        <div class="tools">
          <button type="button" onClick={revoke}>Revoke</button>
        </div>
      )}
      <section class="section">
        <h3>{keyCount > shown.length && `The first ${count(shown.length)} of `}{keys}</h3>
        <ul class="links">
          {shown.map(shownKey).map((key) => (
            <li key={key}>
              <a class="mono wrap" href={href("keys", { key })}>{key}</a>
            </li>
          ))}
        </ul>
      </section>
    </>
  );
}

function QueueList({ page, chosen, after }: ListProps) {
  const queues = lockNamesOf(page.leases).map((queue) => ({ ...queue, name: withVisibleBlanks(queue.name) }));
  const isCut = page.leases.some(({ keys, key_count }) => keys.length < key_count);
  if (page.lease_count === 0n) {
    return (
      <Empty title={who.value!.is_admin ? "No locks found" : "No locks found that you may read"}>
        <p>
          A key counts as a lock or an election if its name ends in a slash and its lease's ID in hexadecimal, as etcd's
          clients name it. Try it:
        </p>
        <pre class="code" tabIndex={0}>{keelson()} lock nightly</pre>
      </Empty>
    );
  }
  return (
    <>
      {isCut && <Problem text="A lease has more locks than are listed here." />}
      <Rows
        label="Locks and elections"
        scope={after}
        head={
          <>
            <span>Name</span>
            <span class="push">Holding or waiting</span>
          </>
        }
        rows={queues}
        chosen={queues.findIndex(({ name }) => name === chosen)}
        nameOf={({ name }) => name}
        onChoose={({ name }) => go("leases", { lock: name, after })}
        draw={({ name, keyCount }) => (
          <>
            <span class="mono cut">{name}</span>
            <span class="quiet push">
              {isCut || !isWhole(page) ? "in use" : counted(keyCount, "client")}
            </span>
          </>
        )}
      />
    </>
  );
}

function QueueView({ name, leases }: { readonly name: string; readonly leases: readonly ListedLease[] }) {
  const { value: queue, problem } = useLoaded((signal) => readLock(readerOf(signal), keyBytes(name)), [], REFRESH_MS);
  const { entries = [], keyCount = 0, leasedKey } = queue ?? {};
  const ttls = new Map(leases.map((lease) => [lease.id, Number(lease.ttl)]));
  return (
    <>
      <div class="title">
        <h2 class="mono wrap">{name}</h2>
      </div>
      <Problem text={problem} />
      {keyCount > entries.length && (
        <p>Only the oldest {count(entries.length)} of {counted(keyCount, "key")} were read.</p>
      )}
      {leasedKey !== undefined && (
        <p>
          Held as a single key by the lease{" "}
          <a class="mono" href={href("leases", { lease: id(leasedKey.lease) })}>{id(leasedKey.lease)}</a>.
        </p>
      )}
      {queue !== undefined && leasedKey === undefined && entries[0]?.role !== "holder" && (
        <p>{entries.length === 0 ? searchedText(keyBytes(name), queue) : "This lock is not held."}</p>
      )}
      {entries.length > 0 && (
        <Table label="Queue" titles={["Position", "Lease", "Value"]} heads={<th class="number">TTL</th>}>
          {entries.map(({ kv, role }, index) => (
            <tr key={shownKey(kv.key)}>
              <td class="wrap">
                <Position kv={kv} role={role} index={index} />
              </td>
              <td>
                {kv.lease === 0n
                  ? <span class="quiet">none</span>
                  : <a class="mono" href={href("leases", { lease: id(kv.lease) })}>{id(kv.lease)}</a>}
              </td>
              <td class="wrap">{role === "blocker" ? "" : valueText(kv.value)}</td>
              <td class="number">{ttls.has(kv.lease) ? duration(ttls.get(kv.lease)!) : "–"}</td>
            </tr>
          ))}
        </Table>
      )}
      {entries[0]?.role === "holder" && <p class="quiet">To release the lock, revoke the holder's lease.</p>}
      {entries.some(({ role }) => role === "blocker") && (
        <p class="quiet">Clients wait for every older key under the lock's name. Give the lock a name of its own.</p>
      )}
    </>
  );
}

function Position({ kv, role, index }: QueueEntry & { readonly index: number }) {
  if (role === "holder") return <span class="tag good">Holder</span>;
  if (role === "waiter") return <>{index === 1 ? "Next" : `No. ${index + 1} in line`}</>;
  return (
    <>
      Other key: <a class="mono" href={href("keys", { key: shownKey(kv.key) })}>{shownKey(kv.key)}</a>
    </>
  );
}

function valueText(value: Uint8Array) {
  if (value.length === 0) return <span class="quiet">none</span>;
  return utf8Text(value.subarray(0, 200)) + (value.length > 200 ? "…" : "");
}

function commandsOf(lease: string, lock: string): Commands {
  if (lock !== "") {
    const { key, range_end } = prefixRange(keyBytes(`${lock}/`));
    return {
      keelson: `${keelson()} locks ${argument(lock)}`,
      curl: gateway("kv/range", { key: base64(key), range_end: base64(range_end), sort_target: "CREATE" }),
      typescript: typescript(
        `const entries = await etcd.list(${keyLiteral(`${lock}/`)});\n` +
          "console.table(entries.toSorted((a, b) => a.createRevision - b.createRevision));",
      ),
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
  // etcd's list of leases needs permission for the keys of all of them.
  if (!who.value!.is_admin) return { curl: curlCall(Inspect.listLeases, {}) };
  return {
    keelson: `${keelson()} lease list`,
    curl: gateway("lease/leases", {}),
    typescript: typescript("const { leases } = await etcd.call(Lease.leases, {});", "Lease"),
  };
}
