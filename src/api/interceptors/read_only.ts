import { Code, type Method, RpcError, type StreamCall, type UnaryCall } from "../../transport/rpc/call/mod.ts";
import { changesSomething } from "./audit/mod.ts";

const READ_ONLY = new RpcError(
  Code.PERMISSION_DENIED,
  "keelson: the console is read-only here; --console=on lets it write",
);

/** The same methods, which refuse whatever would change something while `isReadOnly`. */
export function withoutChanges(methods: readonly Method[], isReadOnly: () => boolean): Method[] {
  return methods.map((method): Method => {
    const { path } = method;
    // One case per shape of a call: their handlers differ in type.
    switch (method.kind) {
      case "unary": {
        const handle = (call: UnaryCall, request: Uint8Array) => {
          if (isReadOnly() && changesSomething(path, request)) throw READ_ONLY;
          return method.handle(call, request);
        };
        return { ...method, handle };
      }
      case "server_streaming": {
        const handle = (call: StreamCall, request: Uint8Array) => {
          if (isReadOnly() && changesSomething(path, request)) throw READ_ONLY;
          return method.handle(call, request);
        };
        return { ...method, handle };
      }
      default: {
        const handle = (call: StreamCall) => {
          if (isReadOnly() && changesSomething(path)) throw READ_ONLY;
          return method.handle(call);
        };
        return { ...method, handle };
      }
    }
  });
}
