/**
 * Whoever decides who may do what, in worlds with users: sets them up, and changes their rights and passwords while they
 * work. Now and then access control is disabled for a while.
 */

import { create, type DescMessage, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { utf8 } from "../../../src/base/bytes.ts";
import { Permission_Type } from "../../../src/gen/authpb/auth_pb.ts";
import { Auth } from "../../../src/gen/etcdserverpb/auth_pb.ts";
import { RpcError } from "../../../src/transport/rpc/call/call.ts";
import { AS_ROOT, startCall } from "./connection.ts";
import { Login } from "./login.ts";
import type { Random } from "./random.ts";
import type { World } from "./world.ts";

const INTERVAL_MS = 2000;
const TIMEOUT_MS = 3000;
/** Before a request of the set-up is made again. */
const RETRY_MS = 50;

/** Each has a role of the same name. */
const USERS = ["ann", "bob"];
const ALL = { key: utf8("a"), rangeEnd: utf8("\0") };
/** What is granted and revoked besides, from one key to another. */
const RANGES = [["a", ""], ["a", "d"], ["b", "f"], ["c", "h"], ["d", "\0"]].map(([key, rangeEnd]) => ({
  key: utf8(key),
  rangeEnd: utf8(rangeEnd),
}));

interface Step {
  readonly path: string;
  readonly bytes: Uint8Array;
}

function step<Request extends DescMessage>(
  method: { readonly name: string; readonly input: Request },
  request: MessageInitShape<Request>,
): Step {
  return { path: `/etcdserverpb.Auth/${method.name}`, bytes: toBinary(method.input, create(method.input, request)) };
}

export class Administrator {
  readonly #world: World;
  readonly #random: Random;
  /** All that a user has had: whether a change was made is not always known. */
  readonly #passwords = new Map(USERS.map((user) => [user, [user]]));
  #passwordCount = 0;
  #isEnabled = false;
  #isStopped = false;

  constructor(world: World, random: Random) {
    this.#world = world;
    this.#random = random;
    const method = Auth.method;
    this.#setUp([
      step(method.userAdd, { name: "root", password: "root" }),
      step(method.userGrantRole, { user: "root", role: "root" }),
      ...USERS.flatMap((name) => [
        step(method.userAdd, { name, password: name }),
        step(method.roleAdd, { name }),
        step(method.userGrantRole, { user: name, role: name }),
        step(method.roleGrantPermission, { name, perm: { permType: Permission_Type.READWRITE, ...ALL } }),
      ]),
      step(method.authEnable, {}),
    ]);
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** A client's login, as one of the users. */
  newLogin(client: number, random: Random): Login {
    return new Login(this.#world, this, USERS[client % USERS.length], random);
  }

  /** The user's newest password, or one from before. */
  recallPassword(user: string, random: Random): string {
    const all = this.#passwords.get(user)!;
    return random.chance(0.5) ? all[all.length - 1] : random.pick(all.slice(-3));
  }

  #setUp(steps: readonly Step[]): void {
    const [next, ...rest] = steps;
    if (next === undefined) {
      this.#isEnabled = true;
      return this.#pause();
    }
    const again = (): void => void this.#world.scheduler.after(RETRY_MS, () => this.#setUp(steps));
    // One that was not answered may have been applied.
    this.#ask(next, (isDone, text) => isDone || text.includes("already exists") ? this.#setUp(rest) : again(), again);
  }

  #pause(): void {
    this.#world.scheduler.after(200 + this.#random.exponential(INTERVAL_MS), () => this.#act());
  }

  #act(): void {
    if (this.#isStopped) return;
    const next = this.#isEnabled ? this.#change() : step(Auth.method.authEnable, {});
    const isSwitch = next.path.endsWith("able");
    this.#ask(next, (isDone) => {
      if (isDone && isSwitch) this.#isEnabled = !this.#isEnabled;
      this.#pause();
    }, () => this.#pause());
  }

  #change(): Step {
    const method = Auth.method;
    const random = this.#random;
    const name = random.pick(USERS);
    const range = random.pick(RANGES);
    switch (random.weighted({ all: 5, notAll: 3, grant: 6, revoke: 3, join: 2, leave: 1, password: 3, disable: 1 })) {
      case "all":
        return step(method.roleGrantPermission, { name, perm: { permType: Permission_Type.READWRITE, ...ALL } });
      case "notAll":
        return step(method.roleRevokePermission, { role: name, ...ALL });
      case "grant":
        return step(method.roleGrantPermission, { name, perm: { permType: random.below(3), ...range } });
      case "revoke":
        return step(method.roleRevokePermission, { role: name, ...range });
      case "join":
        return step(method.userGrantRole, { user: name, role: random.pick(USERS) });
      case "leave":
        return step(method.userRevokeRole, { name, role: random.pick(USERS) });
      case "password": {
        const password = `${name}${++this.#passwordCount}`;
        this.#passwords.get(name)!.push(password);
        return step(method.userChangePassword, { name, password });
      }
      case "disable":
        return step(method.authDisable, {});
    }
  }

  /** `onResponse` gets the text of the error, if it was refused; `onSilence`: nobody is there, or answers. */
  #ask({ path, bytes }: Step, onResponse: (isDone: boolean, text: string) => void, onSilence: () => void): void {
    const world = this.#world;
    const process = world.readyProcess(this.#random);
    if (process === undefined) return onSilence();
    world.story.tell(() => `administrator asks ${process.machine.name} for ${path}`);
    startCall(world, process, { path, bytes, timeoutMs: TIMEOUT_MS, shown: AS_ROOT }, (answer, error) => {
      if (answer !== undefined) onResponse(true, "");
      else if (error instanceof RpcError) onResponse(false, error.message);
      else onSilence();
    });
  }
}
