import { find } from "../base/conditions/condition.ts";
import { type GrpcOptions, GrpcTransport } from "../client/grpc/mod.ts";
import { type CallListener, ConnectTransport, type Transport, type TransportCall } from "../client/mod.ts";
import { readConditions, send } from "./member_page.ts";
import type { ClientSettings } from "./settings.ts";

/** The services that have methods which a member without space serves. None of them streams its requests. */
const SERVED_WHILE_BEHIND = /\.(?:Maintenance|Cluster|Inspect|Health)\//;

/**
 * The transport of a command that has one endpoint. A member without space turns gRPC connections away, but still
 * serves the methods that diagnose it over Connect. Once a connection has failed for that reason, they are sent there.
 */
export class WithHttpFallback extends GrpcTransport {
  readonly #settings: ClientSettings;
  #http: Transport | undefined;
  #check: Promise<unknown> | undefined;

  constructor(settings: ClientSettings, options: GrpcOptions) {
    super(settings.endpoints[0], options);
    this.#settings = settings;
  }

  override connect(): Promise<void> {
    return this.#http ? Promise.resolve() : super.connect();
  }

  override open(path: string, headers: Parameters<Transport["open"]>[1], listener: CallListener): TransportCall {
    if (!SERVED_WHILE_BEHIND.test(path)) return super.open(path, headers, listener);
    this.#check ??= super.connect().catch(async () => {
      const { conditions } = await readConditions(this.endpoint, this.#settings);
      if (find(conditions, "FALLING_BEHIND")) this.#http = new ConnectTransport("", this.#fetch);
    });
    return this.#http?.open(path, headers, listener) ?? super.open(path, headers, listener);
  }

  readonly #fetch = async (path: string, { method, headers, body, signal }: RequestInit): Promise<Response> => {
    const request = { path, method, headers: Object.fromEntries(headers as string[][]), body, signal: signal! };
    const response = await send(this.#settings, this.endpoint, request);
    const { Readable } = await import("node:stream");
    return new Response(Readable.toWeb(response) as unknown as ReadableStream, { status: response.statusCode });
  };
}
