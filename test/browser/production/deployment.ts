/** Three members and nginx, set up with the blocks of "Go to production" in docs/browsers.md. Only names, ports and paths differ. */

import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { blocksOf } from "../../docs/page.ts";
import { Authority } from "../../harness/certificates.ts";
import { NGINX, nginxArguments } from "../../interop/reverse_proxies.ts";
import { executeOrThrow } from "../../processes/execute.ts";
import { Process } from "../../processes/process.ts";
import { PROJECT_DIRECTORY } from "../../runner/cache.ts";
import { builtExecutable } from "../../runner/mod.ts";

/** Browsers resolve db.localhost to the first two, so it is a name with several members behind it. */
const CLIENT_HOSTS = ["127.0.0.1", "[::1]", "127.0.0.3"];
const STARTING = { timeoutMs: 60_000 };

export class Deployment {
  readonly directory = mkdtempSync(join(tmpdir(), "keelson-production-"));
  /** The CA that stands for a public one. */
  readonly caFile = join(this.directory, "public-ca.crt");
  readonly members = CLIENT_HOSTS.map((_, i) => new Process(join(this.directory, `db${i + 1}.log`)));
  readonly nginx = new Process(join(this.directory, "nginx.log"));
  readonly appUrl: string;
  readonly dbUrl: string;
  readonly #nginxPort: number;
  readonly #peers: readonly string[];
  readonly #endpoints: readonly string[];
  readonly #section: string;

  constructor([clientPort, peerPort, nginxPort]: readonly number[]) {
    this.appUrl = `https://app.localhost:${nginxPort}`;
    this.dbUrl = `https://db.localhost:${clientPort}`;
    this.#nginxPort = nginxPort;
    this.#peers = CLIENT_HOSTS.map((_, i) => `127.0.0.${i + 1}:${peerPort}`);
    this.#endpoints = CLIENT_HOSTS.map((host) => `${host}:${clientPort}`);
    this.#section = readFileSync(join(PROJECT_DIRECTORY, "docs/browsers.md"), "utf8").split("## Go to production")[1]
      // The direct page has an origin of its own, so that --cors cannot be what admits the page behind nginx.
      .replace("--cors https://app.example.com", `--cors ${this.otherAppUrl}`)
      .replaceAll("example.com", "localhost")
      .replace("db1,db2,db3", this.#peers.join())
      .replace(/db(\d):2379/g, (_, number) => this.#endpoints[number - 1])
      .replace("listen 443", `listen 127.0.0.1:${nginxPort}`)
      .replace("/var/www/app", join(this.directory, "www"));
  }

  get otherAppUrl(): string {
    return this.appUrl.replace("app.", "other.");
  }

  /** nginx serves `files`, by their names. */
  async start(files: Readonly<Record<string, string>>): Promise<void> {
    const write = (name: string, text: string) => writeFileSync(join(this.directory, name), text, { mode: 0o600 });
    const root = await Authority.create("public root"), issuer = await root.subordinate("public intermediate");
    writeFileSync(this.caFile, root.certificate);
    for (const [name, names] of Object.entries({ app: ["app.localhost", "other.localhost"], db: ["db.localhost"] })) {
      const { certificate, key } = await issuer.issue(name, { names, usages: ["server"] });
      write(`${name}.crt`, certificate);
      write(`${name}.key`, key);
    }
    mkdirSync(join(this.directory, "www"));
    for (const [name, text] of Object.entries(files)) write(`www/${name}`, text);
    write("secret", await this.keelson("secret", "new"));
    write("keelson-ca.crt", await this.keelson("cert", "ca", "--secret-file", "secret"));
    await Promise.all(this.members.map((_, i) => this.startMember(i)));
    for (const command of this.#lines.filter(([first]) => !first.startsWith("--"))) await this.keelson(...command);
    await NGINX.program.provide();
    const args = nginxArguments(
      this.directory,
      `types { text/html html; text/javascript js; }\n${blocksOf(this.#section, "nginx")[0]}`,
    );
    await this.nginx.launch([NGINX.program.path, ...args]).listensAt(this.#nginxPort);
  }

  async startMember(index: number): Promise<void> {
    const url = `https://${this.#endpoints[index]}`;
    await this.members[index].launch([
      builtExecutable(),
      ...this.#lines.filter(([first]) => first.startsWith("--")).flat(),
      ...["--name", `db${index + 1}`, "--cluster-address", this.#peers[index]],
      ...["--listen-client-urls", url, "--advertise-client-urls", url],
    ], { directory: this.directory }).logs("now serving peer/client/metrics", STARTING);
  }

  async keelson(...args: string[]): Promise<string> {
    const environment = {
      ETCDCTL_ENDPOINTS: this.#endpoints.map((endpoint) => `https://${endpoint}`).join(),
      ETCDCTL_DIAL_TIMEOUT: "30s",
      ETCDCTL_COMMAND_TIMEOUT: "30s",
    };
    return (await executeOrThrow(builtExecutable(), args, { directory: this.directory, environment })).stdout;
  }

  end(): void {
    for (const process of [...this.members, this.nginx]) process.signal("SIGKILL");
    rmSync(this.directory, { recursive: true, force: true, maxRetries: 10, retryDelay: 100 });
  }

  /** The arguments on each line of the manual: a member's flags, or a command. */
  get #lines(): string[][] {
    const lines = blocksOf(this.#section, "bash").join("").trim().split("\n");
    return lines.map((line) => line.replace(/^keelson /, "").split(" "));
  }
}
