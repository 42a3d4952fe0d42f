/** Where the members of a cluster get their files and ports, and what ends them. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePorts } from "../../harness/free_ports.ts";
import type { PodContext } from "../../robustness/pods/pod_network.ts";
import type { Context, Running } from "../context.ts";

/** Each member takes two or three ports. */
const PORT_COUNT = 48;

/** The context of an interop or robustness case is a host. */
export interface Host extends Pick<Context, "directory" | "takePort" | "adopt"> {
  /** The command under test, as a line or as its words, and the first port. */
  readonly settings: { readonly subject: string | readonly string[]; readonly port: number };
}

/** What pods and disks need. Their cleanups run when the host ends its servers, the last one first. */
export function podContextOf(host: Host): PodContext {
  const cleanups: (() => void | Promise<void>)[] = [];
  host.adopt({
    async stop() {
      for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
    },
    logTail: () => "",
  });
  return { directory: host.directory, id: host.takePort(), onEnd: (cleanup) => void cleanups.push(cleanup) };
}

/** The host of a test that has no such context. */
export class TemporaryHost implements Host {
  readonly directory: string;
  readonly settings: { readonly subject: readonly string[]; readonly port: number };
  readonly #ports: number[];
  readonly #running: Running[] = [];

  static async create(subject: readonly string[]): Promise<TemporaryHost> {
    return new TemporaryHost(mkdtempSync(join(tmpdir(), "keelson-cluster-")), subject, await freePorts(PORT_COUNT));
  }

  /** Creates a host for a caller that owns an existing directory, and the ports from `firstPort` on. */
  static at(directory: string, subject: readonly string[], firstPort: number): TemporaryHost {
    return new TemporaryHost(directory, subject, Array.from({ length: PORT_COUNT }, (_, i) => firstPort + i));
  }

  private constructor(directory: string, subject: readonly string[], ports: number[]) {
    this.directory = directory;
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
