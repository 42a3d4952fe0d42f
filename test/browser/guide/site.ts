/** The guides' programs behind the manual's balancers, and the changes that they must show. */

import assert from "node:assert/strict";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { chromium } from "playwright-core";
import type { EntryList } from "../../../src/client/mod.ts";
import { until } from "../../harness/until.ts";
import type { Member } from "../../interop/cluster/member.ts";
import type { PodContext } from "../../robustness/pods/pod_network.ts";
import { urlOf } from "../balancers/balancers.ts";
import type { Deployment } from "../balancers/deployment.ts";
import { findBrowser } from "../find_browser.ts";
import { buildPages, buildPrograms, NGINX_CHANGES, USER_COMMANDS, type Variant } from "./build.ts";
import { type Observer, Program, Tab } from "./observers.ts";

export const PASSWORD = "hers";

const HAPROXY_URL = urlOf("HAProxy", "observe", 0);
const VARIANTS: readonly Variant[] = [
  { name: "connect", transport: "createConnectTransport", url: HAPROXY_URL },
  { name: "grpc-web", transport: "createGrpcWebTransport", url: HAPROXY_URL },
  { name: "nginx", transport: "createConnectTransport", url: "/" },
];
/** One transaction writes these keys. With the padding, it takes several messages. */
const PARTS = [1, 2, 3, 4].map((number) => `app/part/${number}`);
const PADDING = " ".repeat(150_000);

export class Site {
  readonly deployment: Deployment;
  readonly members: readonly Member[];
  readonly tabs: Tab[] = [];
  readonly programs: Program[] = [];
  #changeCount = 0;

  constructor(deployment: Deployment) {
    this.deployment = deployment;
    this.members = deployment.cluster.members;
  }

  async start({ directory, onEnd }: PodContext): Promise<void> {
    await buildPages(directory, VARIANTS);
    const commands = await buildPrograms(directory, `localhost:${new URL(HAPROXY_URL).port}`);
    for (const line of USER_COMMANDS) await this.asRoot(line);
    await this.change();
    await this.deployment.balancers.start(NGINX_CHANGES);
    for (const [name, command] of Object.entries(commands)) {
      const program = new Program(join(directory, `${name}.log`));
      this.programs.push(program.launch(command, { directory, environment: { PASSWORD, no_proxy: "localhost" } }));
      onEnd(() => program.signal("SIGKILL"));
    }
    const browser = await chromium.launch({ executablePath: findBrowser() });
    onEnd(() => browser.close());
    for (const { name } of VARIANTS) this.tabs.push(await Tab.open(browser, name));
  }

  asRoot(line: string): Promise<string> {
    return this.deployment.cluster.asRoot(...line.split(" "));
  }

  async list(prefix: string, member: Member = this.members[0]): Promise<EntryList> {
    await using root = this.deployment.rootAt(member);
    return await root.list(prefix);
  }

  /** Creates, updates and deletes keys in one transaction. No later change hides that this one was missed. */
  async change(member: Member = this.members[0]): Promise<void> {
    const count = ++this.#changeCount;
    await using root = this.deployment.rootAt(member);
    // A write that is forwarded to a failed leader is lost, so wait until a linearizable read shows a working one.
    await until(() => root.list(PARTS[0]), `${member} has a leader`, { retriesErrors: true });
    await root.txn().do((t) => {
      for (const key of PARTS) t.put(key, count + PADDING);
      return t.put(`app/kept/${count}`, "é").put(`app/last/${count}`, "").delete(`app/last/${count - 1}`);
    }).commit();
  }

  /** Waits until every map equals the store, and checks that none has ever shown a part of a change. */
  async expectCurrent(member: Member = this.members[0], timeoutMs = 30_000): Promise<void> {
    const observers: Observer[] = [...this.tabs, ...this.programs];
    let stale = observers;
    const isCurrent = async (): Promise<boolean> => {
      const stored = Object.fromEntries(
        (await this.list("app/", member)).map((entry) => [entry.key, entry.text().trim()]),
      );
      stale = observers.filter(({ shown }) => !isDeepStrictEqual(shown.at(-1), stored));
      return stale.length === 0;
    };
    await until(isCurrent, () => `the maps of ${stale.join(", ")} equal the store`, { timeoutMs, pollMs: 500 });
    for (const observer of observers) {
      const torn = observer.shown.filter((keys) => PARTS.some((key) => keys[key] !== keys[PARTS[0]]));
      assert.deepEqual(torn, [], `${observer} has shown a part of a transaction`);
    }
    assert.deepEqual(this.tabs.flatMap(({ uncaught }) => uncaught), []);
  }
}
