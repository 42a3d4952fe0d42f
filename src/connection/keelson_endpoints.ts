/** Finds an endpoint that serves a method of Keelson. During a migration from etcd, only some do. */

import { PEER_CLIENTS_MS_MAX } from "../base/limits.ts";
import type { Init, Method } from "../client/messages/mod.ts";
import { EtcdError } from "../client/mod.ts";
import type { Session } from "./session.ts";
import { timeoutSignal } from "../io/system/clock/mod.ts";
import { badFeature, ExitCode } from "../terminal/command_line/mod.ts";

export class KeelsonEndpoints {
  readonly #all: Session;
  readonly #instead: string;
  #each: readonly Session[] | undefined = undefined;
  #current: Session;

  /** `instead` says what works with etcd. */
  constructor(all: Session, instead: string) {
    this.#all = this.#current = all;
    this.#instead = instead;
  }

  /** The session that has served the last call. */
  get session(): Session {
    return this.#current;
  }

  /**
   * Makes a call that only reads, at all endpoints if the current one lacks its method. Rejects with the call's error,
   * or with a CommandError if no endpoint that responds has the method.
   */
  async call<Response>(callAt: (session: Session) => Promise<Response>): Promise<Response> {
    try {
      return await callAt(this.#current);
    } catch (error) {
      this.#current = this.#all;
      if (!hasStatus(error, "UNIMPLEMENTED")) throw error;
    }
    this.#each ??= this.#all.settings.endpoints.map((endpoint) => this.#all.at(endpoint));
    const calls = this.#each.map(async (session) => ({ session, response: await callAt(session) }));
    const { session, response } = await Promise.any(calls).catch(({ errors }: AggregateError) => {
      throw errors.find((error) => hasStatus(error, "PERMISSION_DENIED", "UNAUTHENTICATED")) ?? badFeature(
        `this command needs Keelson, and ${this.#all.caller.transport.endpoint} is etcd, a proxy or an older release\n` +
          `Pass a Keelson member in --endpoints. With etcd, ${this.#instead}.`,
      );
    });
    this.#current = session;
    return response;
  }
}

/** Calls a method for monitors, for which one member asks all others. `instead` says what works with etcd. */
export function askAllMembers<Request, Response>(
  session: Session,
  method: Method<Request, Response>,
  request: Init<Request>,
  instead: string,
): Promise<Response> {
  // The member may first have to give up on a peer that does not respond.
  const ask = ({ caller, settings }: Session): Promise<Response> =>
    caller.call(method, request, { signal: timeoutSignal(PEER_CLIENTS_MS_MAX + settings.commandTimeoutMs) });
  return session.checked(new KeelsonEndpoints(session, instead).call(ask), ExitCode.ERROR, undefined, "monitor");
}

function hasStatus(error: unknown, ...statuses: EtcdError["status"][]): boolean {
  return error instanceof EtcdError && statuses.includes(error.status);
}
