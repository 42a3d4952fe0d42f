/** Test doubles that compiled against the client of 0a9b5ff9 (0.3.0). It is never run, and never changed. */

import type { Client, Election, Entry, Held } from "keelson";

export class FakeElection implements Election {
  campaign(): Promise<Held> {
    return Promise.reject(new Error("not now"));
  }

  async *observe(): AsyncGenerator<Entry, void, undefined> {}
}

export const client: Pick<Client, "election"> = { election: (): Election => new FakeElection() };
export const returned: ReturnType<Client["election"]> = new FakeElection();
export const nameOf = (args: Parameters<Client["election"]>): string => args[0];
