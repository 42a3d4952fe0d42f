/** Compiled against the client of 73b53e55 (0.6.0). It is never run, and never changed. */

import { create, type MessageShape } from "@bufbuild/protobuf";
import type { Transport } from "keelson";
import {
  type ErrorInfo,
  ErrorInfoSchema,
  KeelsonWatch,
  type ObserveRequest,
  ObserveRequestSchema,
  type ObserveResponse,
  type RetryInfo,
  RetryInfoSchema,
} from "keelson/descriptors";
import type { GrpcTransport } from "keelson/grpc";
import type { Init, ObserveRequest as PlainRequest, ObserveResponse as PlainResponse } from "keelson/messages";

export const request: ObserveRequest = create(ObserveRequestSchema, { prefix: new Uint8Array(1), position: "" });
export const kind: "server_streaming" = KeelsonWatch.method.observe.methodKind;
export const responseOf = (response: MessageShape<typeof KeelsonWatch.method.observe.output>): ObserveResponse =>
  response;
export const flagsOf = ({ reset, synced, progress }: ObserveResponse): boolean[] => [reset, synced, progress];
export const keysOf = ({ entries, events }: ObserveResponse): (Uint8Array | undefined)[] => [
  ...entries.map(({ key }) => key),
  ...events.map(({ kv }) => kv?.key),
];

export const info: ErrorInfo = create(ErrorInfoSchema, { reason: "NO_LEADER", metadata: { applied: "no" } });
export const retry: RetryInfo = create(RetryInfoSchema, { retryDelay: { seconds: 1n } });

export const plain: Init<PlainRequest> = { key: new Uint8Array(1), position: "" };
export const placeOf = ({ position, revision }: PlainResponse): [string, bigint] => [position, revision];

export function listen(own: Transport, grpc: GrpcTransport, onHeartbeat: () => void): void {
  if (own.canListen) own.listen?.(onHeartbeat);
  if (grpc.canListen) grpc.listen(onHeartbeat);
}
