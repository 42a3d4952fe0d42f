/** What the stories share: pages of three origins in each browser, the servers that they start, and their results. */

import { join } from "node:path";
import { Cluster } from "../../interop/cluster/cluster.ts";
import type { TemporaryHost } from "../../interop/cluster/host.ts";
import type { MemberPlan } from "../../interop/cluster/member.ts";
import { type Browser, scriptOf } from "../browsers.ts";
import { Tab } from "./tab.ts";

/** One browser. `--cors` names the origin of `named`. */
export interface Visitor {
  readonly name: string;
  readonly named: Tab;
  readonly foreign: Tab;
  readonly rebound: Tab;
}

export class Site {
  readonly directory: string;
  readonly visitors: Visitor[];
  failureCount = 0;
  readonly #cleanups: (() => void)[] = [];
  readonly #host: TemporaryHost;

  constructor(host: TemporaryHost, browsers: readonly Browser[]) {
    this.#host = host;
    this.directory = host.directory;
    const script = scriptOf("test/browser/stock/page.ts");
    this.visitors = browsers.map(({ name, open }) => {
      const [named, foreign, rebound] = [new Tab(script), new Tab(script), new Tab(script, "rebound.localhost")];
      named.frames = [foreign.origin, rebound.origin];
      const close = open(join(this.directory, name), named.origin);
      this.#cleanups.push(close, ...[named, foreign, rebound].map((tab) => () => tab.close()));
      return { name, named, foreign, rebound };
    });
  }

  /** Runs `check` in every browser at once, and prints its outcomes. */
  async check(what: string, check: (visitor: Visitor) => Promise<void>): Promise<void> {
    await Promise.all(this.visitors.map(async (visitor) => {
      const failure = await check(visitor).then(() => undefined, (error: Error) => `\n${error.message}`);
      if (failure !== undefined) this.failureCount++;
      console.log(`${failure === undefined ? "ok    " : "FAILED"} ${visitor.name}: ${what}${failure ?? ""}`);
    }));
  }

  /** Starts a cluster that serves the visitors' pages. */
  cluster(...plans: MemberPlan[]): Promise<Cluster> {
    const origins = this.visitors.map(({ named }) => named.origin).join();
    return Cluster.start(this.#host, plans, { flags: ["--http-keys", "--cors", origins] });
  }

  end(): Promise<void> {
    for (const cleanup of this.#cleanups.reverse()) cleanup();
    return this.#host.close();
  }
}
