/** HAProxy and nginx with the manual's configurations. Only addresses and paths differ. */

import { once } from "node:events";
import { existsSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { CHART_READINESS } from "../../harness/chart_probe.ts";
import type { Host } from "../../interop/cluster/host.ts";
import type { Member } from "../../interop/cluster/member.ts";
import { HAPROXY, NGINX, nginxArguments, recipeOf } from "../../interop/reverse_proxies.ts";
import { Process } from "../../processes/process.ts";
import { filesFromDebian } from "../../runner/mod.ts";
import type { Kind } from "./agent.ts";
import { APP_URL, isPage } from "./fleet.ts";

/** "chart" is HAProxy in the role of a Kubernetes Service: it checks as the chart's readiness probe does, and has no backups. */
const CHECKING = ["HAProxy", "chart"] as const;
export const BALANCERS = [...CHECKING, "nginx"] as const;
export type Balancer = typeof BALANCERS[number];

/** Each client gets a port of its own, since `fetch` shares the connections to an origin. */
export const PORT_COUNT = 100;
const FIRST_PORTS: Record<Balancer, number> = { HAProxy: 3000, chart: 4000, nginx: 5000 };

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
  readonly nginx: Process;
  readonly #haproxy: Process;
  readonly #directory: string;
  readonly #endpoints: readonly string[];

  constructor(host: Host, endpoints: readonly string[]) {
    this.#directory = host.directory;
    this.#endpoints = endpoints;
    this.#haproxy = host.adopt(new Process(join(host.directory, "haproxy.log")));
    this.nginx = host.adopt(new Process(join(host.directory, "nginx.log")));
  }

  /** Starts all of them at fixed ports, so it needs a network namespace of its own. */
  async start(changes?: NginxChanges, editHaproxy = (recipe: string): string => recipe): Promise<void> {
    const directory = this.#directory;
    const recipe = recipeOf("protocols.md", "haproxy", this.#endpoints);
    const sections = Object.entries({ HAProxy: editHaproxy(recipe), chart: withChartProbe(recipe) }).map((
      [name, text],
    ) => text.replace("listen keelson", `listen ${name}`).replace("bind :2379", `bind ${portsOf(name as Balancer)}`));
    writeFileSync(
      join(directory, "haproxy.cfg"),
      `global\n  maxconn 400\n  stats socket ${directory}/admin level admin\n${sections.join("\n")}\n`,
    );
    this.#haproxy.launch([HAPROXY.program.path, "-db", "-f", "haproxy.cfg"], { directory });

    const stream = recipeOf("protocols.md", "nginx", this.#endpoints).replace(
      "listen 2379",
      `listen ${portsOf("nginx")}`,
    );
    await this.startNginx(443, changes, `load_module ${streamModule()}; ${stream}`);
    await this.nginx.listensAt(FIRST_PORTS.nginx);
    await this.#haproxy.listensAt(FIRST_PORTS.chart);
  }

  /** Starts only nginx, which serves the folder "www" and the keys from one origin. */
  async startNginx(port: number, changes?: NginxChanges, main = ""): Promise<void> {
    const http = recipeOf("browsers.md", "nginx", this.#endpoints).replace("/var/www/app", "www")
      .replaceAll("example.com", "localhost").replace("listen 443", `listen 127.0.0.1:${port}`)
      .replace("default 1;", (line) => line + (changes?.routes ?? ""))
      .replace(/^upstream [^}]*}/, (block) => changes?.upstream.replace("2379", `${FIRST_PORTS.HAProxy}`) ?? block);
    const args = nginxArguments(this.#directory, `types { text/html html; text/javascript js; }\n${http}`, main);
    await NGINX.program.provide();
    await this.nginx.launch([NGINX.program.path, ...args]).listensAt(port);
  }

  async stop(): Promise<void> {
    await Promise.all([this.#haproxy.stop("SIGKILL"), this.nginx.stop("SIGKILL")]);
  }

  /** HAProxy sends no new connection to a member of weight 0. */
  async setWeight(members: readonly Member[], weight: number): Promise<void> {
    const commands = CHECKING.flatMap((balancer) =>
      members.map(({ name }) => `set weight ${balancer}/${name} ${weight}`)
    );
    const socket = connect(join(this.#directory, "admin")).resume();
    socket.write(`${commands.join(";")}\n`);
    await once(socket, "close");
  }

  /** nginx makes no checks, so its times count from the fault. */
  hasNoticed(balancer: Balancer, { name }: Member): boolean {
    const last = this.#haproxy.logLines().findLast((line) => line.includes(`${balancer}/${name} is `));
    return balancer === "nginx" || last?.includes(" is DOWN") === true;
  }
}

function withChartProbe(recipe: string): string {
  const { periodSeconds: period, timeoutSeconds: timeout, failureThreshold: failures } = CHART_READINESS;
  // HAProxy counts an interval from the end of a check, and a kubelet from its beginning.
  const timing = `inter ${period}s fastinter ${Math.max(1, 1000 * (period - timeout))} fall ${failures}`;
  return recipe.replace(/inter \S+ fall \d+/, timing).replace(/timeout check .*/, `timeout check ${timeout}s`)
    .replace(/.*backups?$/gm, "");
}
