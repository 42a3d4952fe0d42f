/**
 * etcd's "v3 discovery": the members of a new cluster find each other through another etcd. The operator has written
 * the cluster size there, under a token. Each member registers itself, and waits until that many have registered.
 */

import { timeoutSignal } from "../../io/system/clock/mod.ts";
import { Backoff } from "../../base/time/backoff.ts";
import { formatDuration } from "../../base/text/duration.ts";
import { type Client, prefixRange } from "../../client/mod.ts";
import { type KeyValue, KV } from "../../client/messages/mod.ts";
import { utf8, utf8Text } from "../../base/bytes.ts";
import { type Clock, sleep } from "../../io/clock.ts";
import type { Logger } from "../../io/log.ts";
import { readInitialMembers } from "../mod.ts";

/** The pause between attempts starts at 2 s, and doubles up to 2^8 = 256 s, as in etcd. */
const DISCOVERY_RETRY_EXPONENT_MAX = 8;

export interface RegistryMember {
  /** The member ID in hexadecimal. */
  readonly id: string;
  /** Comma-separated entries such as "name=http://10.0.0.1:2380", one for each peer URL. */
  readonly listing: string;
}

export interface RegistryParts {
  readonly client: Client;
  readonly token: string;
  readonly requestTimeoutMs: number;
  readonly clock: Clock;
  readonly log: Logger;
}

/** Returns the registry's keys for a cluster (frozen: etcd's members use them too). */
function keysOf(token: string) {
  const prefix = `/_etcd/registry/${token}`;
  return { size: `${prefix}/_config/size`, members: `${prefix}/members` };
}

interface Registration {
  readonly key: string;
  readonly listing: string;
  readonly createRevision: bigint;
}

interface Registered {
  readonly size: number;
  /** The members in order of registration. */
  readonly members: readonly Registration[];
  readonly revision: bigint;
}

/** An error that a retry does not fix. */
class RegistryError extends Error {}

/**
 * Registers this member with the discovery service and waits for the other members to register. Returns all of them in
 * the format of `--initial-cluster`.
 */
export async function joinRegistry(parts: RegistryParts, own: RegistryMember): Promise<string> {
  const { token, log } = parts;
  const ownKey = `${keysOf(token).members}/${own.id}`;
  const check = async () => {
    const registered = await trying(parts, "cluster status check", () => read(parts));
    const { size, members } = registered;
    if (members.length >= size && !members.slice(0, size).some(({ key }) => key === ownKey)) {
      throw new RegistryError(
        "discovery: cluster is full; do not reuse discovery token; generate a new one to bootstrap a cluster",
      );
    }
    return registered;
  };
  try {
    await check();
    await trying(parts, "register member itself", () => {
      const deadline = { signal: timeoutSignal(parts.requestTimeoutMs) };
      return parts.client.put(ownKey, own.listing, deadline);
    });
    log.info("register member itself successfully", { memberKey: ownKey, memberInfo: own.listing });
    const cluster = listingOf(await waitForAll(parts, await check()));
    log.info("discovery joined cluster successfully", { cluster });
    return cluster;
  } catch (error) {
    log.error("discovery failed to join cluster", { error });
    throw new Error(`failed to join discovery cluster (${(error as Error).message})`);
  }
}

async function read({ client, token, requestTimeoutMs, log }: RegistryParts): Promise<Registered> {
  const keys = keysOf(token);
  const deadline = () => ({ signal: timeoutSignal(requestTimeoutMs) });
  const entry = await client.get(keys.size, deadline());
  if (entry === undefined) throw new RegistryError(`discovery: size key not found: write it to ${keys.size}`);
  const size = Number(entry.text());
  if (!Number.isSafeInteger(size) || size <= 0) {
    throw new RegistryError(`discovery: size key is bad: ${keys.size} holds ${JSON.stringify(entry.text())}`);
  }
  const { kvs, header } = await client.call(KV.range, prefixRange(utf8(keys.members)), deadline());
  const members = kvs.flatMap((kv) => registrationOf(kv, log) ?? []);
  return { size, members: members.sort(byAge), revision: header!.revision };
}

/** Returns undefined for a value that is not a registration. */
function registrationOf({ key, value, create_revision }: KeyValue, log: Logger): Registration | undefined {
  const found = { key: utf8Text(key).trim(), listing: utf8Text(value).trim(), createRevision: create_revision };
  const fields = { memberKey: found.key, memberInfo: found.listing };
  if (!found.listing.includes("=")) {
    log.warn("invalid peer info returned from discovery service", fields);
    return undefined;
  }
  log.info("found peer from discovery service", fields);
  return found;
}

function byAge(a: Registration, b: Registration): number {
  return a.createRevision < b.createRevision ? -1 : 1;
}

async function waitForAll(parts: RegistryParts, registered: Registered): Promise<Registered> {
  const { client, token, log } = parts;
  const { size, revision } = registered;
  const members = new Map(registered.members.map((member) => [member.key, member]));
  log.info("waiting for peers from discovery service", { clusterSize: size, "found-peers": members.size });
  if (members.size < size) {
    const watch = client.watch(keysOf(token).members, { fromRevision: Number(revision) + 1 });
    for await (const event of watch) {
      const entries = event.type === "put" ? [event.entry] : event.type === "reset" ? event.entries : [];
      for (const { keyBytes: key, bytes: value, createRevision } of entries) {
        const kv = { key, value, create_revision: BigInt(createRevision) } as KeyValue;
        const found = registrationOf(kv, log);
        if (found !== undefined && !members.has(found.key)) members.set(found.key, found);
      }
      if (members.size >= size) break;
    }
  }
  log.info("found all needed peers from discovery service", { clusterSize: size, "found-peers": members.size });
  return { ...registered, members: [...members.values()].sort(byAge) };
}

/** Concurrent registrations may exceed the cluster size, so only the earliest ones count. */
function listingOf({ size, members }: Registered): string {
  const listing = members.slice(0, size).map((member) => member.listing).join(",");
  try {
    readInitialMembers(listing);
  } catch (error) {
    throw new RegistryError(`discovery: invalid peer URL: ${(error as Error).message}`);
  }
  return listing;
}

/** Retries `action` until it succeeds or throws a RegistryError, since the registry may be restarting. */
async function trying<Result>(parts: RegistryParts, reason: string, action: () => Promise<Result>): Promise<Result> {
  for (const backoff = new Backoff(2000, 1000 * 2 ** DISCOVERY_RETRY_EXPONENT_MAX);;) {
    try {
      return await action();
    } catch (error) {
      if (error instanceof RegistryError) throw error;
      const pauseMs = backoff.next();
      parts.log.warn("retry connecting to discovery service", { reason, backoff: formatDuration(pauseMs), error });
      await sleep(parts.clock, pauseMs);
    }
  }
}
