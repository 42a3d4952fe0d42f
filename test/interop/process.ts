/** A single member, of etcd or of the server under test, for cases and benchmarks that compare the two. */
import { join } from "node:path";
import { MemberProcess } from "../processes/member.ts";
import type { End } from "../processes/process.ts";
import { programPath } from "./tools.ts";

const STOP_TIMEOUT_MS = 30_000;

export type ServerKind = "etcd" | "subject";

export interface ServerOptions {
  readonly kind: ServerKind;
  /** The command that starts it, to which etcd's flags are appended. */
  readonly command: string;
  readonly directory: string;
  readonly clientPort: number;
  readonly peerPort: number;
  readonly flags?: string[];
  /** Variables beside those of this process. */
  readonly environment?: Record<string, string>;
  /**
   * The port that both servers of a comparison advertise. Member and cluster IDs are hashes of it, so they are then
   * equal too. Default: the server's own port.
   */
  readonly advertisedPort?: number;
  /** A data directory that another server has used. Default: a new one below `directory`. */
  readonly dataDirectory?: string;
  /** Longest time from the start to the first linearizable read. */
  readonly readyTimeoutMs?: number;
}

export class Server extends MemberProcess {
  readonly kind: ServerKind;
  readonly command: string;

  constructor({ kind, command, directory, clientPort, peerPort, advertisedPort, flags = [], ...rest }: ServerOptions) {
    const path = join(directory, `${kind}-${clientPort}`);
    const peer = `http://127.0.0.1:${advertisedPort === undefined ? peerPort : advertisedPort + 1}`;
    super({
      ...rest,
      command: command.split(/\s+/),
      name: "interop",
      dataDirectory: rest.dataDirectory ?? `${path}.etcd`,
      logPath: `${path}.log`,
      port: clientPort,
      peerUrl: `http://127.0.0.1:${peerPort}`,
      flags: [
        ...["--log-level", "warn", "--advertise-client-urls", `http://127.0.0.1:${advertisedPort ?? clientPort}`],
        ...["--initial-advertise-peer-urls", peer, "--initial-cluster", `interop=${peer}`, ...flags],
      ],
    });
    this.kind = kind;
    this.command = command;
  }

  override stop(signal?: NodeJS.Signals): Promise<End> {
    return super.stop(signal, STOP_TIMEOUT_MS);
  }
}

/** The command of etcd itself. */
export function etcdCommand(): string {
  return programPath("server");
}
