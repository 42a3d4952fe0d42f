/**
 * Clients that send each call once. etcd's Go client and gRPC's libraries repeat some calls, which would hide failures. So gRPC
 * uses the tests' own connection, and the other protocols use POST requests, which `fetch` does not resend.
 */
import {
  create,
  type DescMessage,
  type DescMethodUnary,
  fromBinary,
  fromJson,
  type MessageInitShape,
  type MessageShape,
  toJsonString,
} from "@bufbuild/protobuf";
import type { Transport } from "@connectrpc/connect";
import { createConnectTransport, createGrpcWebTransport } from "@connectrpc/connect-web";
import { GATEWAY_ROUTES } from "../../../src/gen/gateway_routes.ts";
import { within } from "../../harness/until.ts";
import { encode, pathOf } from "../../processes/client.ts";
import { Connection } from "../../processes/connection.ts";

/** Longer than the time after which a member gives up on a write, so that a failure has the member's own error. */
export const DEADLINE_MS = 20_000;

/** A member, a proxy or a load balancer. */
export interface Target {
  readonly url: string;
  /** The CA's certificate, if the URL has TLS. */
  readonly ca?: string | undefined;
  readonly token?: string | undefined;
}

export type Call = <I extends DescMessage, O extends DescMessage>(
  method: DescMethodUnary<I, O>,
  request: MessageInitShape<I>,
) => Promise<MessageShape<O>>;

export interface Caller {
  readonly protocol: string;
  readonly call: Call;
  close?(): void;
}

/** Calls share one connection, and are sent in the order in which they were made. A lost connection is replaced. */
export function grpc({ url, ca, token }: Target, protocol = "gRPC"): Caller {
  const fields: [string, string][] = [["grpc-timeout", `${DEADLINE_MS}m`]];
  if (token !== undefined) fields.push(["token", token]);
  let opened: Promise<Connection> | undefined;
  const open = async () => {
    const connection = await connectTo({ url, ca }).catch((error) => {
      opened = undefined;
      throw error;
    });
    void connection.closed.then(() => opened = undefined);
    return connection;
  };
  return {
    protocol,
    async call(method, request) {
      const connection = await (opened ??= open());
      const response = connection.unary(pathOf(method), encode(method.input, request), fields);
      const { status, answer } = await within(DEADLINE_MS, response);
      if (status.code !== 0) throw new Error(status.message);
      return fromBinary(method.output, answer!);
    },
    close: () => void opened?.then((connection) => connection.close(), () => {}),
  };
}

export function connectTo({ url, ca }: Target): Promise<Connection> {
  const { hostname, port } = new URL(url);
  return Connection.open(Number(port), { host: hostname, ca });
}

export function connect(target: Target): Caller {
  return throughLibrary("Connect", createConnectTransport, target);
}

export function grpcWeb(target: Target): Caller {
  return throughLibrary("gRPC-Web", createGrpcWebTransport, target);
}

const GATEWAY_PATHS = new Map(Object.entries(GATEWAY_ROUTES).map(([route, rpc]) => [rpc, route]));

export function jsonGateway(target: Target): Caller {
  return {
    protocol: "gateway",
    async call(method, request) {
      const body = toJsonString(method.input, create(method.input, request));
      const response = await fetchText(target, "POST", GATEWAY_PATHS.get(pathOf(method))!, body);
      const message = JSON.parse(response);
      // A stream wraps each of its messages.
      return fromJson(method.output, message.result ?? message);
    },
  };
}

/** Throws unless the status is 2xx. `fetch` may resend other methods than POST, but only if their connection breaks. */
export async function fetchText(target: Target, method: string, path: string, body?: string): Promise<string> {
  const response = await send(target, target.url + path, { method, body: body ?? null });
  const text = await response.text();
  if (!response.ok) throw new Error(`${response.status} ${text}`);
  return text;
}

export function transportTo(target: Target, createTransport: typeof createConnectTransport): Transport {
  const fetch = (url: string, init: RequestInit) => send(target, url, init);
  return createTransport({ baseUrl: target.url, fetch: fetch as typeof globalThis.fetch });
}

function throughLibrary(protocol: string, createTransport: typeof createConnectTransport, target: Target): Caller {
  const transport = transportTo(target, createTransport);
  return {
    protocol,
    call: async (method, request) =>
      (await transport.unary(method, undefined, DEADLINE_MS, undefined, request)).message,
  };
}

/** Without a signal of its own, the request has the usual deadline. */
export function send({ ca, token }: Target, url: string, init: RequestInit): Promise<Response> {
  const headers = new Headers(init.headers);
  if (token !== undefined) headers.set("authorization", token);
  return fetch(url, {
    ...init,
    headers,
    signal: init.signal ?? AbortSignal.timeout(DEADLINE_MS),
    ...ca && { tls: { ca } },
  });
}
