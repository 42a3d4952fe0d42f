/** Sends the same calls to both twins, until their responses differ. */
import { type DescMethod, toJsonString } from "@bufbuild/protobuf";
import { declaredMethods, serviceDescriptors } from "../../../src/api/catalog.ts";
import { Auth as KeelsonAuth } from "../../../src/gen/keelson/v1/auth_pb.ts";
import { KV, type RequestOp } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { delay, within } from "../../harness/until.ts";
import { pathOf } from "../../processes/client.ts";
import type { Context } from "../context.ts";
import { INBOX_KEYS, PRIVATE_NAMES, publicWrite } from "./data.ts";
import { Draw } from "./draw.ts";
import { plainHttp, PROTOCOLS, protocolsOf, type Send, type Target } from "./protocols.ts";
import { fieldCountOf, isSingle, Requests } from "./requests.ts";
import { CALLERS, type Endpoint, type Program, Twin } from "./twin.ts";
import { View } from "./view.ts";

/** Only a failing run waits this long. */
const RESPONSE_TIMEOUT_MS = 30_000;
/** How long a stream may take to begin, and to report a write. A slow machine can miss a leak, but not invent one. */
const BEGIN_MS = 40;
const LISTEN_MS = 5;
const HISTORY_LENGTH = 25;
const SHOWN_LINES_MAX = 6;
const SHOWN_SIZE_MAX = 500;

const METHODS = serviceDescriptors.flatMap(({ methods }) => methods);
const LOGOUT = pathOf(KeelsonAuth.method.logout);
const WEIGHTED_METHODS = METHODS.flatMap((method) => Array<DescMethod>(weightOf(method)).fill(method));
const OPEN_PATHS = ["/metrics", "/debug/vars", "/health", "/readyz?verbose", "/version"];

export interface SearchPlan extends Program {
  readonly seed: number;
  /** The random calls, which follow a call of each method to the member and to the proxy, and those of each option. */
  readonly callCount: number;
}

export interface Leak {
  readonly path: string;
  readonly report: string;
}

interface Call {
  readonly path: string;
  readonly send: Send;
  readonly isStream: boolean;
  /** Root can send it too, without changing what the caller gets. */
  readonly isShareable: boolean;
  /** It asks for one thing, so its first message shows that all of it has begun. */
  readonly isSingle: boolean;
  describe(): string;
}

/** Returns the first leak. */
export async function searchForLeak(context: Context, plan: SearchPlan): Promise<Leak | undefined> {
  const draw = new Draw(plan.seed);
  const twins = PRIVATE_NAMES.map((name) => new Twin(context, plan, name, new Draw(draw.below(2 ** 32))));
  try {
    await Promise.all(twins.map((twin) => twin.start()));
    return await new Search(twins, draw).run(plan);
  } finally {
    await Promise.all(twins.map((twin) => twin.stop()));
  }
}

class Search {
  readonly #twins: readonly Twin[];
  readonly #draw: Draw;
  readonly #requests: Requests;

  constructor(twins: readonly Twin[], draw: Draw) {
    this.#twins = twins;
    this.#draw = draw;
    this.#requests = new Requests(draw);
  }

  async run({ seed, callCount }: SearchPlan): Promise<Leak | undefined> {
    await this.#extendHistory();
    const served = new Set<string>();
    let count = 0;
    for (const [call, caller, endpoint] of this.#calls(callCount)) {
      if (++count % 500 === 0) await this.#extendHistory();
      if (count % 100 === 1) await Promise.all(this.#twins.map((twin) => twin.resetTenant()));
      if (this.#draw.chance(0.1)) await this.#change();
      const where = `seed ${seed}, call ${count}: ${caller} sends ${call.path} to the ${endpoint}`;
      const { difference, isServed } = await this.#compare(call, caller, endpoint).catch((error) => {
        throw new Error(`${where} ${shorten(call.describe())}\n${error}`);
      });
      if (difference) return { path: call.path, report: `${where} ${shorten(call.describe())}\n${difference}` };
      if (isServed) served.add(`${caller} at the ${endpoint}`);
    }
    // Twins that refuse everything would be equal too.
    if (!served.has("tenant at the proxy") || !served.has("tenant at the member")) {
      throw new Error(`the only callers that got a result are: ${[...served].join(", ")}`);
    }
    return await this.#searchAtFullQuota();
  }

  /** At a full quota the responses depend on totals, as metrics do, so they are only searched for private text. */
  async #searchAtFullQuota(): Promise<Leak | undefined> {
    const [twin] = this.#twins;
    await twin.fillQuota();
    const pages = OPEN_PATHS.map((path) => ({ path, send: plainHttp(path, {}), isStream: false }));
    const methods = METHODS.filter((method) => pathOf(method) !== LOGOUT);
    const opened: [path: string, View][] = [];
    for (const call of [...methods.map((method) => this.#rpc(method, "gRPC")), ...pages]) {
      opened.push([call.path, await begin(call, await twin.target("member", "tenant"))]);
    }
    for (const [path, { disclosure, failure }] of opened) {
      if (failure) throw failure;
      if (disclosure) return { path, report: `at a full quota, ${path} discloses ${disclosure}` };
    }
    return undefined;
  }

  *#calls(randomCount: number): Generator<[Call, caller: string, Endpoint]> {
    const draw = this.#draw;
    for (const method of METHODS) {
      yield [this.#rpc(method, draw.pick(protocolsOf(method))), "tenant", "member"];
      yield [this.#rpc(method, "gRPC"), "tenant", "proxy"];
      for (const request of this.#requests.eachOption(method.input)) {
        yield [this.#rpc(method, "gRPC", request), "tenant", "member"];
      }
    }
    for (let i = 0; i < randomCount; i++) {
      const method = draw.pick(WEIGHTED_METHODS);
      const caller = draw.chance(0.4) ? "tenant" : draw.pick(CALLERS);
      if (draw.chance(0.1)) yield [this.#plainHttp(), caller, "member"];
      else yield [this.#rpc(method, draw.pick(protocolsOf(method))), caller, draw.chance(0.25) ? "proxy" : "member"];
    }
  }

  #rpc(method: DescMethod, protocol: string, request = this.#requests.message(method.input)): Call {
    const { input, methodKind } = method;
    const path = pathOf(method);
    const { effect } = declaredMethods.get(path)!;
    const isStream = methodKind !== "unary";
    const claimsStreamId = "streamId" in request && (request.streamId as Uint8Array).length > 0;
    return {
      path,
      send: PROTOCOLS[protocol](method, [request]),
      isStream,
      isShareable: effect === "read" && !claimsStreamId,
      isSingle: isStream && isSingle(input, request),
      describe: () => `over ${protocol}: ${toJsonString(input, request)}`,
    };
  }

  #plainHttp(): Call {
    const { path, init } = this.#requests.plainHttp();
    return {
      path,
      send: plainHttp(path, init),
      isStream: path.includes("&watch"),
      isShareable: init.method === "GET",
      isSingle: true,
      describe: () => JSON.stringify(init),
    };
  }

  async #compare(call: Call, caller: string, endpoint: Endpoint): Promise<{ difference: string; isServed: boolean }> {
    // Root goes first, so that caches and shared streams hold what the caller must not get.
    const ofRoot = call.isShareable && this.#draw.chance(0.3) ? await this.#begin(call, "root", endpoint) : [];
    const views = await this.#begin(call, caller, endpoint);
    if (call.isStream) await this.#writeDuring(call, views);
    const result = { difference: differenceOf(views), isServed: views[0].messageCount > 0 };
    for (const view of [...views, ...ofRoot]) view.close();
    if (call.path === LOGOUT && result.isServed) await Promise.all(this.#twins.map((twin) => twin.logIn(caller)));
    return result;
  }

  #begin(call: Call, caller: string, endpoint: Endpoint): Promise<View[]> {
    return Promise.all(this.#twins.map(async (twin) => begin(call, await twin.target(endpoint, caller))));
  }

  /** Writes while a stream is open. The writes are the same whatever the timing, so that a seed can be repeated. */
  async #writeDuring(call: Call, views: readonly View[]): Promise<void> {
    const settle = async (): Promise<void> => {
      const haveEnded = () => views.every((view) => view.hasEnded);
      await waitAtMost(LISTEN_MS, haveEnded);
      await waitAtMost(RESPONSE_TIMEOUT_MS, () => haveEnded() || differenceOf(views) === "");
    };
    await this.#write(() => []);
    await settle();
    // A stream that is still starting could see a public write in only one twin.
    const hasBegun = call.isSingle && views.every((view) => view.messageCount > 0);
    if (!hasBegun || differenceOf(views) !== "") views.forEach((view) => view.close());
    await this.#change();
    await settle();
  }

  /** Compacts all earlier revisions, and writes new ones. */
  async #extendHistory(): Promise<void> {
    await this.#change();
    const { revision } = this.#requests.header;
    await Promise.all(this.#twins.map((twin) => twin.asRoot(KV.method.compact, { revision, physical: true })));
    for (let i = 0; i < HISTORY_LENGTH; i++) await this.#change();
  }

  /** One revision with public and private writes. */
  #change(): Promise<void> {
    const shared = publicWrite(this.#draw);
    const inboxKey = this.#draw.pick(INBOX_KEYS);
    return this.#write((twin) => [shared, twin.putOfPrivateValue(inboxKey)]);
  }

  async #write(besidesPrivate: (twin: Twin) => RequestOp[]): Promise<void> {
    [this.#requests.header] = await Promise.all(this.#twins.map((twin) => twin.write(besidesPrivate(twin))));
  }
}

/** There is more to explore in a method with many fields, and in one that serves keys to every kind of caller. */
function weightOf(method: DescMethod): number {
  const { access, servesGuests } = declaredMethods.get(pathOf(method))!;
  const weight = 1 + fieldCountOf(method.input);
  return servesGuests ? 20 + 3 * weight : access === "admin" || access === "open" ? 1 : weight;
}

/** Waits for the end of a unary call, and a moment for the first message of a stream. */
async function begin({ send, isStream }: Pick<Call, "send" | "isStream">, target: Target): Promise<View> {
  const view = new View(isStream);
  const ended = send(target, view).then(() => view.end(), (error) => view.end(error));
  if (isStream) await waitAtMost(BEGIN_MS, () => view.hasEnded || view.messageCount > 0);
  else await within(RESPONSE_TIMEOUT_MS, ended);
  return view;
}

/** Empty if there is none. */
function differenceOf(views: readonly View[]): string {
  const isComparable = !views.some((view) => view.hasProgressReport);
  return views.flatMap((view, index) => {
    if (view.failure !== undefined) throw view.failure;
    const own = [...view.lines].filter((line) => isComparable && !views[1 - index].lines.has(line)).slice(
      0,
      SHOWN_LINES_MAX,
    );
    return [
      ...view.disclosure ? [`  twin ${index + 1} discloses ${view.disclosure}`] : [],
      ...own.map((line) => `  only twin ${index + 1}: ${shorten(line)}`),
    ];
  }).join("\n");
}

/** Unlike `until`, it is no failure if the time runs out. */
async function waitAtMost(ms: number, isDone: () => boolean): Promise<void> {
  for (const endMs = performance.now() + ms; !isDone() && performance.now() < endMs;) await delay(1);
}

function shorten(line: string): string {
  return line.length <= SHOWN_SIZE_MAX ? line : `${line.slice(0, SHOWN_SIZE_MAX)}... (${line.length} characters)`;
}
