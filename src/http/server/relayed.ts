/**
 * The options of a ClientServer on any thread of a member. `divide` cuts them into plain data, which can be sent to a
 * front thread, and methods, which stay on the member's own (core) thread. `assemble` puts them together again, around
 * those methods or around a relay's proxies for them.
 *
 * `Central` (member pages, idempotency keys, the check of callers, console login and logout) becomes five internal
 * methods that no transport exposes. Their calls use the budget of the client that causes them, so that client's limits
 * and backpressure apply to them.
 */
import { Hono } from "hono";
import { concatBytes, EMPTY_BYTES, utf8, utf8Text } from "../../base/bytes.ts";
import {
  gatherMessage,
  type LocalCallOptions,
  type Method,
  startUnary,
  type UnaryCall,
  type UnaryMethod,
} from "../../transport/rpc/call/mod.ts";
import type { FrontRelay, MethodShape } from "../../transport/rpc/relay/mod.ts";
import { awaitResponse } from "../call/mod.ts";
import { createApp, fetchFieldsOf, type HttpRequest, type Lifetime, wholeResponse } from "../exchange/mod.ts";
import { type Central, connectErrorContent, type ConsoleOptions, type Credentials } from "../routes/mod.ts";
import type { ClientServerOptions, ClientSettings } from "./client_server.ts";
import { withLane } from "./held_stream.ts";

/** The plain data that configures a thread's server. */
export interface FrontPlan {
  readonly settings: ClientSettings;
  /** The methods in order: the five of `Central`, then `serviceCount` of the services, then the console's. */
  readonly shapes: readonly MethodShape[];
  readonly serviceCount: number;
  readonly console: { readonly isOn: boolean; readonly cookie: string } | undefined;
}

/** The options that each thread provides itself. */
export type FrontParts = Pick<ClientServerOptions, "descriptors" | "log" | "clock"> & Pick<ConsoleOptions, "files">;

export function divide(options: ClientServerOptions): { plan: FrontPlan; methods: Method[] } {
  const { settings, console } = options;
  const methods = [...centralMethods(options.central), ...options.methods, ...console?.methods ?? []];
  const plan = {
    settings,
    shapes: methods.map(({ path, kind, mayBlock }) => ({ path, kind, mayBlock })),
    serviceCount: options.methods.length,
    console: console && { isOn: console.isOn(), cookie: console.cookie },
  };
  return { plan, methods };
}

export function frontOptions(
  plan: FrontPlan,
  relay: FrontRelay,
  parts: Omit<FrontParts, "clock">,
): ClientServerOptions {
  return {
    ...assemble(plan, relay.methods(plan.shapes), { ...parts, clock: relay.clock }),
    adopt: (stream, share) => withLane(relay, stream, share),
    afterCoreTurn: (share, onDone) => relay.afterCoreTurn(share, onDone),
  };
}

export function assemble(
  plan: FrontPlan,
  all: readonly Method[],
  { files, ...parts }: FrontParts,
): ClientServerOptions {
  const { settings, serviceCount, console } = plan;
  const [page, claimRequest, checkCaller, logIn, logOut, ...methods] = all;
  return {
    settings,
    ...parts,
    methods: methods.slice(0, serviceCount),
    console: console &&
      { isOn: () => console.isOn, cookie: console.cookie, methods: methods.slice(serviceCount), files },
    central: {
      pages: new Hono().all("*", ({ req, env }) => askForPage(page, req.url, env as HttpRequest)),
      claimRequest: async (key, client) => JSON.parse(utf8Text(await ask(claimRequest, key, client))),
      checkCaller: async (path, metadata, { peer, budget }) =>
        void await ask(checkCaller, path, { peer, budget, metadata }),
      logIn: async (credentials, client) => utf8Text(await ask(logIn, credentials, client)),
      logOut: async (token, client) => void await ask(logOut, token, client),
    },
  };
}

interface PageRequest {
  readonly path: string;
  readonly url: string;
  readonly method: string;
  readonly headers: [string, string][];
}

/** In a relayed page, this byte separates the JSON with the status and headers from the body. */
const LINE_FEED = 0x0a;

function centralMethods(central: Central): Method[] {
  const pages = createApp().route("/", central.pages);
  return [
    relayedMethod("page", async ({ path, url, method, headers }: PageRequest, call) => {
      const gone = new AbortController();
      call.onCancel(() => gone.abort());
      // The constructor would change or refuse some methods. On Bun, it turns an unknown one into GET.
      const request = new Request(url, { headers, signal: gone.signal });
      const response = await pages.fetch(Object.defineProperty(request, "method", { value: method }), { path });
      const head = JSON.stringify({ status: response.status, headers: [...response.headers] });
      return concatBytes([utf8(head), Uint8Array.of(LINE_FEED), new Uint8Array(await response.arrayBuffer())]);
    }),
    relayedMethod(
      "claimRequest",
      async (key: string, call) => utf8(JSON.stringify(await central.claimRequest(key, call))),
    ),
    relayedMethod("checkCaller", async (path: string, call) => await central.checkCaller?.(path, call.metadata, call)),
    relayedMethod("logIn", async (credentials: Credentials, call) => utf8(await central.logIn(credentials, call))),
    relayedMethod("logOut", (token: string, call) => central.logOut(token, call)),
  ];
}

function relayedMethod<Input>(
  path: string,
  respond: (request: Input, call: UnaryCall) => Promise<Uint8Array | void>,
): Method {
  const handle = async (call: UnaryCall, request: Uint8Array) =>
    call.reply(await respond(JSON.parse(utf8Text(request)), call) ?? EMPTY_BYTES);
  return { path, kind: "unary", handle };
}

async function ask(
  method: Method,
  request: unknown,
  { peer, budget, metadata }: LocalCallOptions,
  lifetime?: Lifetime,
): Promise<Uint8Array> {
  const call = startUnary(method as UnaryMethod, utf8(JSON.stringify(request)), { peer, budget, metadata });
  return await gatherMessage(await awaitResponse(call, lifetime));
}

async function askForPage(page: Method, url: string, request: HttpRequest): Promise<Response> {
  const { path, method } = request;
  try {
    const response = await ask(
      page,
      { path, url, method, headers: fetchFieldsOf(request) } satisfies PageRequest,
      request,
      request,
    );
    const end = response.indexOf(LINE_FEED);
    return new Response(response.slice(end + 1), JSON.parse(utf8Text(response.subarray(0, end))));
  } catch (reason) {
    // The client has left, or is over its memory limit.
    return wholeResponse(request, connectErrorContent(reason));
  }
}
