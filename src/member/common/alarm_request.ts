import { create, toBinary } from "@bufbuild/protobuf";
import { AlarmRequest_AlarmAction, AlarmRequestSchema, AlarmType } from "../../gen/etcdserverpb/maintenance_pb.ts";
import { RaftOperation } from "../../transport/wire/mod.ts";

/** Returns the operation and the body of the proposal that raises or clears an alarm of a member. */
export function alarmRequest(
  action: "ACTIVATE" | "DEACTIVATE",
  type: "NOSPACE" | "CORRUPT",
  memberID: bigint,
): [operation: number, body: Uint8Array] {
  const request = { action: AlarmRequest_AlarmAction[action], alarm: AlarmType[type], memberID };
  return [RaftOperation.ALARM, toBinary(AlarmRequestSchema, create(AlarmRequestSchema, request))];
}
