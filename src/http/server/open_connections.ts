/** Lists the client connections that one thread serves. Calls never touch it: it reads their user from the budget. */

import { remoteHost } from "../../base/addresses.ts";
import { latin1 } from "../../base/bytes.ts";
import { type Clock, sleep } from "../../io/clock.ts";
import type { ByteStream } from "../../io/net.ts";
import type { BudgetShare } from "../../transport/admission/mod.ts";
import type { HttpVersion } from "./listener.ts";

/** A census has at most this many groups, the largest. Further connections are only counted. */
export const CONNECTION_GROUPS_MAX = 1000;
/** How many connections are visited before other work may run. */
const CONNECTIONS_PER_STEP = 1000;

/** Connections that differ only in their port. It is plain data, because front threads send it to the core thread. */
export interface AlikeConnections {
  readonly user: string;
  readonly isShared: boolean;
  readonly address: string;
  readonly version: HttpVersion;
  readonly isTls: boolean;
  /** The client's own certificate in DER. */
  readonly certificate: Uint8Array | undefined;
  count: number;
}

export type ConnectionFilter = (connection: AlikeConnections) => boolean;

export interface Census {
  readonly groups: readonly AlikeConnections[];
  /** The number of connections, including those that are in no group. */
  readonly connectionCount: number;
}

interface Connection {
  readonly stream: Pick<ByteStream, "remoteAddress" | "security">;
  readonly version: HttpVersion;
}

/** Learns of a new connection. The function that it returns is called when the connection has closed. */
export type ConnectionObserver = (share: BudgetShare, stream: Connection["stream"]) => (() => void) | undefined;

export class OpenConnections {
  observer: ConnectionObserver | undefined = undefined;
  readonly #connections = new Map<BudgetShare, Connection>();

  /** Lists a connection until its share closes. */
  add(share: BudgetShare, stream: Connection["stream"], version: HttpVersion): void {
    this.#connections.set(share, { stream, version });
    const onClosed = this.observer?.(share, stream);
    share.onClosed = () => {
      this.#connections.delete(share);
      onClosed?.();
    };
  }

  /** Groups the connections that `isSelected`. */
  async census(isSelected: ConnectionFilter, clock: Clock): Promise<Census> {
    const groups = new Map<string, AlikeConnections>();
    let connectionCount = 0;
    // Connections that arrive meanwhile must not keep the loop running.
    let leftCount = this.#connections.size;
    for (const [{ user = "", isShared }, { stream: { remoteAddress, security }, version }] of this.#connections) {
      const address = remoteHost(remoteAddress);
      const [isTls, certificate] = [security !== undefined, security?.certificates[0]];
      const connection = { user, isShared, address, version, isTls, certificate, count: 1 };
      if (isSelected(connection)) {
        addTo(groups, connection);
        connectionCount++;
      }
      if (--leftCount === 0) break;
      if (leftCount % CONNECTIONS_PER_STEP === 0) await sleep(clock, 0);
    }
    return { groups: largestOf(groups), connectionCount };
  }
}

/** Joins the censuses of several threads. The largest groups come first. */
export function joinCensuses(censuses: readonly Census[]): Census {
  const groups = new Map<string, AlikeConnections>();
  for (const group of censuses.flatMap(({ groups }) => groups).sort(bySize)) addTo(groups, { ...group });
  const connectionCount = censuses.reduce((sum, census) => sum + census.connectionCount, 0);
  return { groups: largestOf(groups), connectionCount };
}

/** Keeps `groups` within twice the limit by dropping the smallest, so that a large group may begin at any time. */
function addTo(groups: Map<string, AlikeConnections>, more: AlikeConnections): void {
  const { user, isShared, address, version, isTls, certificate } = more;
  const key = `${address} ${version} ${isTls} ${isShared} ${user.length} ${user}${
    certificate ? latin1(certificate) : ""
  }`;
  const group = groups.get(key);
  if (group !== undefined) return void (group.count += more.count);
  if (groups.size === 2 * CONNECTION_GROUPS_MAX) {
    const kept = new Set(largestOf(groups));
    for (const [name, other] of groups) if (!kept.has(other)) groups.delete(name);
  }
  groups.set(key, more);
}

function largestOf(groups: ReadonlyMap<string, AlikeConnections>): AlikeConnections[] {
  return [...groups.values()].sort(bySize).slice(0, CONNECTION_GROUPS_MAX);
}

function bySize(a: AlikeConnections, b: AlikeConnections): number {
  return b.count - a.count;
}
