/**
 * Random users with random permissions send every kind of request to a member. Each outcome is compared with the
 * oracle.
 */
import { create, type DescMessage, fromBinary, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { latin1 } from "../../../src/base/bytes.ts";
import { Auth, AuthenticateResponseSchema } from "../../../src/gen/etcdserverpb/auth_pb.ts";
import { Code, RpcError } from "../../../src/transport/rpc/call/call.ts";
import { type LocalCallOptions, startStream, startUnary } from "../../../src/transport/rpc/call/local.ts";
import { wholeMessage } from "../../harness/whole_message.ts";
import { Random } from "../../simulation/world/random.ts";
import { TestMember } from "../../harness/member.ts";
import { SimulatedClock } from "../../harness/simulated_clock.ts";
import { withToken } from "../../harness/users.ts";
import { drawChange, drawRequest, LEASES, type Request, ROLES, USERS } from "./requests.ts";
import { type MethodOf, pathOf, Rights, type Session } from "./rights.ts";

/** The number of cases per member, which is limited because a member keeps its whole history. */
const CASES_PER_MEMBER = 5000;
/** Changes of users and roles before the first case. */
const FIRST_CHANGES = 30;
/** After this many idle turns no response is expected any more, because the call waits for a lock. */
const IDLE_TURNS = 10;

/** etcd's error texts for a refused request. */
const REFUSALS = new Set([
  "etcdserver: permission denied",
  "etcdserver: user name is empty",
  "etcdserver: invalid auth token",
]);

const CANCELED = new RpcError(Code.CANCELED, "context canceled");

export interface Findings {
  /** The first disagreement between the member and the oracle, which ends the trial. */
  readonly difference: string | undefined;
  readonly allowedCount: number;
  readonly refusedCount: number;
}

/** Runs `count` cases, which the seed determines. */
export async function tryCases(seed: number, count: number, guestRole?: string): Promise<Findings> {
  const total = { allowedCount: 0, refusedCount: 0 };
  for (let done = 0; done < count; done += CASES_PER_MEMBER) {
    const trial = await Trial.start(seed * 1000 + done / CASES_PER_MEMBER, guestRole);
    const difference = await trial.run(Math.min(CASES_PER_MEMBER, count - done));
    total.allowedCount += trial.allowedCount;
    total.refusedCount += trial.refusedCount;
    if (difference !== undefined) return { difference, ...total };
  }
  return { difference: undefined, ...total };
}

class Trial {
  allowedCount = 0;
  refusedCount = 0;
  readonly #server: TestMember;
  readonly #random: Random;
  readonly #hasGuests: boolean;
  readonly #rights: Rights;
  readonly #logins = new Map<string, { readonly session: Session; readonly shown: LocalCallOptions }>();

  private constructor(server: TestMember, random: Random, guestRole: string | undefined) {
    this.#hasGuests = guestRole !== undefined;
    this.#server = server;
    this.#random = random;
    const { lessor } = server.member.keyspace;
    const keysOf = (lease: bigint) => lessor.keyPortions(lease)(Infinity).map(latin1);
    this.#rights = new Rights({ keysOf, all: () => LEASES.flatMap(keysOf) }, guestRole);
  }

  static async start(seed: number, guestRole: string | undefined): Promise<Trial> {
    const clock = new SimulatedClock();
    const server = await clock.run(TestMember.begin({ clock, seed, member: { guestRole } }));
    const trial = new Trial(server, new Random(seed), guestRole);
    await trial.#do(Auth.method.userAdd, { name: "root", password: "root" });
    await trial.#do(Auth.method.userGrantRole, { user: "root", role: "root" });
    for (const [i, name] of USERS.entries()) {
      await trial.#do(Auth.method.userAdd, { name, password: name });
      await trial.#do(Auth.method.roleAdd, { name: ROLES[i] });
      await trial.#do(Auth.method.userGrantRole, { user: name, role: ROLES[i] });
    }
    await trial.#do(Auth.method.authEnable, {});
    return trial;
  }

  async run(count: number): Promise<string | undefined> {
    for (let i = 0; i < FIRST_CHANGES; i++) {
      const difference = await this.#try("root", drawChange(this.#random));
      if (difference !== undefined) return difference;
    }
    for (let i = 0; i < count; i++) {
      const name = this.#random.weighted(
        this.#hasGuests ? { user: 5, root: 3, nobody: 12 } : { user: 16, root: 3, nobody: 1 },
      );
      const user = name === "user" ? this.#random.pick(USERS) : name;
      const isChange = user === "root" && this.#random.chance(0.7);
      const difference = await this.#try(user, isChange ? drawChange(this.#random) : drawRequest(this.#random));
      if (difference !== undefined) return `case ${i}: ${difference}`;
    }
    await this.#server.stop();
    return undefined;
  }

  async #try(user: string, request: Request): Promise<string | undefined> {
    const login = await this.#loginOf(user);
    const isAllowed = this.#rights.allow(request, login?.session);
    const { store } = this.#server.member.keyspace;
    const { revision } = store;
    const { commitIndex } = this.#server.member.raftStatus;
    const text = await this.#answerTo(request, login?.shown);
    const isRefused = REFUSALS.has(text);
    if (isAllowed) this.allowedCount++;
    else this.refusedCount++;
    const tell = (what: string) => `${user} ${what}: ${describe(request)}; ${this.#rights.describe(user)}`;
    if (isAllowed && isRefused) return tell(`was told "${text}"`);
    if (!isAllowed && !isRefused && !isFailedBefore(request, text)) return tell(`was not refused, but told "${text}"`);
    if (isRefused && store.revision !== revision) return tell("changed keys all the same");
    if (isRefused && this.#hasGuests && login === undefined) {
      // Observe ends without any error.
      const isForLogin = text === "etcdserver: user name is empty" || request.path.endsWith("/Observe");
      if (!isForLogin) return tell(`was told "${text}", after which no client logs in`);
      if (this.#server.member.raftStatus.commitIndex !== commitIndex) return tell("caused an entry of the WAL");
    }
    if (text === "") await this.#onDone(request, user);
    return undefined;
  }

  async #onDone(request: Request, user: string): Promise<void> {
    this.#rights.onDone(request, user);
    // The oracle does not model a member without authentication, so it is enabled again.
    if (request.path === pathOf(Auth.method.authDisable)) await this.#do(Auth.method.authEnable, {});
  }

  /** Users log in again when they must, but sometimes try their earlier token. */
  async #loginOf(name: string): Promise<{ readonly session: Session; readonly shown: LocalCallOptions } | undefined> {
    const known = this.#logins.get(name);
    if (!this.#rights.users.has(name)) return known;
    if (known !== undefined && (this.#rights.isValid(known.session) || this.#random.chance(0.2))) return known;
    const answer = await this.#do(Auth.method.authenticate, { name, password: name });
    const { token } = fromBinary(AuthenticateResponseSchema, answer);
    const login = { session: this.#rights.newSession(name), shown: withToken(token) };
    this.#logins.set(name, login);
    return login;
  }

  /** Calls a method that must succeed, and tells the oracle. */
  async #do<Schema extends DescMessage>(method: MethodOf<Schema>, init: MessageInitShape<Schema>): Promise<Uint8Array> {
    const path = pathOf(method);
    const message = create(method.input, init);
    const found = this.#server.methods.get(path)!;
    if (found.kind !== "unary") throw new Error(`${path} is not unary`);
    const call = startUnary(found, toBinary(method.input, message));
    const answer = wholeMessage(await this.#server.clock.run(call.response));
    this.#rights.onDone({ path, message });
    return answer;
  }

  /** Returns the text of the error or refusal. It is empty on success, and if the call waits without a response. */
  async #answerTo({ path, bytes, refusalIn }: Request, shown: LocalCallOptions = {}): Promise<string> {
    const method = this.#server.methods.get(path)!;
    if (method.kind === "unary") {
      const call = startUnary(method, bytes, shown);
      return await this.#textOf(call.response.then((message) => (wholeMessage(message), "")), call);
    }
    const isServerStream = method.kind === "server_streaming";
    const call = startStream(method, isServerStream ? bytes : undefined, shown);
    if (!isServerStream) call.write(bytes);
    const first = call.receive().then((message) => refusalIn?.(message && wholeMessage(message)) ?? "");
    return await this.#textOf(first, call);
  }

  async #textOf(answer: Promise<string>, call: { cancel(cause: RpcError): void }): Promise<string> {
    let text: string | undefined;
    answer.then((found) => text = found, (reason: Error) => text = reason.message);
    for (let idleTurns = 0; text === undefined && idleTurns < IDLE_TURNS;) {
      idleTurns = await this.#server.clock.turn() ? 0 : idleTurns + 1;
    }
    call.cancel(CANCELED);
    if (text !== undefined) return text;
    // A canceled call that waited for a lock leaves the lock's queue.
    await this.#server.clock.settle();
    return "";
  }
}

/**
 * Whether the request fails for every caller, with an error that is detected before all its permissions are checked.
 */
function isFailedBefore(request: Request, text: string): boolean {
  switch (text) {
    case "etcdserver: duplicate key given in txn request":
      return true;
    case "etcdserver: key not found":
      // A transaction may delete a key, and then put it with `ignore_value` or `ignore_lease`.
      return describe(request).includes("requestDeleteRange");
    default:
      return false;
  }
}

function describe({ path, message }: Request): string {
  const plain = (_: string, value: unknown): unknown => {
    if (typeof value === "bigint") return Number(value);
    return value instanceof Uint8Array ? latin1(value) : value;
  };
  return `${path} ${JSON.stringify(message, plain)}`;
}
