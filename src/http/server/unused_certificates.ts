/**
 * Over HTTP, a client certificate does not authenticate a user, because a browser presents it for the requests of any
 * page. A client that relies on one would only get "user name is empty", so this file adds the cause to that error.
 */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { MemoryBudget } from "../../transport/admission/mod.ts";
import {
  type Call,
  type Code,
  factsOf,
  ForwardedStreamCall,
  ForwardedUnaryCall,
  type Method,
  RpcError,
  type StreamCall,
  type UnaryCall,
  withHint,
} from "../../transport/rpc/call/mod.ts";

const HINT = "because a client certificate is a login only over gRPC (a browser would show it for any page); " +
  "log in, and send the token in the Authorization header";

export class UnusedCertificates {
  /**
   * Each connection's client certificate, keyed by the connection's budget. At the first call without a token, the
   * certificate is replaced with a boolean that says whether it names a user.
   */
  readonly #shown = new WeakMap<MemoryBudget, Uint8Array | boolean>();
  readonly #namesUser: (certificate: Uint8Array) => boolean;

  constructor(namesUser: (certificate: Uint8Array) => boolean = () => false) {
    this.#namesUser = namesUser;
  }

  note(connection: MemoryBudget, certificate: Uint8Array | undefined): void {
    if (certificate !== undefined) this.#shown.set(connection, certificate);
  }

  /** Wraps a method for the HTTP protocols, so that its "user name is empty" error gets the hint. */
  explaining(method: Method): Method {
    if (method.kind === "unary") {
      const handle = (call: UnaryCall, request: Uint8Array) =>
        this.#isReliedOn(call)
          ? handleExplained(method, new ExplainedUnaryCall(call), request)
          : method.handle(call, request);
      return { ...method, handle };
    }
    const handle = (call: StreamCall, request: Uint8Array = EMPTY_BYTES) =>
      this.#isReliedOn(call)
        ? handleExplained(method, new ExplainedStreamCall(call), request)
        : method.handle(call, request);
    return { ...method, handle };
  }

  /**
   * Whether a call relies on its certificate to log in. A nameless certificate, as etcd's gateway requires, does not
   * count.
   */
  #isReliedOn({ budget, metadata }: Call): boolean {
    const shown = this.#shown.get(budget);
    if (!shown || (metadata.get("token") ?? metadata.get("authorization")) !== undefined) return false;
    if (shown === true) return true;
    const hasName = this.#namesUser(shown);
    this.#shown.set(budget, hasName);
    return hasName;
  }
}

function handleExplained<Own extends Call>(
  method: { handle(call: Own, request: Uint8Array): void | Promise<void> },
  call: Own,
  request: Uint8Array,
): void | Promise<void> {
  try {
    return method.handle(call, request)?.catch((reason) => Promise.reject(explained(reason)));
  } catch (reason) {
    throw explained(reason);
  }
}

function explained<Reason>(reason: Reason): Reason | RpcError {
  return reason instanceof RpcError && factsOf(reason).reason === "USER_NAME_IS_EMPTY"
    ? withHint(reason, HINT)
    : reason;
}

class ExplainedUnaryCall extends ForwardedUnaryCall {
  override fail(code: Code, message: string, details?: Uint8Array): void {
    const error = explained(new RpcError(code, message, details));
    super.fail(code, error.message, error.details);
  }
}

class ExplainedStreamCall extends ForwardedStreamCall {
  override fail(code: Code, message: string, details?: Uint8Array): void {
    const error = explained(new RpcError(code, message, details));
    super.fail(code, error.message, error.details);
  }

  override abort(cause: RpcError): void {
    super.abort(explained(cause));
  }
}
