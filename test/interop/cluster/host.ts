/** Where the members of a cluster get their files and ports, and what ends them. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePorts } from "../../harness/free_ports.ts";
import type { Context, Running } from "../context.ts";

/** Each member takes two or three. */
const PORT_COUNT = 48;

/** The context of an interop case is a host. */
export interface Host extends Pick<Context, "directory" | "takePort" | "adopt"> {
  /** The command under test, as a line or as its words, and the first port. */
  readonly settings: { readonly subject: string | readonly string[]; readonly port: number };
}

/** The host of a test that the runner does not start. */
export class TemporaryHost implements Host {
  readonly directory = mkdtempSync(join(tmpdir(), "keelson-cluster-"));
  readonly settings: Host["settings"];
  readonly #ports: number[];
  readonly #running: Running[] = [];

  static async create(subject: readonly string[]): Promise<TemporaryHost> {
    return new TemporaryHost(subject, await freePorts(PORT_COUNT));
  }

  private constructor(subject: readonly string[], ports: number[]) {
    this.settings = { subject, port: ports[0] };
    this.#ports = ports;
  }

  takePort(): number {
    if (this.#ports.length === 0) throw new Error(`a temporary host has only ${PORT_COUNT} ports`);
    return this.#ports.shift()!;
  }

  adopt<Started extends Running>(server: Started): Started {
    this.#running.push(server);
    return server;
  }

  async stopServers(): Promise<void> {
    await Promise.all(this.#running.splice(0).map((server) => server.stop("SIGKILL")));
  }

  /** Kills the servers, and removes the directory. */
  async close(): Promise<void> {
    await this.stopServers();
    rmSync(this.directory, { recursive: true, force: true, maxRetries: 10, retryDelay: 100 });
  }
}
