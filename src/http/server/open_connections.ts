/** Lists the client connections that one thread serves. Calls never touch it: it reads their user from the budget. */

import { remoteHost } from "../../base/addresses.ts";
import { latin1 } from "../../base/bytes.ts";
import { type Clock, sleep } from "../../io/clock.ts";
import type { ByteStream } from "../../io/net.ts";
import type { BudgetShare } from "../../transport/admission/mod.ts";
import type { HttpVersion } from "./listener.ts";

/** A census has at most this many groups. Further connections are only counted. */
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

export interface Census {
  readonly groups: readonly AlikeConnections[];
  /** The number of connections, including those that are in no group. */
  readonly connectionCount: number;
}

interface Connection {
  readonly stream: Pick<ByteStream, "remoteAddress" | "security">;
  readonly version: HttpVersion;
}

export class OpenConnections {
  readonly #connections = new Map<BudgetShare, Connection>();

  /** Lists a connection until its share closes. */
  add(share: BudgetShare, stream: Connection["stream"], version: HttpVersion): void {
    this.#connections.set(share, { stream, version });
    share.onClosed = () => this.#connections.delete(share);
  }

  /** Groups the connections of the user or address `filter`, or all if it is empty. */
  async census(filter: string, clock: Clock): Promise<Census> {
    const groups = new Map<string, AlikeConnections>();
    let connectionCount = 0;
    // Connections that arrive meanwhile must not keep the loop running.
    let leftCount = this.#connections.size;
    for (const [{ user = "", isShared }, { stream: { remoteAddress, security }, version }] of this.#connections) {
      const address = remoteHost(remoteAddress);
      if (filter === "" || filter === user || filter === address) {
        const [isTls, certificate] = [security !== undefined, security?.certificates[0]];
        addTo(groups, { user, isShared, address, version, isTls, certificate, count: 1 });
        connectionCount++;
      }
      if (--leftCount === 0) break;
      if (leftCount % CONNECTIONS_PER_STEP === 0) await sleep(clock, 0);
    }
    return { groups: [...groups.values()], connectionCount };
  }
}

/** Joins the censuses of several threads. The largest groups come first. */
export function joinCensuses(censuses: readonly Census[]): Census {
  const groups = new Map<string, AlikeConnections>();
  for (const group of censuses.flatMap(({ groups }) => groups).sort(bySize)) addTo(groups, { ...group });
  const connectionCount = censuses.reduce((sum, census) => sum + census.connectionCount, 0);
  return { groups: [...groups.values()].sort(bySize), connectionCount };
}

function addTo(groups: Map<string, AlikeConnections>, more: AlikeConnections): void {
  const { user, isShared, address, version, isTls, certificate } = more;
  const key = `${address} ${version} ${isTls} ${isShared} ${user.length} ${user}${
    certificate ? latin1(certificate) : ""
  }`;
  const group = groups.get(key);
  if (group !== undefined) group.count += more.count;
  else if (groups.size < CONNECTION_GROUPS_MAX) groups.set(key, more);
}

function bySize(a: AlikeConnections, b: AlikeConnections): number {
  return b.count - a.count;
}
