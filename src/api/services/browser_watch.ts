/**
 * The service keelson.v1.Watch. It offers etcd's Watch to clients that cannot stream their requests, and Observe, which
 * sends the current keys and values before their changes.
 */
import { assert } from "../../base/assert.ts";
import { marksText } from "../../base/history/marks.ts";
import { Watch as EtcdWatch } from "../../gen/etcdserverpb/watch_pb.ts";
import { ObserveRequestSchema, Watch } from "../../gen/keelson/v1/watch_pb.ts";
import type { AuditedKey } from "../../io/audit.ts";
import { TXN_STEP_OPERATIONS } from "../../state/apply/mod.ts";
import { ownError } from "../../transport/rpc/call/mod.ts";
import {
  decodeWatchRequest,
  watchCreatesIn,
  type WatchStreamOptions,
  watchStreamOptionsIn,
} from "../../transport/wire/mod.ts";
import { implement } from "../implement.ts";
import { encoded } from "../implementation.ts";
import { decoderOf } from "../request.ts";
import { BARE_HEARTBEAT, BrowserWatch, Heartbeats } from "./browser_watch_stream.ts";
import type { DerivedHost } from "./local_services.ts";
import { observedRange, SELF_CONTAINED_METADATA, withStandardCode } from "./observe_call.ts";
import { ObservedChanges } from "./observe_changes.ts";
import { ApiError } from "../errors.ts";
import { ObservedState } from "./observe_state.ts";
import { Positions } from "./positions.ts";
import { WatchChanges } from "./watch_changes.ts";

/** A Change request may be relayed to another member, so it must fit the size limit of peer requests. */
const CHANGE_SIZE_MAX = 64 * 1024;
/** How many create requests of a refused Watch are audited. The same limit applies to the operations of a transaction. */
const AUDITED_CREATES_MAX = TXN_STEP_OPERATIONS;

const setUp = ({ local, clock, member, frequent }: DerivedHost) => ({
  local,
  member,
  frequent,
  heartbeats: new Heartbeats(clock, () => member?.impairments.outage && ApiError[member.impairments.outage.error]),
  changes: new WatchChanges(member),
});

export const browserWatchService = implement(Watch, setUp, {
  // This method is `encoded` because it forwards the responses of etcd's Watch without decoding them.
  watch: encoded(decodeLazily, {
    access: "request",
    servesGuests: true,
    effect: "read",
    audit: ({ creates }) => ({ keys: watchedKeys(creates) }),
    lastsAs: "watch",
    handle({ creates, createCount, streamId, frequentHeartbeats }, context) {
      const { local, member, heartbeats, frequent, changes, call, caller } = context;
      if (createCount === 0) throw ownError("INVALID_REQUEST", { detail: "a watch needs at least one create request" });
      const watch = new BrowserWatch(call, heartbeats, creates, createCount);
      watch.hasFrequentHeartbeats = frequentHeartbeats;
      watch.marks = marksText(member?.marks ?? {});
      const changing = streamId.length === 0 ? undefined : changes.add(streamId, watch, caller);
      watch.start(local.stream(EtcdWatch.method.watch, changing ?? caller), changing && changes.memberId);
      if (frequentHeartbeats) frequent.add(call, BARE_HEARTBEAT);
    },
  }),
  change: {
    access: "request",
    servesGuests: true,
    effect: "read",
    audit: ({ creates }) => ({
      keys: creates.map(({ key, rangeEnd }) => ({ use: "watch", key, rangeEnd })),
    }),
    sizeLimit: {
      sizeMax: CHANGE_SIZE_MAX,
      error: ownError("INVALID_REQUEST", { detail: `a change of a watch stream may have ${CHANGE_SIZE_MAX} bytes` }),
    },
    handle: ({ memberId }, context) => context.changes.deliver(memberId, context).then(() => ({})),
  },
  // This method is `encoded` because its entries and events are copied from the stored records.
  observe: encoded(decoderOf(ObserveRequestSchema), {
    access: "request",
    servesGuests: true,
    effect: "read",
    audit: (request) => ({ keys: (["watch", "read"] as const).map((use) => ({ use, ...observedRange(request) })) }),
    needsMember: true,
    needsLeader: true,
    restate: withStandardCode,
    lastsAs: "watch",
    handle(request, { local, member, heartbeats, call, caller }) {
      assert(member !== undefined, "a proxy does not serve Observe");
      const observation = {
        range: observedRange(request),
        positions: Positions.of(member),
        isSelfContained: call.metadata.get(SELF_CONTAINED_METADATA) === "true",
      };
      const follow = (revision: number): void =>
        new ObservedChanges(call, heartbeats, observation, revision)
          .start(local.stream(EtcdWatch.method.watch, caller), undefined);
      new ObservedState(member.facade, caller, call, observation, follow).start(request.position);
    },
  }),
});

/** One request can hold a million empty create requests, so each is decoded only when it is processed. */
interface LazyWatchRequest extends WatchStreamOptions {
  /** The create requests, each encoded as a WatchRequest of etcd. */
  readonly creates: Generator<Uint8Array, void>;
}

function decodeLazily(bytes: Uint8Array): LazyWatchRequest {
  return { creates: watchCreatesIn(bytes), ...watchStreamOptionsIn(bytes) };
}

function* watchedKeys(creates: Generator<Uint8Array, void>): Generator<AuditedKey> {
  for (const bytes of creates.take(AUDITED_CREATES_MAX)) {
    const request = decodeWatchRequest(bytes);
    if (request.kind === "create") yield { use: "watch", ...request.create };
  }
}
