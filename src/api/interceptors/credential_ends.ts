import { type Caller, type CredentialEnd, type Member, tokenOf } from "../../member/mod.ts";
import {
  Code,
  ForwardedUnaryCall,
  RpcError,
  type StreamCall,
  tokenEnded,
  type UnaryCall,
} from "../../transport/rpc/call/mod.ts";
import { fromApply } from "../errors.ts";
import { fail } from "../response.ts";
import type { ServiceMethod } from "../service.ts";
import { endedByOutage } from "./open_streams.ts";

/**
 * Ends streams, and the calls that wait for a lock or an election, when their credential ends. The waiting calls also end
 * with an outage.
 */
export function withCredentialEnds(methods: readonly ServiceMethod[], member: Member): ServiceMethod[] {
  const { facade } = member;
  const endWithOutage = endedByOutage(member);
  return methods.map((method): ServiceMethod => {
    const { access, lastsAs } = method;
    if (access === "open" || lastsAs === "watch") return method;
    const follow = (call: StreamCall | QueuedCall, caller: Caller): void =>
      facade.openCredentials.add(call, caller, {
        endsAtExpiry: lastsAs === "observer",
        requires: access === "request" ? "user" : access,
        end: (reason) => call.abort(errorOf(method, reason)),
      });
    if (method.kind !== "unary") {
      const handle = (call: StreamCall, request: Uint8Array, caller: Caller) => {
        follow(call, caller);
        return method.handle(call, request, caller);
      };
      return { ...method, handle };
    }
    if (lastsAs !== "queue") return method;
    const handle = (given: UnaryCall, request: Uint8Array, caller: Caller) => {
      const call = new QueuedCall(given);
      endWithOutage(call, "turn");
      follow(call, caller);
      facade.logins.addUse(call, {
        token: tokenOf(call),
        end: () => call.abort(errorOf(method, "invalid_auth_token")),
      });
      return method.handle(call, request, caller);
    };
    return { ...method, handle };
  });
}

function errorOf({ lastsAs, dropsEtcdCodes }: ServiceMethod, reason: CredentialEnd): RpcError {
  if (reason === "token_ended" && lastsAs === "observer") return tokenEnded();
  const error = fromApply(reason === "token_ended" ? "invalid_auth_token" : reason);
  return dropsEtcdCodes ? new RpcError(Code.UNKNOWN, error.message, error.details) : error;
}

/** A unary call that can be aborted like a stream, so that its handler stops waiting and leaves the queue. */
class QueuedCall extends ForwardedUnaryCall {
  readonly #listeners: ((cause: RpcError) => void)[] = [];
  #cause: RpcError | undefined;

  constructor(target: UnaryCall) {
    super(target);
    target.onCancel((cause) => this.#tell(cause));
  }

  override onCancel(listener: (cause: RpcError) => void): void {
    if (this.#cause === undefined) this.#listeners.push(listener);
    else listener(this.#cause);
  }

  abort(cause: RpcError): void {
    if (this.isClosed) return;
    fail(this.target, cause);
    this.#tell(cause);
  }

  #tell(cause: RpcError): void {
    this.#cause ??= cause;
    for (const listener of this.#listeners.splice(0)) listener(cause);
  }
}
