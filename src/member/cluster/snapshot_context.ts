/**
 * The context of a snapshot message, which Raft ignores, also in etcd (frozen: on the wire). It is one of:
 *
 * - the sender's OriginReport as JSON, for a snapshot that Raft has asked for;
 * - REPAIR_CONTEXT, for a database that the receiver has asked for, and of which Raft must not hear;
 * - empty, from etcd.
 */
import { equalBytes, utf8, utf8Text } from "../../base/bytes.ts";
import { parseObject } from "../../base/text/json_text.ts";
import type { Message } from "../../cluster/raft/mod.ts";
import { asOriginReport, type OriginReport } from "../integrity/mod.ts";

export const REPAIR_CONTEXT: Uint8Array = utf8("keelson repair");

export function isRepair({ context }: Message): boolean {
  return equalBytes(context, REPAIR_CONTEXT);
}

export function contextOf(report: OriginReport): Uint8Array {
  return utf8(JSON.stringify(report));
}

export function reportIn({ context }: Message): OriginReport | undefined {
  return asOriginReport(parseObject(utf8Text(context)));
}
