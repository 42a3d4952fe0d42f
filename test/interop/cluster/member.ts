/** One member's place in a cluster: its name, ports and directory. The program behind it can change between launches. */
import { execute, type Execution } from "../../processes/execute.ts";
import { MemberProcess } from "../../processes/member.ts";
import type { End } from "../../processes/process.ts";
import { etcdCommand } from "../process.ts";
import { programPath } from "../tools.ts";
import { RELEASE } from "./releases.ts";

/** Which program a member is: etcd 3.7.5, the newest etcd 3.6, the last release, or the server under test. */
export type Kind = "etcd" | "etcd-3.6" | "last-release" | "subject";

/**
 * How a member finds its peers: by `--initial-cluster`, by `--cluster-peers`, or by flags of the test, such as `--join`.
 * A self-managed member gets no URLs, because it derives them from its address.
 */
export type Bootstrap = "static" | "self-managed" | "by flags";

type Scheme = "http" | "https";

const STOP_TIMEOUT_MS = 20_000;
const READY_TIMEOUT_MS = 90_000;
const PAGE_TIMEOUT_MS = 2000;

/** The settings that may differ between the members of a cluster. */
export interface MemberPlan {
  /** Default: the server under test. */
  readonly kind?: Kind;
  /** It runs instead of the program of that kind. */
  readonly command?: readonly string[];
  /** It runs before the member's command, in the same process. */
  readonly wrapper?: readonly string[];
  /** Default: one that no other member of its host has. */
  readonly name?: string;
  /** Default: one in the host's directory. */
  readonly dataDirectory?: string;
  /** The flags of each of its launches. They override the flags of the cluster. */
  readonly flags?: readonly string[];
  /** The host:port for clients, and for peers. Default: a new loopback port. */
  readonly endpoint?: string;
  readonly peerAddress?: string;
  /** Where it listens for peers, if a proxy is at `peerAddress`. */
  readonly listenPeerAddress?: string;
  /** It serves these too, but does not advertise them. */
  readonly moreClientUrls?: readonly string[];
  /** The longest time from a launch until it is ready, and from SIGTERM until it has exited. */
  readonly readyTimeoutMs?: number;
  readonly stopTimeoutMs?: number;
}

/** A plan, as its cluster has completed it. */
interface Place extends MemberPlan {
  readonly name: string;
  readonly dataDirectory: string;
  readonly logPath: string;
  readonly endpoint: string;
  readonly peerAddress: string;
  /** A second client port, with TLS. Peers then use TLS too. */
  readonly secureEndpoint: string | undefined;
  /** The ports for HTTP, in cleartext and with TLS, if the two client ports serve only gRPC. */
  readonly httpEndpoints: readonly [cleartext: string, secure: string] | undefined;
  /** Peers reach it by a Unix socket in this directory, where its process then runs. */
  readonly socketDirectory: string | undefined;
  /** The command of the server under test. */
  readonly subject: readonly string[];
  readonly bootstrap: Bootstrap;
  readonly scheme: Scheme;
  clusterFlags(): string[];
}

/** A change of `kind`, `bootstrap` or `schemes` takes effect at the next launch. */
export class Member extends MemberProcess {
  kind: Kind;
  bootstrap: Bootstrap;
  /** It serves all of these on each of its two ports, and advertises the first to its peers. */
  schemes: readonly Scheme[];
  readonly #place: Place;

  constructor(place: Place) {
    const port = Number(place.endpoint.split(":").at(-1));
    super({ readyTimeoutMs: READY_TIMEOUT_MS, ...place, command: place.subject, port });
    this.kind = place.kind ?? "subject";
    this.bootstrap = place.bootstrap;
    this.schemes = [place.scheme];
    this.#place = place;
  }

  override get endpoint(): string {
    return this.#place.endpoint;
  }

  /** The URL for HTTP requests. */
  override get url(): string {
    return `${this.schemes[0]}://${this.#place.httpEndpoints?.[0] ?? this.endpoint}`;
  }

  /** The second client port, which has TLS. Without one, this is `endpoint`. */
  get secureEndpoint(): string {
    return this.#place.secureEndpoint ?? this.endpoint;
  }

  get secureUrl(): string {
    return `https://${this.secureEndpoint}`;
  }

  /** The port for HTTP with TLS. Unless HTTP has ports of its own, this is `secureEndpoint`. */
  get secureHttpEndpoint(): string {
    return this.#place.httpEndpoints?.[1] ?? this.secureEndpoint;
  }

  get peerAddress(): string {
    return this.#place.peerAddress;
  }

  override get peerUrl(): string {
    return this.#peerUrls(this.peerAddress)[0];
  }

  override toString(): string {
    return `${this.name} (${this.kind}, ${this.secureEndpoint})`;
  }

  override spawn(...flags: string[]): void {
    const { wrapper = [], command = this.#program(), flags: own = [], clusterFlags, socketDirectory } = this.#place;
    this.launch([
      ...[...wrapper, ...command, "--name", this.name, "--data-dir", this.dataDirectory],
      ...this.bootstrap === "self-managed" ? [] : this.#urlFlags(),
      ...[...clusterFlags(), ...own, ...flags],
    ], { directory: socketDirectory });
  }

  /** A member with TLS on its only client port is ready when its log says so, because a read would need credentials. */
  override ready(): Promise<void> {
    if (!this.schemes.includes("https")) return super.ready();
    return this.logs("now serving peer/client/metrics", { timeoutMs: READY_TIMEOUT_MS });
  }

  /** Throws if it ignores SIGTERM. */
  override async stop(signal: NodeJS.Signals = "SIGTERM"): Promise<End> {
    if (!this.isRunning) return await this.end;
    const { stopTimeoutMs = STOP_TIMEOUT_MS } = this.#place;
    const end = await super.stop(signal, stopTimeoutMs);
    if (signal === "SIGTERM" && end.signal === "SIGKILL") {
      throw new Error(`${this} has not exited within ${stopTimeoutMs / 1000} s of SIGTERM`);
    }
    return end;
  }

  etcdctl(...words: string[]): Promise<Execution> {
    return execute(programPath("etcdctl"), ["--endpoints", this.endpoint, ...words]);
  }

  /** The body of a GET request. It is empty if the member does not respond soon. */
  page(path: string): Promise<string> {
    return fetch(this.url + path, { signal: AbortSignal.timeout(PAGE_TIMEOUT_MS) })
      .then((response) => response.text(), () => "");
  }

  #program(): readonly string[] {
    if (this.kind === "subject") return this.#place.subject;
    if (this.kind === "etcd") return [etcdCommand()];
    return [this.kind === "etcd-3.6" ? programPath(this.kind) : RELEASE.path];
  }

  #urlFlags(): string[] {
    const { secureEndpoint, httpEndpoints, moreClientUrls = [], listenPeerAddress = this.peerAddress } = this.#place;
    const urls = this.schemes.map((scheme) => `${scheme}://${this.endpoint}`);
    if (secureEndpoint !== undefined) urls.push(this.secureUrl);
    return [
      ...["--listen-client-urls", [...urls, ...moreClientUrls].join(), "--advertise-client-urls", urls.join()],
      ...httpEndpoints ? ["--listen-client-http-urls", `${this.url},https://${this.secureHttpEndpoint}`] : [],
      ...["--listen-peer-urls", this.#peerUrls(listenPeerAddress).join()],
      ...["--initial-advertise-peer-urls", this.peerUrl],
    ];
  }

  #peerUrls(address: string): string[] {
    // etcd accepts only this form. The part that looks like a host and a port is a file name in its working directory.
    if (this.#place.socketDirectory !== undefined) return [`unix://${this.name}:1`];
    const schemes = this.#place.secureEndpoint === undefined ? this.schemes : ["https"];
    return schemes.map((scheme) => `${scheme}://${address}`);
  }
}
