/** The rows of the table: which client sends which requests over which protocol. */
import { type Attack, sendMuch, sendUnread, staySilent, trickle } from "./clients.ts";
import { type Conversation, DOORS } from "./doors.ts";
import { costlyRequests } from "./requests.ts";

export interface Scenario {
  readonly protocol: string;
  readonly client: string;
  readonly request: string;
  readonly isTls: boolean;
  readonly attack: Attack;
  readonly conversations: readonly Conversation[];
}

/** Every request of the protocol at once, each on a connection of its own. */
const ALL = "all";

/** The requests that are known to cost most get rows of their own: by clients that read, and by those that do not. */
const COSTLIEST: Readonly<Record<string, readonly [reading: string[], notReading: string[]]>> = {
  "gRPC": [["KV.Put", "KV.Txn of sorted ranges", "Watch.Watch", "Lock.Lock"], ["KV.Range", "Watch.Watch"]],
  "Connect": [["keelson.v1.Watch.Watch"], ["KV.Range", "Watch.Watch"]],
  "JSON gateway": [["KV.Range"], []],
  "WebSocket": [[], ["Lease.LeaseKeepAlive"]],
};
/** One protocol of each HTTP version. */
const OVER_TLS = ["gRPC", "JSON gateway"];

/** `isExhaustive`: every request gets rows of its own. */
export function scenarios(isExhaustive: boolean): Scenario[] {
  const requests = costlyRequests();
  const floods = DOORS.flatMap(({ name: protocol, conversations: conversationsOf }) => {
    const all = conversationsOf(requests);
    const names = [...new Set(all.map(({ name }) => name))];
    const [reading, notReading] = isExhaustive ? [names, names] : COSTLIEST[protocol] ?? [[], []];
    const row = (client: string, attack: Attack, request: string): Scenario => {
      const conversations = all.filter(({ name }) => request === ALL || name === request);
      if (conversations.length === 0) throw new Error(`${protocol} has no request "${request}"`);
      return { protocol, client, request, isTls: false, attack, conversations };
    };
    return [
      ...[...reading, ALL].map((request) => row("floods", sendMuch, request)),
      ...[...notReading, ALL].map((request) => row("never reads", sendUnread, request)),
      ...isExhaustive || OVER_TLS.includes(protocol)
        ? [{ ...row("never reads", sendUnread, ALL), protocol: `${protocol} over TLS`, isTls: true }]
        : [],
    ];
  });
  const conversations = DOORS.flatMap((door) => door.conversations(requests));
  const slow = [false, true].flatMap((isTls): Scenario[] => {
    const protocol = isTls ? "all over TLS" : "all";
    return [
      { protocol, client: "trickles", request: ALL, isTls, attack: trickle, conversations },
      { protocol, client: "stays silent", request: "none", isTls, attack: staySilent, conversations },
    ];
  });
  return [...floods, ...slow];
}
