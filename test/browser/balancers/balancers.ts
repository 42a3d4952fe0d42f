/** HAProxy and nginx with the manual's configurations. Only addresses and paths differ. */

import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { CHART_READINESS } from "../../harness/chart_probe.ts";
import { blocksOf } from "../../docs/page.ts";
import { HAPROXY, NGINX, nginxArguments } from "../../interop/reverse_proxies.ts";
import { Process } from "../../processes/process.ts";
import type { Pod } from "../../robustness/pods/pod.ts";
import { filesFromDebian, PROJECT_DIRECTORY } from "../../runner/mod.ts";
import type { Kind } from "./agent.ts";
import { APP_URL } from "./cluster.ts";
import { isPage } from "./fleet.ts";

/** "chart" is HAProxy in the role of a Kubernetes Service: it checks as the chart's readiness probe does, and has no backups. */
const CHECKING = ["HAProxy", "chart"] as const;
export const BALANCERS = [...CHECKING, "nginx"] as const;
export type Balancer = typeof BALANCERS[number];

/** Each client gets a port of its own, since `fetch` shares the connections to an origin. */
export const PORT_COUNT = 100;
const FIRST_PORTS: Record<Balancer, number> = { HAProxy: 3000, chart: 4000, nginx: 5000 };

const read = (path: string): string => readFileSync(join(PROJECT_DIRECTORY, path), "utf8");
const portsOf = (name: Balancer): string => `127.0.0.1:${FIRST_PORTS[name]}-${FIRST_PORTS[name] + PORT_COUNT - 1}`;

export function streamModule(): string {
  const path = "/usr/lib/nginx/modules/ngx_stream_module.so";
  return existsSync(path) ? path : join(filesFromDebian("libnginx-mod-stream"), path);
}

export function urlOf(balancer: Balancer, kind: Kind, index: number): string {
  if (balancer === "nginx" && isPage(kind)) return APP_URL;
  return `https://${isPage(kind) ? "db." : ""}localhost:${FIRST_PORTS[balancer] + index}`;
}

interface NginxChanges {
  /** Further lines for the `map` of the requests that nginx passes. */
  readonly routes: string;
  /** The block that leads to HAProxy instead of the members. */
  readonly upstream: string;
}

export class Balancers {
  readonly #directory: string;
  readonly #members: readonly Pod[];
  readonly #haproxy: Process;
  readonly #nginx: Process;
  readonly #changes: NginxChanges | undefined;

  constructor(directory: string, members: readonly Pod[], changes?: NginxChanges) {
    this.#changes = changes;
    this.#directory = directory;
    this.#members = members;
    this.#haproxy = new Process(join(directory, "haproxy.log"));
    this.#nginx = new Process(join(directory, "nginx.log"));
  }

  async start(): Promise<void> {
    const directory = this.#directory, recipe = this.#recipe("docs/protocols.md", "haproxy");
    const sections = Object.entries({ HAProxy: recipe, chart: withChartProbe(recipe) }).map(([name, text]) =>
      text.replace("listen keelson", `listen ${name}`).replace("bind :2379", `bind ${portsOf(name as Balancer)}`)
    );
    writeFileSync(
      join(directory, "haproxy.cfg"),
      `global\n  maxconn 400\n  stats socket ${directory}/admin level admin\n${sections.join("\n")}\n`,
    );
    this.#haproxy.launch([HAPROXY.program.path, "-db", "-f", "haproxy.cfg"], { directory });

    const stream = this.#recipe("docs/protocols.md", "nginx").replace("listen 2379", `listen ${portsOf("nginx")}`);
    const http = this.#recipe("docs/browsers.md", "nginx").replace("/var/www/app", "www")
      .replace("default 1;", (line) => line + (this.#changes?.routes ?? ""))
      .replace(
        /^upstream [^}]*}/,
        (block) => this.#changes?.upstream.replace("2379", `${FIRST_PORTS.HAProxy}`) ?? block,
      );
    const types = "types { text/html html; text/javascript js; }";
    const args = nginxArguments(directory, types + http, `load_module ${streamModule()}; ${stream}`);
    await this.#nginx.launch([NGINX.program.path, ...args]).listensAt(FIRST_PORTS.nginx);
    await this.#haproxy.listensAt(FIRST_PORTS.chart);
  }

  async stop(): Promise<void> {
    await Promise.all([this.#haproxy.stop("SIGKILL"), this.#nginx.stop("SIGKILL")]);
  }

  /** HAProxy sends no new connection to a member of weight 0. */
  async setWeight(members: readonly Pod[], weight: number): Promise<void> {
    const commands = CHECKING.flatMap((balancer) =>
      members.map(({ name }) => `set weight ${balancer}/${name} ${weight}`)
    );
    const socket = connect(join(this.#directory, "admin")).resume();
    socket.write(`${commands.join(";")}\n`);
    await once(socket, "close");
  }

  /** nginx makes no checks, so its times count from the fault. */
  hasNoticed(balancer: Balancer, { name }: Pod): boolean {
    const last = this.#haproxy.logLines().findLast((line) => line.includes(`${balancer}/${name} is `));
    return balancer === "nginx" || last?.includes(" is DOWN") === true;
  }

  #recipe(page: string, language: string): string {
    return blocksOf(read(page), language)[0].replace(/db(\d)(?=:2379)/g, (_, n) => this.#members[n - 1].address);
  }
}

function withChartProbe(recipe: string): string {
  const { periodSeconds: period, timeoutSeconds: timeout, failureThreshold: failures } = CHART_READINESS;
  // HAProxy counts an interval from the end of a check, and a kubelet from its beginning.
  const timing = `inter ${period}s fastinter ${Math.max(1, 1000 * (period - timeout))} fall ${failures}`;
  return recipe.replace(/inter \S+ fall \d+/, timing).replace(/timeout check .*/, `timeout check ${timeout}s`)
    .replace(/.*backups?$/gm, "");
}
