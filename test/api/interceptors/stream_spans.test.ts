import { expect, test } from "bun:test";
import { withStreamSpans } from "../../../src/api/interceptors/mod.ts";
import { systemClock } from "../../../src/io/system/mod.ts";
import {
  Code,
  RpcError,
  startStream,
  type StreamCall,
  type StreamMethod,
  type Tracer,
} from "../../../src/transport/rpc/call/mod.ts";

const DENIED = new RpcError(Code.PERMISSION_DENIED, "denied");

/** Starts a traced stream. `ended` gets the code each time that its span ends. */
function start(handle: (call: StreamCall) => void | Promise<void>) {
  const ended: Code[] = [];
  const tracer: Tracer = { begin: () => ({ phase() {}, end: (code) => void ended.push(code) }) };
  const [method] = withStreamSpans([{ path: "/a.B/C", kind: "bidi_streaming", handle }], tracer, systemClock);
  return { call: startStream(method as StreamMethod, undefined), ended };
}

test.each<[string, (call: StreamCall) => void | Promise<void>, Code]>([
  ["ends", (call) => call.end(), Code.OK],
  ["fails", (call) => call.fail(Code.UNAVAILABLE, "no leader"), Code.UNAVAILABLE],
  ["aborts", (call) => call.abort(DENIED), Code.PERMISSION_DENIED],
  ["rejects", () => Promise.reject(DENIED), Code.PERMISSION_DENIED],
  ["throws", () => {
    throw DENIED;
  }, Code.PERMISSION_DENIED],
])("a stream has one span, with the status of a handler that %s", async (_, handle, code) => {
  const { call, ended } = start(handle);
  await call.receive().catch(() => {});
  expect(ended).toEqual([code]);
});

test("a stream's span lasts until its client cancels it", () => {
  const { call, ended } = start(() => {});
  expect(ended).toEqual([]);
  call.cancel(new RpcError(Code.CANCELED, "context canceled"));
  expect(ended).toEqual([Code.CANCELED]);
});
