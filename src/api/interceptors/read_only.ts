import { EMPTY_BYTES } from "../../base/bytes.ts";
import { type Method, ownError } from "../../transport/rpc/call/mod.ts";
import { declaredMethods } from "../catalog.ts";
import type { EitherCall } from "../service.ts";

const READ_ONLY = ownError("CONSOLE_READ_ONLY");

/** Refuses writes and renewals while `isReadOnly`. A method that no service declares counts as a write. */
export function withoutChanges(methods: readonly Method[], isReadOnly: () => boolean): Method[] {
  return methods.map((method): Method => {
    const effect = declaredMethods.get(method.path)?.effect;
    if (effect === "none" || effect === "read") return method;
    const isRead = (request: Uint8Array | undefined): boolean =>
      typeof effect === "function" && request !== undefined && effect(request) === "read";
    const handle = (call: EitherCall, request?: Uint8Array) => {
      if (isReadOnly() && !isRead(request)) throw READ_ONLY;
      return method.handle(call, request ?? EMPTY_BYTES);
    };
    return { ...method, handle };
  });
}
