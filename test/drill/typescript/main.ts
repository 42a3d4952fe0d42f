/**
 * An application of the TypeScript client, over each transport. It runs in a pod, and fails over by itself. Its argument
 * is the settings as JSON, and it prints a `Report` on each line. After SIGTERM it ends once a round has succeeded and its
 * watch has caught up.
 */
import { readFileSync } from "node:fs";
import { connect as connectGrpc } from "../../../src/client/grpc/mod.ts";
import { type Client, connect, EtcdError } from "../../../src/client/mod.ts";
import { delay } from "../../harness/until.ts";
import type { Report, Settings, Transport } from "./application.ts";

const CALL_MS = 5000;
const PAUSE_MS = 400;
const POLL_MS = 20;

const settings = JSON.parse(process.argv[2]!) as Settings;
const stopped = Promise.withResolvers<void>();
let isStopping = false;

function report(line: Report): void {
  console.log(JSON.stringify(line));
}

function open(transport: Transport): Client {
  const { endpoints, caFile, hasUsers } = settings;
  const login = hasUsers ? { user: "root", password: "root" } : {};
  if (caFile === undefined) return (transport === "gRPC" ? connectGrpc : connect)(endpoints, login);
  const tls = { ca: readFileSync(caFile, "utf8") };
  if (transport === "gRPC") return connectGrpc(endpoints, { ...login, tls });
  return connect(endpoints, { ...login, fetch: (url, init) => fetch(url, { ...init, tls }) });
}

/** The only writer of two keys: it puts a new number into one, and increments the other. */
class Session {
  readonly #transport: Transport;
  readonly #etcd: Client;
  readonly #key: string;
  readonly #counterKey: string;
  #roundCount = 0;
  /** The last value of the counter that a response had. */
  #count = 0;
  #writtenRevision = 0;
  #watchedRevision = 0;

  constructor(transport: Transport) {
    this.#transport = transport;
    this.#etcd = open(transport);
    this.#key = `${settings.prefix}${transport}/number`;
    this.#counterKey = `${settings.prefix}${transport}/counter`;
  }

  /** Returns whether all its requests have succeeded. */
  async round(): Promise<boolean> {
    const etcd = this.#etcd;
    const number = ++this.#roundCount;
    const results = [
      await this.#attempt("a put", async (options) => {
        const revision = await etcd.put(this.#key, String(number), options);
        if (revision <= this.#writtenRevision) this.#violate("writes at an old revision", `${revision}`);
        if (this.#writtenRevision === 0) void this.#watch(revision);
        this.#writtenRevision = revision;
      }),
      await this.#attempt("an update", async (options) => {
        const entry = await etcd.update(this.#counterKey, (old) => String(Number(old?.text() ?? 0) + 1), options);
        this.#checkCount(Number(entry.text()), this.#count + 1);
      }),
      await this.#attempt("a get", async (options) => {
        this.#checkCount(Number((await etcd.get(this.#counterKey, options))?.text() ?? 0), this.#count);
      }),
    ];
    return !results.includes(false);
  }

  async run(): Promise<void> {
    do await Promise.race([delay(PAUSE_MS), stopped.promise.then(() => delay(POLL_MS))]); while (
      !await this.round() || !isStopping
    );
    while (this.#watchedRevision < this.#writtenRevision) await delay(POLL_MS);
  }

  /** An update that has failed may still take effect, but only once. */
  #checkCount(count: number, countMin: number): void {
    if (count < countMin || count > this.#roundCount) {
      this.#violate("miscounts its updates", `${count} is not between ${countMin} and ${this.#roundCount}`);
    }
    this.#count = count;
  }

  /** The client promises to resume it after every fault, so it must never end. */
  async #watch(fromRevision: number): Promise<void> {
    const numbers = new Set<string>();
    let version: number | undefined;
    try {
      for await (const event of this.#etcd.watch({ key: this.#key }, { fromRevision })) {
        const entry = event.type === "put" ? event.entry : event.type === "reset" ? event.entries[0] : undefined;
        if (entry === undefined) return this.#violate("loses its key", `at revision ${event.revision}`);
        if (event.type === "put" && entry.version !== (version ?? entry.version - 1) + 1) {
          this.#violate("skips or repeats an event", `version ${entry.version} follows ${version}`);
        } else if (event.type === "put" && numbers.has(entry.text())) {
          this.#violate("writes twice", `put ${entry.text()}, again at revision ${event.revision}`);
        }
        numbers.add(entry.text());
        version = entry.version;
        this.#watchedRevision = event.revision;
      }
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error;
      const text = `over ${this.#transport}: ${error.message}`;
      report({ violation: { invariant: 2, kind: "a watch of the TypeScript client ends", text } });
      this.#watchedRevision = Infinity;
    }
  }

  async #attempt(what: string, request: (options: { signal: AbortSignal }) => Promise<void>): Promise<boolean> {
    const beganMs = performance.now();
    try {
      await request({ signal: AbortSignal.timeout(CALL_MS) });
      return true;
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error;
      const text = `${what} over ${this.#transport}: ${error.message}`;
      report({ failure: { text, ageMs: performance.now() - beganMs } });
      return false;
    }
  }

  #violate(what: string, text: string): void {
    const kind = `the TypeScript client ${what}`;
    report({ violation: { invariant: 1, kind, text: `over ${this.#transport}: ${text}` } });
  }
}

process.on("SIGTERM", () => {
  isStopping = true;
  stopped.resolve();
});
const sessions = settings.transports.map((transport) => new Session(transport));
await Promise.all(sessions.map((session) => session.round()));
report({ hasStarted: true });
await Promise.all(sessions.map((session) => session.run()));
process.exit(0);
