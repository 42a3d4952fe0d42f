/** Compiled against the client of fe076d1f (0.7.0). It is never run, and never changed. */

import { create, type MessageShape } from "@bufbuild/protobuf";
import type { Client } from "keelson";
import {
  KeelsonAuth,
  type LogoutRequest,
  LogoutRequestSchema,
  type LogoutResponse,
  LogoutResponseSchema,
} from "keelson/descriptors";
import {
  type Init,
  KeelsonAuth as PlainAuth,
  type LogoutRequest as PlainRequest,
  type LogoutResponse as PlainResponse,
} from "keelson/messages";

export const logOut = (client: Client, signal: AbortSignal): Promise<void>[] => [
  client.logout(),
  client.logout({ signal }),
];

export const request: LogoutRequest = create(LogoutRequestSchema);
export const response: LogoutResponse = create(LogoutResponseSchema, { header: { revision: 1n } });
export const kind: "unary" = KeelsonAuth.method.logout.methodKind;
export const responseOf = (response: MessageShape<typeof KeelsonAuth.method.logout.output>): LogoutResponse => response;

export const plain: Init<PlainRequest> = {};
export const call = (client: Client): Promise<PlainResponse> => client.call(PlainAuth.logout, plain);
export const revisionOf = ({ header }: PlainResponse): bigint | undefined => header?.revision;
