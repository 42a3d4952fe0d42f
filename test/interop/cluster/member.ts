/** One member's place in a cluster: its name, ports and directory. The program behind it can change between launches. */
import { join } from "node:path";
import { MemberProcess } from "../../processes/member.ts";
import type { End } from "../../processes/process.ts";
import { etcdCommand } from "../process.ts";
import { programPath } from "../tools.ts";
import { RELEASE_0_6 } from "./releases.ts";

/** Which program a member is: etcd 3.7.5, the newest etcd 3.6, Keelson 0.6.0, or the server under test. */
export type Kind = "etcd" | "etcd-3.6" | "keelson-0.6" | "subject";

const STOP_TIMEOUT_MS = 20_000;
const READY_TIMEOUT_MS = 90_000;

/** What one member has that the others of its cluster need not have. */
export interface MemberPlan {
  /** Default: the server under test. */
  readonly kind?: Kind;
  /** Default: one that no other member of its host has. */
  readonly name?: string;
  /** For each of its launches. */
  readonly flags?: readonly string[];
  /** It serves these too, but does not advertise them. */
  readonly moreClientUrls?: readonly string[];
}

export interface Place extends Omit<MemberPlan, "kind"> {
  readonly name: string;
  readonly directory: string;
  readonly clientPort: number;
  readonly peerPort: number;
  /** Where clients are served over TLS; members then speak it with one another too. Default: cleartext only. */
  readonly securePort?: number;
  /** The command of the server under test. */
  readonly subject: readonly string[];
  /** Other members reach it by a socket in `directory`, where its process then runs. */
  readonly hasUnixSocket?: boolean;
}

export class Member extends MemberProcess {
  kind: Kind;
  readonly #place: Place;

  constructor(place: Place, kind: Kind) {
    const { name, directory, clientPort, peerPort, securePort, hasUnixSocket, moreClientUrls = [], flags = [] } = place;
    const urls = [`http://127.0.0.1:${clientPort}`];
    if (securePort !== undefined) urls.push(`https://127.0.0.1:${securePort}`);
    const peerScheme = securePort === undefined ? "http" : "https";
    super({
      command: place.subject,
      name,
      dataDirectory: join(directory, name),
      port: clientPort,
      // etcd takes no other form: what looks like host and port is the name of a file where it runs.
      peerUrl: hasUnixSocket ? `unix://${name}:1` : `${peerScheme}://127.0.0.1:${peerPort}`,
      directory: hasUnixSocket ? directory : undefined,
      readyTimeoutMs: READY_TIMEOUT_MS,
      flags: [
        ...["--logger", "zap"],
        ...["--listen-client-urls", [...urls, ...moreClientUrls].join(), "--advertise-client-urls", urls.join()],
        ...flags,
      ],
    });
    this.kind = kind;
    this.#place = place;
  }

  /** For the clients of a test: the port with TLS, if there is one. */
  override get endpoint(): string {
    return `127.0.0.1:${this.#place.securePort ?? this.port}`;
  }

  override toString(): string {
    return `${this.name} (${this.kind}, ${this.endpoint})`;
  }

  /** Throws if it ignores SIGTERM. */
  override async stop(signal: NodeJS.Signals): Promise<End> {
    if (!this.isRunning) return await this.end;
    const end = await super.stop(signal, STOP_TIMEOUT_MS);
    if (signal === "SIGTERM" && end.signal === "SIGKILL") {
      throw new Error(`${this} has not exited within ${STOP_TIMEOUT_MS / 1000} s of SIGTERM`);
    }
    return end;
  }

  protected override program(): readonly string[] {
    if (this.kind === "subject") return super.program();
    if (this.kind === "keelson-0.6") return [RELEASE_0_6.path];
    return [this.kind === "etcd" ? etcdCommand() : programPath(this.kind)];
  }
}
