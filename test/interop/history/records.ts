/** The records that loads in TypeScript write. format.go documents the format and each field. */
import type { KeyValue } from "../../../src/gen/mvccpb/kv_pb.ts";
import { text } from "../../processes/client.ts";

export type HistoryRecord =
  | { readonly call: Effect & { client: string; start: number; end: number; error?: string } }
  | { readonly watch: { name: string; prefix: string; after: number } }
  | { readonly delivery: { watch: string; at: number; events: readonly Entry[] } }
  | { readonly drained: { watch: string; revision: number } };

export interface Entry {
  readonly key: string;
  readonly value?: string;
  readonly mod?: number;
  readonly create?: number;
  readonly version?: number;
  readonly lease?: string;
  readonly isAbsent?: boolean;
  readonly isUnread?: boolean;
  readonly isPartial?: boolean;
}

/** The fields of a call that come from its request and its response. */
export interface Effect {
  readonly revision?: number;
  readonly reads?: readonly Entry[];
  readonly refuted?: Entry;
  readonly writes?: readonly Entry[];
  readonly sequence?: string;
  readonly lease?: { readonly action: "grant" | "renew" | "revoke"; readonly id: string; readonly ttl?: number };
}

export function nowMicroseconds(): number {
  return Math.round(performance.now() * 1000);
}

export function entryOf({ key, value, modRevision, createRevision, version, lease }: KeyValue): Entry {
  return {
    key: text(key),
    value: text(value),
    mod: Number(modRevision),
    create: Number(createRevision),
    version: Number(version),
    ...lease !== 0n && { lease: lease.toString(16) },
  };
}
