/** How a client proves that it is a user: by a token, for which it logs in again when members do not take it any more. */

import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import { AuthenticateRequestSchema, AuthenticateResponseSchema } from "../../../src/gen/etcdserverpb/auth_pb.ts";
import { RpcError } from "../../../src/transport/rpc/call/call.ts";
import { withToken } from "../../harness/users.ts";
import type { Asker } from "../observations.ts";
import type { Administrator } from "./administrator.ts";
import { type Shown, startCall } from "./connection.ts";
import type { Process } from "./machine.ts";
import type { Random } from "./random.ts";
import type { World } from "./world.ts";

const TIMEOUT_MS = 3000;

/** After these a client logs in. */
const UNPROVED = new Set(["etcdserver: user name is empty", "etcdserver: invalid auth token"]);
const WRONG_PASSWORD = "etcdserver: authentication failed, invalid user ID or password";
const NOT_ENABLED = "etcdserver: authentication is not enabled";

export class Login {
  shown: Shown = {};
  /** Whom that proves; undefined: nobody. */
  asker: Asker | undefined;
  /** The next request would be refused. */
  isDue = false;
  readonly #world: World;
  readonly #administrator: Administrator;
  readonly #user: string;
  readonly #random: Random;

  constructor(world: World, administrator: Administrator, user: string, random: Random) {
    this.#world = world;
    this.#administrator = administrator;
    this.#user = user;
    this.#random = random;
  }

  /** A member has refused something with this text. */
  hear(text: string): void {
    if (UNPROVED.has(text)) this.isDue = true;
  }

  /** Logs in; `done` is called whatever comes of it. */
  renew(process: Process, done: () => void): void {
    const world = this.#world;
    const user = this.#user;
    const password = this.#administrator.recallPassword(user, this.#random);
    const bytes = toBinary(AuthenticateRequestSchema, create(AuthenticateRequestSchema, { name: user, password }));
    const invoked = world.nextMoment();
    const record = (isGranted: boolean): void => {
      world.observations.logins.push({ user, password, invoked, returned: world.nextMoment(), isGranted });
      world.coverage.count(isGranted ? "logins" : "logins refused");
      world.story.tell(() => `${user} ${isGranted ? "logs in" : "is refused"} with ${password}`);
    };
    startCall(
      world,
      process,
      { path: "/etcdserverpb.Auth/Authenticate", bytes, timeoutMs: TIMEOUT_MS },
      (answer, error) => {
        if (answer !== undefined) {
          this.shown = withToken(fromBinary(AuthenticateResponseSchema, answer).token);
          this.asker = { name: user, password };
          this.isDue = false;
          record(true);
        } else if (error instanceof RpcError && error.message === WRONG_PASSWORD) record(false);
        else if (error instanceof RpcError && error.message === NOT_ENABLED) this.isDue = false;
        done();
      },
    );
  }
}
