/** The console's RPCs as methods that pass each call on to the cluster. */

import { serviceDescriptors } from "../../api/mod.ts";
import { type Caller, EtcdError } from "../../client/mod.ts";
import { Inspect, type Method as ClientMethod } from "../../client/messages/mod.ts";
import { ConsoleMode } from "../../gen/keelson/v1/inspect_pb.ts";
import { asRpcError } from "../../server/proxy/grpc/mod.ts";
import {
  type Call,
  type Method,
  ownError,
  pathOf,
  type StreamCall,
  type UnaryCall,
} from "../../transport/rpc/call/mod.ts";
import type { Links } from "./links.ts";

const NO_SESSION = ownError("CONSOLE_SESSION_MISSING");

/** A codec that passes messages through without decoding them. */
const BYTES = { encode: (bytes: Uint8Array) => bytes, decode: (bytes: Uint8Array) => bytes };

export interface ForwardOptions {
  readonly caller: Caller;
  readonly links: Links;
  readonly isReadOnly: boolean;
  readonly commandPrefix: string;
}

export function forwardedMethods(options: ForwardOptions): Method[] {
  const methods: Method[] = [];
  for (const descriptor of serviceDescriptors.flatMap((service) => service.methods)) {
    const kind = descriptor.methodKind;
    const path = pathOf(descriptor);
    if (kind === "unary") methods.push({ kind, path, handle: (call, bytes) => forwardUnary(call, bytes, options) });
    if (kind === "server_streaming") {
      methods.push({ kind, path, handle: (call, bytes) => forwardStream(call, bytes, options) });
    }
  }
  return methods;
}

/**
 * Checks the console session of a browser's call, and returns the method and options with which to forward it to the
 * cluster. Throws an RpcError for a call without a session.
 */
function admit(call: Call, links: Links) {
  if (!links.admits(call.metadata.get("token"))) throw NO_SESSION;
  const abort = new AbortController();
  call.onCancel(() => abort.abort());
  // Nothing is retried here, because the client in the browser has its own retries.
  const method = { path: call.path, request: BYTES, response: BYTES, isRepeatable: false };
  return {
    method: method as unknown as ClientMethod<object, Uint8Array>,
    options: {
      signal: abort.signal,
      requiresLeader: call.metadata.get("hasleader") === "true",
      isMaintenance: call.metadata.get("keelson-maintenance") === "true",
    },
  };
}

async function forwardUnary(call: UnaryCall, request: Uint8Array, forward: ForwardOptions): Promise<void> {
  const { method, options } = admit(call, forward.links);
  const response = await forward.caller.call(method, request.slice(), options).catch(rethrow);
  if (call.path !== Inspect.whoAmI.path) return call.reply(response);
  // Report this process's settings, because the member's --console and --http-keys apply only to its own port.
  const schema = Inspect.whoAmI.response;
  const mode = forward.isReadOnly ? ConsoleMode.READ_ONLY : ConsoleMode.ON;
  const own = { console_mode: mode, has_http_keys: false, command_prefix: forward.commandPrefix };
  call.reply(schema.encode({ ...schema.decode(response), ...own }));
}

async function forwardStream(call: StreamCall, request: Uint8Array, forward: ForwardOptions): Promise<void> {
  const { method, options } = admit(call, forward.links);
  let wake = () => {};
  call.onDrain(() => wake());
  call.onCancel(() => wake());
  try {
    for await (const response of forward.caller.stream(method, request.slice(), options)) {
      if (!forward.links.admits(call.metadata.get("token"))) throw NO_SESSION;
      if (!call.send(response) && !call.isClosed) await new Promise<void>((resolve) => wake = resolve);
    }
    call.end();
  } catch (error) {
    rethrow(error);
  }
}

function rethrow(error: unknown): never {
  throw error instanceof EtcdError ? asRpcError(error) : error;
}
