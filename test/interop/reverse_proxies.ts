/**
 * Reverse proxies in front of one member. Each passes /v3/ on over HTTP/1.1, and gRPC over HTTP/2. Only the settings that
 * any deployment with watches and large values needs differ from the defaults.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { blocksOf } from "../docs/page.ts";
import { fromConda, fromDebian, type InstalledProgram, PROJECT_DIRECTORY } from "../runner/mod.ts";

/** Ports on the loopback address: the member's, and the proxy's for clients of each version of HTTP. */
export interface Ports {
  readonly member: number;
  readonly http1: number;
  readonly http2: number;
}

export interface ReverseProxy {
  readonly program: InstalledProgram;
  /** Writes the configuration into `directory`, and returns the program's arguments. */
  configure(directory: string, ports: Ports): string[];
}

function written(directory: string, name: string, text: string): string {
  writeFileSync(join(directory, name), text);
  return join(directory, name);
}

/**
 * HAProxy 2.6.12 sometimes aborts its HTTP/2 connection while it forwards many large gRPC responses at once, and logs the calls
 * with the state `SD`. It does the same in front of etcd. Passing TCP through avoids that.
 */
export const HAPROXY: ReverseProxy = {
  program: fromDebian("haproxy"),
  configure(directory, { member, http1, http2 }) {
    const text = `global\n  maxconn 400
defaults\n  mode http\n  timeout connect 20s\n  timeout client 10m\n  timeout server 10m
frontend clients\n  bind 127.0.0.1:${http1}\n  bind 127.0.0.1:${http2} proto h2
  use_backend json if { path_beg /v3/ }\n  default_backend grpc
backend json\n  server member 127.0.0.1:${member}
backend grpc\n  server member 127.0.0.1:${member} proto h2\n`;
    return ["-db", "-f", written(directory, "haproxy.cfg", text)];
  },
};

export const NGINX: ReverseProxy = {
  program: fromDebian("nginx"),
  configure(directory, { member, http1, http2 }) {
    const http = `client_max_body_size 0;
  server {
    listen 127.0.0.1:${http1};
    listen 127.0.0.1:${http2} http2;
    location /v3/ {
      proxy_pass http://127.0.0.1:${member};
      proxy_http_version 1.1; proxy_buffering off; proxy_request_buffering off; proxy_read_timeout 10m;
    }
    location / { grpc_pass grpc://127.0.0.1:${member}; grpc_read_timeout 10m; client_body_timeout 10m; }
  }`;
    return nginxArguments(directory, http);
  },
};

/** Writes a configuration whose `http` block has the given contents. `main` comes before everything else. */
export function nginxArguments(directory: string, http: string, main = ""): string[] {
  const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((name) => `${name}_temp_path ${name};`);
  const text = `${main} daemon off; master_process off; pid nginx.pid; error_log stderr; events {}
http { access_log off; ${temporary.join(" ")} ${http} }`;
  return ["-e", "stderr", "-p", directory, "-c", written(directory, "nginx.conf", text)];
}

export const TRAEFIK: ReverseProxy = {
  program: fromConda("traefik", "traefik", { withoutDependencies: true }),
  configure(directory, { member, http1, http2 }) {
    const service = (scheme: string) => ({ loadBalancer: { servers: [{ url: `${scheme}://127.0.0.1:${member}` }] } });
    const routers = {
      json: { rule: "PathPrefix(`/v3/`)", service: "json" },
      grpc: { rule: "PathPrefix(`/`)", service: "grpc" },
    };
    const routes = JSON.stringify({ http: { routers, services: { json: service("http"), grpc: service("h2c") } } });
    return [
      "--global.checkNewVersion=false",
      "--global.sendAnonymousUsage=false",
      `--providers.file.filename=${written(directory, "routes.yaml", routes)}`,
      ...[http1, http2].flatMap((port) => [
        `--entryPoints.port${port}.address=127.0.0.1:${port}`,
        `--entryPoints.port${port}.transport.respondingTimeouts.readTimeout=0`,
      ]),
    ];
  },
};

/** A proxy with one port, for `Cluster.startBalancer`. */
export interface PlainProxy {
  readonly program: InstalledProgram;
  /** Like `ReverseProxy.configure`. Each of `members` is a host:port. */
  configure(directory: string, port: number, members: readonly string[]): string[];
}

/** It has nothing but its defaults, for keys over plain HTTP. */
export const PLAIN_NGINX: PlainProxy = {
  program: NGINX.program,
  configure: (directory, port, [member]) =>
    nginxArguments(directory, `server { listen 127.0.0.1:${port}; location / { proxy_pass http://${member}; } }`),
};

/** The first block of this language in a page of the manual, with the host:port of three members for db1, db2 and db3. */
export function recipeOf(page: string, language: string, members: readonly string[]): string {
  const [block] = blocksOf(readFileSync(join(PROJECT_DIRECTORY, "docs", page), "utf8"), language);
  return block.replace(/db(\d):2379/g, (_, number) => members[number - 1]);
}

/** It passes TLS through, and its checks trust the file ca.crt of its working directory. */
export const MANUAL_HAPROXY: PlainProxy = {
  program: HAPROXY.program,
  configure(directory, port, members) {
    const section = recipeOf("protocols.md", "haproxy", members).replace("bind :2379", `bind 127.0.0.1:${port}`)
      .replace("keelson-ca.crt", "ca.crt");
    return ["-db", "-f", written(directory, "haproxy.cfg", `global\n  maxconn 400\n${section}\n`)];
  },
};

/** The timeouts are those of Debian's haproxy.cfg. */
export function plainHaproxy(mode: "http" | "tcp"): PlainProxy {
  return {
    program: HAPROXY.program,
    configure(directory, port, members) {
      const text = `global\n  maxconn 400
listen clients\n  mode ${mode}\n  timeout connect 5s\n  timeout client 50s\n  timeout server 50s\n  bind 127.0.0.1:${port}
${members.map((member, i) => `  server member${i} ${member}\n`).join("")}`;
      return ["-db", "-f", written(directory, "haproxy.cfg", text)];
    },
  };
}
