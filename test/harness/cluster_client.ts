/** A client that calls the services of one member of a `SimulatedCluster`. */
import {
  create,
  type DescMessage,
  type DescMethodServerStreaming,
  type DescMethodStreaming,
  type DescMethodUnary,
  fromBinary,
  type MessageInitShape,
  type MessageShape,
  toBinary,
} from "@bufbuild/protobuf";
import { CANCELED } from "../../src/transport/rpc/call/mod.ts";
import type { Method, RpcError } from "../../src/transport/rpc/call/call.ts";
import {
  callUnary,
  type LocalStreamCall,
  metadataFromPairs,
  startStream,
  startUnary,
  type StreamMethod,
  type UnaryMethod,
} from "../../src/transport/rpc/call/local.ts";
import type { ClusterMember, SimulatedCluster } from "./cluster.ts";
import { servicesOf } from "./services.ts";

interface NamedMethod {
  readonly parent: { readonly typeName: string };
  readonly name: string;
}

export class ClusterClient {
  readonly #cluster: SimulatedCluster;
  readonly #methods: ReadonlyMap<string, Method>;
  /** Whether calls carry the metadata `hasleader: true`. */
  wantsLeader = false;
  /** The auth token that calls carry. */
  token: string | undefined;

  constructor(cluster: SimulatedCluster, machine: ClusterMember) {
    this.#cluster = cluster;
    const methods = servicesOf(machine.running, cluster.clock);
    this.#methods = new Map(methods.map((method) => [method.path, method]));
  }

  /** Calls a unary method, and advances the clock until it responds. */
  async call<I extends DescMessage, O extends DescMessage>(
    method: DescMethodUnary<I, O>,
    request: MessageInitShape<I> = {} as MessageInitShape<I>,
  ): Promise<MessageShape<O>> {
    const bytes = toBinary(method.input, create(method.input, request));
    const answer = callUnary(this.#method(method) as UnaryMethod, bytes, this.#options);
    return fromBinary(method.output, await this.#cluster.wait(answer));
  }

  /** Begins a unary call without letting time pass. Its result is "done", or "code text" of its error. */
  begin<I extends DescMessage>(method: DescMethodUnary<I>, request: MessageInitShape<I>) {
    const bytes = toBinary(method.input, create(method.input, request));
    const call = startUnary(this.#method(method) as UnaryMethod, bytes, this.#options);
    return { result: call.response.then(() => "done", errorText), cancel: () => call.cancel(CANCELED) };
  }

  /** Returns "code text" of the call's error, or "none" if the call succeeds. */
  async errorOf<I extends DescMessage, O extends DescMessage>(
    method: DescMethodUnary<I, O>,
    request: MessageInitShape<I> = {} as MessageInitShape<I>,
  ): Promise<string> {
    try {
      await this.call(method, request);
      return "none";
    } catch (reason) {
      return errorText(reason);
    }
  }

  /** Starts a stream with its first message. */
  stream<I extends DescMessage, O extends DescMessage>(
    method: DescMethodStreaming<I, O> | DescMethodServerStreaming<I, O>,
    request: MessageInitShape<I>,
  ): LocalStreamCall {
    const found = this.#method(method) as StreamMethod;
    const bytes = toBinary(method.input, create(method.input, request));
    if (found.kind === "server_streaming") return startStream(found, bytes, this.#options);
    const call = startStream(found, undefined, this.#options);
    call.write(bytes);
    return call;
  }

  /** Discards the stream's messages until it ends. Returns "end", or "code text" of its error. */
  async endOf(call: LocalStreamCall): Promise<string> {
    try {
      for (;;) if (await call.receive() === undefined) return "end";
    } catch (reason) {
      return errorText(reason);
    }
  }

  get #options() {
    const pairs: [string, string][] = [];
    if (this.wantsLeader) pairs.push(["hasleader", "true"]);
    if (this.token !== undefined) pairs.push(["token", this.token]);
    return { metadata: metadataFromPairs(pairs) };
  }

  #method({ parent, name }: NamedMethod): Method {
    const path = `/${parent.typeName}/${name}`;
    const found = this.#methods.get(path);
    if (found === undefined) throw new Error(`${path} is not served`);
    return found;
  }
}

function errorText(reason: unknown): string {
  const { code, message } = reason as RpcError;
  return `${code} ${message}`;
}
