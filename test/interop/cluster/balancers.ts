/**
 * Load balancers that put one URL in front of a cluster. Each gives a client's first connection to the first member, so
 * that a case knows which member to impair.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { streamModule } from "../../browser/balancers/balancers.ts";
import { fromConda, type InstalledProgram } from "../../runner/mod.ts";
import type { Context } from "../context.ts";
import { HAPROXY, NGINX, nginxArguments, recipeOf } from "../reverse_proxies.ts";
import type { Cluster } from "./cluster.ts";

interface Site {
  readonly cluster: Cluster;
  /** Whether the members require mTLS, with the files of `writeCertificates`. */
  readonly hasTls: boolean;
  /** Its ports on the loopback address. */
  readonly ports: readonly number[];
}

interface Balancer {
  readonly program: InstalledProgram;
  /** Writes the configuration, and returns the program's arguments. */
  configure(site: Site): string[];
}

function written({ cluster }: Site, name: string, text: string): string {
  writeFileSync(cluster.path(name), text);
  return cluster.path(name);
}

export const BALANCERS: Record<"haproxy" | "nginx" | "caddy", Balancer> = {
  /** The manual's configuration, which passes TCP through and checks /readyz. */
  haproxy: {
    program: HAPROXY.program,
    configure(site) {
      const { cluster, hasTls, ports } = site;
      const read = (name: string) => readFileSync(cluster.path(name), "utf8");
      const identity = hasTls && written(site, "client.pem", `${read("client.crt")}\n${read("client.key")}`);
      const section = recipeOf("protocols.md", "haproxy", cluster.endpoints)
        .replace("bind :2379", `bind ${ports.map((port) => `127.0.0.1:${port}`).join()}\n  balance first`)
        .replace(/check-ssl .*/, hasTls ? `check-ssl ca-file ${cluster.path("ca.crt")} crt ${identity}` : "");
      return ["-db", "-f", written(site, "haproxy.cfg", `global\n  maxconn 400\n${section}\n`)];
    },
  },
  /** The manual's configuration, which passes TCP through and checks nothing. Each port has its own round robin. */
  nginx: {
    program: NGINX.program,
    configure({ cluster, ports }) {
      const recipe = recipeOf("protocols.md", "nginx", cluster.endpoints).trim().slice("stream {".length, -1);
      const servers = ports.map((port) =>
        recipe.replace("listen 2379", `listen 127.0.0.1:${port}`).replaceAll("members", `members${port}`)
      );
      return nginxArguments(cluster.directory, "", `load_module ${streamModule()}; stream { ${servers.join("")} }`);
    },
  },
  /** It terminates TLS and HTTP, and has the active and passive checks that the manual names. */
  caddy: {
    program: fromConda("caddy=2.11", "caddy", { withoutDependencies: true }),
    configure(site) {
      const { cluster, hasTls, ports } = site;
      const path = (name: string) => cluster.path(name);
      const transport = `transport http {
        tls_trust_pool file ${path("ca.crt")}
        tls_client_auth ${path("client.crt")} ${path("client.key")}
      }`;
      const text = `{
        admin off
        auto_https off
        persist_config off
        storage file_system ${path("caddy")}
        servers {
          protocols h1 h2 h2c
        }
      }
      :${ports[0]} {
        bind 127.0.0.1
        ${hasTls ? `tls ${path("server.crt")} ${path("server.key")}` : ""}
        reverse_proxy ${cluster.endpoints.map((endpoint) => `${hasTls ? "https" : "h2c"}://${endpoint}`).join(" ")} {
          lb_policy first
          health_uri /readyz
          health_interval 1s
          health_timeout 1s
          fail_duration 2s
          ${hasTls ? transport : ""}
        }
      }\n`;
      return ["run", "--adapter", "caddyfile", "--config", written(site, "Caddyfile", text)];
    },
  },
};

/** Starts a load balancer, and resolves to a URL for each of `count` clients. */
export async function startBalancer(
  context: Context,
  name: keyof typeof BALANCERS,
  { cluster, hasTls }: Omit<Site, "ports">,
  count: number,
): Promise<string[]> {
  // Only nginx needs a port for each client. The readiness check gets its own port, or it would advance a round robin.
  const ports = Array.from({ length: name === "nginx" ? count + 1 : 1 }, () => context.takePort());
  const { program, configure } = BALANCERS[name];
  await context.launch(name, [program.path, ...configure({ cluster, hasTls, ports })]).listensAt(ports.at(-1)!);
  return Array.from({ length: count }, (_, i) => `${hasTls ? "https" : "http"}://127.0.0.1:${ports[i % ports.length]}`);
}
