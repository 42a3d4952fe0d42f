/** The clients of the scenario: services in one Node.js process, and pages in one tab of Chromium. */

import { join } from "node:path";
import process from "node:process";
import { until } from "../../harness/until.ts";
import { executeOrThrow } from "../../processes/execute.ts";
import { Process } from "../../processes/process.ts";
import type { PodContext } from "../../robustness/pods/pod_network.ts";
import { CHROMIUM, scriptOf } from "../browsers.ts";
import type { Kind, Order, Report } from "./agent.ts";

export const APP_URL = "https://app.localhost";

export const isPage = (kind: Kind): boolean => kind === "observe" || kind === "EventSource";

export class Fleet {
  readonly reports: Record<string, Report> = {};
  readonly #orders = new Set<Order>();

  /** nginx must be running, since it serves the page. */
  async start({ directory, onEnd }: PodContext): Promise<void> {
    const { url } = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      fetch: async (request) => {
        Object.assign(this.reports, await request.json());
        const orders = [...this.#orders].filter(({ kind }) => isPage(kind) === request.url.endsWith("/pages"));
        return Response.json(orders, { headers: { "access-control-allow-origin": "*" } });
      },
    });
    await Bun.write(join(directory, "www/page.js"), scriptOf("test/browser/balancers/page.ts"));
    await Bun.write(
      join(directory, "www/index.html"),
      '<meta charset="utf-8"><script type="module" src="page.js"></script>',
    );
    onEnd(CHROMIUM.open(join(directory, "chromium"), `${APP_URL}/#${url}pages`));

    const build = ["build", join(import.meta.dirname, "services.ts"), "--target=node", "--outfile=services.mjs"];
    await executeOrThrow(process.execPath, build, { directory });
    const services = new Process(join(directory, "services.log"));
    const environment = { NODE_EXTRA_CA_CERTS: "keelson-ca.crt" };
    services.launch(["node", "services.mjs", `${url}services`], { directory, environment });
    onEnd(() => services.signal("SIGKILL"));
  }

  async add(order: Order): Promise<void> {
    this.#orders.add(order);
    await until(() => this.reports[order.id]?.state === "running", `${order.id} starts`);
    const [problem] = this.reports[order.id].problems;
    if (problem !== undefined) throw new Error(`${order.id} did not start: ${problem}`);
  }

  async remove(order: Order): Promise<void> {
    this.#orders.delete(order);
    await until(() => this.reports[order.id].state === "ended", `${order.id} ends`);
  }
}
