/** The member that has started this archiver. */

import process from "node:process";
import type { ArchiverMetrics, BackupSource } from "../../backup/mod.ts";
import type { LogFields, Logger, LogLevel } from "../../io/log.ts";
import { type MemberResponse, receive, send, type ToArchiver } from "../../server/backup/mod.ts";

export class ParentMember implements BackupSource {
  readonly log: Logger;
  readonly #waiting = new Map<number, PromiseWithResolvers<MemberResponse | undefined>>();
  #lastId = 0;

  /** `onStop` is called when the member asks the archiver to stop. If the member exits, this process exits too. */
  constructor(onStop: () => void) {
    receive<ToArchiver>(process.stdin, (message) => {
      if (message.kind === "stop") return onStop();
      const waiting = this.#waiting.get(message.id);
      this.#waiting.delete(message.id);
      if (message.error === undefined) waiting?.resolve(message.value);
      else waiting?.reject(new Error(message.error));
    });
    process.stdin.on("end", () => process.exit(0));
    process.stdout.on("error", () => process.exit(0));
    this.log = this.#makeLog();
  }

  async status(waitMs: number) {
    const response = (await this.#ask((id) => send(process.stdout, { kind: "status", id, waitMs })))!;
    // The connection ID can be constant, because this process never outlives the member and so sees no restart.
    return {
      ...response,
      connection: "parent",
      clusterId: BigInt(response.clusterId),
      memberId: BigInt(response.memberId),
    };
  }

  async saveDatabase({ path }: { readonly path: string }): Promise<void> {
    await this.#ask((id) => send(process.stdout, { kind: "database", id, path }));
  }

  tell(statistics: ArchiverMetrics, failureCount: number, isFailing: boolean): void {
    send(process.stdout, { kind: "figures", figures: statistics, failureCount, isFailing });
  }

  #ask(sendRequest: (id: number) => void): Promise<MemberResponse | undefined> {
    const id = ++this.#lastId;
    const waiting = Promise.withResolvers<MemberResponse | undefined>();
    this.#waiting.set(id, waiting);
    sendRequest(id);
    return waiting.promise;
  }

  #makeLog(): Logger {
    const write = (level: LogLevel) => (message: string, fields?: LogFields) =>
      send(process.stdout, { kind: "log", level, message, ...(fields !== undefined && { fields }) });
    const log: Logger = {
      isEnabled: (level) => level !== "debug",
      debug: () => {},
      info: write("info"),
      warn: write("warn"),
      error: write("error"),
      named: () => log,
    };
    return log;
  }
}
