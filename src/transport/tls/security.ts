import { attempt } from "../../base/errors/attempt.ts";
import { reading as naming } from "../../base/errors/reading.ts";
import { assert } from "../../base/assert.ts";
import { type Condition, condition } from "../../base/conditions/condition.ts";
import { timeText } from "../../base/text/time_text.ts";
import { NO_REVOCATIONS, type Revocations } from "../../base/tls/revocations.ts";
import type { Logger } from "../../io/log.ts";
import {
  type ChainRequest,
  type ClientHello,
  hostOfPeer,
  type StreamSecurity,
  type TlsClient,
  type TlsError,
  type TlsServer,
  type TlsSettings,
  type TlsVersion,
} from "../../io/net.ts";
import { refusalText } from "../../io/net_error_text.ts";
import { checkAddress, checkChain, checkRevocations, quoted } from "./certificate_policy.ts";
import {
  type Certificate,
  type CertificateSummary,
  readCertificate,
  summarizeCertificate,
  type UserField,
} from "./certificate.ts";
import { CertifiedStreams, type Trust } from "./certified_streams.ts";
import { ClientCertificates } from "./client_certificates.ts";
import { type ClientFiles, clientFilesOf } from "./client_files.ts";
import { caFingerprintOf } from "./derived_ca.ts";
import { bundleExpiry, type Expiry, pairExpiry } from "./expiry.ts";
import { hostMismatch } from "./host_names.ts";
import {
  type CaBundle,
  certificatesIn,
  type KeyPair,
  requirePair,
  warningOfBroken,
  watchCaBundle,
  watchKeyPair,
} from "./pem_files.ts";
import { LENIENT, STRICT } from "./pem_reading.ts";
import { getsPublicCertificate, publicNameConditions } from "./public_certificate.ts";
import { readRevocationList } from "./revocation_list.ts";
import { SecretCredentials, type SecretIdentity } from "./secret_credentials.ts";
import { systemCas } from "./system_cas.ts";
import { TrustAnchors } from "./verification.ts";
import { brokenFileConditions, type FileContents, WatchedFiles } from "../../io/watched/mod.ts";

const FILE_ROLES = ["server", "client", "caBundle", "revoked"] as const;
type FileRole = typeof FILE_ROLES[number];

/** The contents of the TLS files that one thread uses, for another thread with the same options. */
export type TlsContents = Partial<Record<FileRole, FileContents | undefined>>;

/** An empty path means that the file is not configured. */
export interface SecurityOptions {
  /**
   * The cluster secret, from which this side's certificate is derived. The derived CAs are trusted in addition to
   * `caFile`. With a secret, peers must present a certificate, and clients may. `certificateFile` is then served only
   * to the clients that `getsPublicCertificate` selects. This option requires `Security.open` instead of the
   * constructor.
   */
  readonly secret?: SecretIdentity | undefined;
  /** With a secret, only these DNS names get `certificateFile`. If empty or undefined, all names that it covers do. */
  readonly publicNames?: readonly string[];
  /** This side's server certificate. It is also its client certificate, unless `clientCertificateFile` is set. */
  readonly certificateFile: string;
  readonly keyFile: string;
  readonly clientCertificateFile: string;
  readonly clientKeyFile: string;
  /**
   * The CA bundle that verifies the other side's certificate. Setting it also requires a certificate from every client.
   * Default: the system's CAs.
   */
  readonly caFile: string;
  /** Whether the files are read as leniently as etcdctl reads them. Default: false. */
  readonly isLenient?: boolean;
  readonly requiresCertificate: boolean;
  readonly revocationFile: string;
  /** The field by which the cluster's revocation of a user finds its certificates. Default: "cn". */
  readonly userField?: UserField;
  /** The other side's certificate must have one of these common names or host names. At most one list may be set. */
  readonly commonNames: readonly string[];
  readonly hostNames: readonly string[];
  /** A client's certificate must be for the address that it calls from. */
  readonly checksAddresses: boolean;
  /**
   * This member generated its own certificate. No CA can verify those of other members either, so they are not
   * verified.
   */
  readonly isSelfSigned: boolean;
  readonly versionMin: TlsVersion;
  readonly versionMax: TlsVersion;
  /** An OpenSSL cipher list, or undefined for the runtime's default. */
  readonly ciphers: string | undefined;
  /** What to begin with instead of reading the files. */
  readonly contents?: TlsContents;
}

/** A handshake that failed because of the other side's certificate or TLS parameters. */
export interface RefusedHandshake {
  readonly endpoint: "client" | "peer";
  readonly remoteAddress: string;
  /** The common name of the other side's certificate, or empty if it presented none. */
  readonly commonName: string;
  readonly certificate?: CertificateSummary;
  /** Whether the other side has refused this side's certificate. */
  readonly isDistrusted?: boolean;
  readonly error: string;
}

interface MadeSettings {
  readonly bundle: string | undefined;
  readonly settings: TlsSettings;
}

/** The TLS configuration of the client port or the peer port, and of outgoing connections to such ports. */
export class Security {
  readonly options: SecurityOptions;
  /** The certificates that clients of the client port have presented. */
  readonly clientCertificates: ClientCertificates = new ClientCertificates();
  /** Returns the client certificates that the cluster has revoked, as the same object until they change. */
  revocations: () => Revocations = () => NO_REVOCATIONS;
  readonly #log: Logger;
  readonly #endpoint: "client" | "peer";
  readonly #onRefused: (refused: RefusedHandshake) => void;
  /** The certificates that this side presents as a server and as a client, if any. */
  readonly #server: WatchedFiles<KeyPair> | undefined;
  readonly #client: WatchedFiles<KeyPair> | undefined;
  readonly #caBundle: WatchedFiles<CaBundle> | undefined;
  readonly #revoked: WatchedFiles<ReadonlySet<string>> | undefined;
  readonly #derived: SecretCredentials | undefined;
  readonly #streams: CertifiedStreams;
  #systemCas: string | undefined;
  /** The parsed form of the CA bundle that was used last. */
  #trust: { readonly bundle: string; readonly anchors: TrustAnchors } | undefined;
  /** The name that servers' certificates must hold on outgoing connections. If undefined, it is the dialed host. */
  #serverName: string | undefined;
  /** Cached server settings by certificate. The network layer detects changes by comparing object identity. */
  readonly #made = new WeakMap<KeyPair, MadeSettings>();

  /** Throws if the options contradict each other. It opens no file. */
  static checkOptions(options: SecurityOptions): void {
    const { certificateFile, keyFile, clientCertificateFile, clientKeyFile, commonNames, hostNames } = options;
    requirePair(certificateFile, keyFile);
    if ((clientCertificateFile === "") !== (clientKeyFile === "")) {
      throw new Error(
        "ClientKeyFile and ClientCertFile must both be present or both absent: " +
          `key: ${clientKeyFile}, cert: ${clientCertificateFile}]`,
      );
    }
    if (commonNames.length > 0 && hostNames.length > 0) {
      throw new Error(
        `AllowedCNs and AllowedHostnames are mutually exclusive (cns=${quoted(commonNames)}, hostnames=${
          quoted(hostNames)
        })`,
      );
    }
  }

  /** Like the constructor, but it also supports options with a secret. */
  static async open(
    options: SecurityOptions,
    log: Logger,
    endpoint: "client" | "peer",
    onRefused?: (refused: RefusedHandshake) => void,
  ): Promise<Security> {
    const derived = options.secret && await SecretCredentials.open(options.secret, endpoint, log);
    return new Security(options, log, endpoint, onRefused, derived);
  }

  /**
   * Reads every file whose contents the options lack, and throws if one is unusable. The message has Go's wording if Go
   * has the same error.
   */
  constructor(
    options: SecurityOptions,
    log: Logger,
    endpoint: "client" | "peer",
    onRefused: (refused: RefusedHandshake) => void = () => {},
    derived?: SecretCredentials,
  ) {
    assert((options.secret === undefined) === (derived === undefined), "a secret is opened by Security.open");
    this.#derived = derived;
    const { certificateFile, keyFile, clientCertificateFile, clientKeyFile, caFile, revocationFile } = options;
    const { contents = {} } = options;
    Security.checkOptions(options);
    this.options = options;
    this.#log = log;
    this.#endpoint = endpoint;
    this.#onRefused = onRefused;
    this.#streams = new CertifiedStreams({
      log,
      endpoint,
      currentTrust: () => this.#lookAtFiles(),
      check: (certificates, usage, trust, earlier) => this.#checkAgain(certificates, usage, trust, earlier),
    });
    const onBroken = warningOfBroken(log);
    const reading = options.isLenient ? LENIENT : STRICT;
    const check = ({ dnsNames }: Certificate): void => {
      if (derived === undefined || dnsNames.length > 0) return;
      throw new Error(
        `--cert-file ${certificateFile} has no DNS name among its SANs: ` +
          "beside --secret-file, a client gets it only by calling such a name",
      );
    };
    this.#server = watchKeyPair(certificateFile, keyFile, onBroken, { reading, contents: contents.server, check });
    this.#client =
      watchKeyPair(clientCertificateFile, clientKeyFile, onBroken, { reading, contents: contents.client }) ??
        this.#server;
    this.#caBundle = watchCaBundle(caFile, onBroken, { reading, contents: contents.caBundle });
    if (revocationFile !== "") {
      const earlier = { contents: contents.revoked };
      const read = ([file]: readonly Uint8Array[]) => naming(revocationFile, () => readRevocationList(file));
      this.#revoked = new WatchedFiles([revocationFile], read, onBroken, earlier);
    }
    // Build the settings here, so that a missing CA fails at startup and not at the first handshake.
    const pair = this.#serverPair;
    if (pair !== undefined) this.#serverSettings(pair);
  }

  /** Returns the TLS configuration for a listening socket. A certificate must be configured. */
  server({ protocols, allowsCleartext }: Pick<TlsServer, "protocols" | "allowsCleartext">): TlsServer {
    assert(this.#serverPair !== undefined, "a server shows a certificate");
    const { checksAddresses, publicNames = [] } = this.options;
    const derived = this.#derived;
    const files = this.#server;
    return {
      protocols,
      allowsCleartext,
      requiresCertificate: this.#requiresCertificate,
      acceptsCertificate: derived !== undefined,
      settings: () => this.#serverSettings(this.#serverPair),
      publicSettings: derived && files && ((hello: ClientHello) => {
        const pair = files.current;
        return getsPublicCertificate(hello, pair.own, derived.current.pair.own, publicNames)
          ? this.#serverSettings(pair)
          : undefined;
      }),
      admit: (security, remoteAddress) => {
        const own = this.#check(security);
        if (own) checkRevocations(security.certificates[0], own, this.revocations(), this.#userField);
        if (own && this.#endpoint === "client") this.clientCertificates.onOpened(remoteAddress, own);
        // Skip the address check for a Unix socket: it has no address, and no other machine can reach it.
        const host = hostOfPeer(remoteAddress);
        if (own === undefined || !checksAddresses || host === undefined) return;
        return checkAddress(own, host);
      },
      opened: (stream) => this.#streams.add(stream, "client"),
      closed: (remoteAddress) => {
        // The condition ends an hour after a job's connection, so only the server log keeps the name.
        const use = this.clientCertificates.onClosed(remoteAddress, Date.now());
        if (use) {
          this.#log.warn("a client's certificate expires soon", { name: use.name, expiry: timeText(use.notAfterMs) });
        }
      },
      refused: (remoteAddress, serverName, reason) => this.#tellRefusal(remoteAddress, serverName, reason),
    };
  }

  /**
   * Closes the connections of revoked certificates at once, instead of within a second. Call it before serving the
   * connections that have waited, since they were admitted before the revocations were known.
   */
  closeRevoked(): void {
    if (this.revocations() !== NO_REVOCATIONS) this.#streams.reviewNow();
  }

  /** Returns whether the cluster or the CRL has revoked a client's certificate, which was admitted earlier. */
  isRevoked(der: Uint8Array): boolean {
    const revocations = this.revocations();
    const revoked = this.#revoked?.current ?? NOTHING_REVOKED;
    try {
      if (revocations !== NO_REVOCATIONS) checkRevocations(der, readCertificate(der), revocations, this.#userField);
      if (revoked.size > 0) checkChain([der], { commonNames: [], hostNames: [], revoked });
      return false;
    } catch {
      return true;
    }
  }

  /** Returns whether the CRL file lists a serial number. */
  listsInCrl(serial: string): boolean {
    return this.#revoked?.current.has(serial) ?? false;
  }

  /** Returns the CAs, in DER, whose certificates a listening socket accepts, apart from those of a secret. */
  givenCas(): Uint8Array[] {
    const usesSystem = this.#bundle === undefined && this.#requiresCertificate;
    return certificatesIn(usesSystem ? this.#ofSystem() : this.#caBundle?.current.bundle ?? "");
  }

  /** From now on the certificates of other servers must be for `name`, whichever host is called. */
  expectServerName(name: string): void {
    this.#serverName = name;
  }

  /** Returns the TLS configuration for outgoing connections to the same kind of port on other servers. */
  client(protocols?: readonly string[]): TlsClient {
    const serverName = () => this.#serverName;
    return {
      get serverName() {
        return serverName();
      },
      protocols,
      skipsVerification: this.options.isSelfSigned,
      settings: () =>
        this.#settingsOf(this.#derived?.current.pair ?? this.#client?.current, !this.options.isSelfSigned),
      admit: (security) => void this.#check(security),
      opened: (stream) => this.#streams.add(stream, "server"),
    };
  }

  /** Like `client`, but for the gRPC client, and without what is derived from a secret. */
  clientFiles(): ClientFiles {
    return clientFilesOf(this.#client, this.#caBundle, () => this.options.isSelfSigned ? undefined : this.#ofSystem());
  }

  /** The common name of this side's client certificate. It is empty if there is no name or no certificate. */
  get commonName(): string {
    return this.#client?.current.own.commonName ?? "";
  }

  /** The CAs that are derived from the secrets, the signing one first; empty without a secret. */
  get derivedCaNames(): readonly string[] {
    return this.#derived?.current.caNames ?? [];
  }

  /** Whether the secret file is invalid, or has none of the secrets in use. */
  get ignoresSecretFile(): boolean {
    return this.#derived?.condition !== undefined;
  }

  /** Names the CAs while there are several, so that `status` can compare those of the members. */
  get rotationConditions(): Condition[] {
    const cas = this.derivedCaNames.map(caFingerprintOf);
    return cas.length > 1 ? [condition("SECRET_ROTATING", { cas })] : [];
  }

  /** Loads a changed secret file now, instead of at the next periodic check. */
  async reloadSecret(): Promise<void> {
    await this.#derived?.reload();
  }

  /** The reasons why the contents of the secret file or of the TLS files are not in use. */
  get fileConditions(): Condition[] {
    const secret = this.#derived?.condition;
    return [
      ...secret ? [secret] : [],
      ...brokenFileConditions(Object.values(this.#files)),
    ];
  }

  /** The options with which another thread opens an equal configuration, with the secrets and files now in use. */
  get currentOptions(): SecurityOptions {
    const secret = this.#derived && { ...this.options.secret!, inUse: this.#derived.current.secrets };
    return { ...this.options, secret, contents: this.contents };
  }

  /**
   * Reads changed files even while there are no connections, until `close`. A CRL's revocations would otherwise be lost
   * if the file broke before the next handshake. One thread suffices, since the others `adopt` its contents.
   */
  watchFiles(): void {
    this.#streams.looksWhileIdle = Object.values(this.#files).some((files) => files !== undefined);
  }

  /** Ends `watchFiles`, and stops renewing the certificate from a secret. */
  close(): void {
    this.#streams.looksWhileIdle = false;
    this.#derived?.close();
  }

  get contents(): TlsContents {
    return Object.fromEntries(FILE_ROLES.map((role) => [role, this.#files[role]?.contents]));
  }

  /** Uses those of another thread's contents that are newer. */
  adopt(contents: TlsContents): void {
    for (const role of FILE_ROLES) if (contents[role] !== undefined) this.#files[role]?.adopt(contents[role]);
  }

  /**
   * Calls `listener` whenever this thread has read a changed file, so that other threads can `adopt` it. If the file
   * breaks later, a thread that had not read it would accept a certificate that this one knows to be revoked. The
   * first call is immediate, because the constructor may already have read a change.
   */
  onFilesReloaded(listener: (contents: TlsContents) => void): void {
    for (const files of Object.values(this.#files)) {
      if (files !== undefined) files.onReloaded = () => listener(this.contents);
    }
    listener(this.contents);
  }

  /** Returns the expiry of each certificate file. */
  expiries(): Expiry[] {
    return [...[...new Set([this.#server, this.#client])].flatMap(pairExpiry), ...bundleExpiry(this.#caBundle)];
  }

  /** Returns warnings about the names of the current public certificate, if there is one. */
  publicNameConditions(): Condition[] {
    if (this.#derived === undefined || this.#server === undefined) return [];
    return publicNameConditions(
      this.#server.current.own,
      this.options.publicNames ?? [],
      this.#derived.current.pair.own.dnsNames,
    );
  }

  /**
   * Warns of what will make others refuse this member's certificates, assuming that they trust the CAs that it trusts.
   * `hosts` are those of its advertised TLS URLs. Nothing here stops the start: the others may trust different CAs.
   */
  checkOwnCertificates(hosts: readonly string[]): void {
    // A certificate derived from a secret always covers these hosts, and a public certificate beside it need not.
    if (this.#server === undefined || this.options.isSelfSigned || this.#derived !== undefined) return;
    const warn = ({ paths }: WatchedFiles<KeyPair>, error: string): void =>
      this.#log.warn(`${this.#endpoint}s may refuse this member's certificate`, {
        "cert-file": paths[0],
        "trusted-ca-file": this.options.caFile,
        error,
      });
    for (const host of new Set(hosts)) {
      const mismatch = hostMismatch(this.#server.current.own, host);
      if (mismatch !== undefined) warn(this.#server, mismatch);
    }
    if (this.#caBundle === undefined) return;
    const anchors = this.#anchorsOf(this.#caBundle.current.bundle);
    const problemOf = (pair: WatchedFiles<KeyPair>, usage: ChainRequest["usage"]): string | undefined => {
      try {
        const certificates = certificatesIn(pair.current.certificate);
        anchors.verify({ certificates, usage, isTrustedByRuntime: true }, Date.now());
        return undefined;
      } catch (error) {
        return (error as Error).message;
      }
    };
    const asServer = problemOf(this.#server, "server");
    if (asServer !== undefined) warn(this.#server, asServer);
    // Only the peer certificate is also used as a client certificate, since a member never dials its clients.
    const asClient = this.#endpoint === "peer" ? problemOf(this.#client!, "client") : undefined;
    if (asClient !== undefined && (asClient !== asServer || this.#client !== this.#server)) {
      warn(this.#client!, asClient);
    }
  }

  /** Reads the files that have changed, and returns the trust that follows from them. */
  #lookAtFiles(): Trust {
    for (const pair of new Set([this.#server, this.#client])) void pair?.current;
    return {
      bundle: this.#bundle,
      revoked: this.#revoked?.current ?? NOTHING_REVOKED,
      revocations: this.revocations(),
    };
  }

  #check({ certificates }: StreamSecurity): Certificate | undefined {
    const { commonNames, hostNames } = this.options;
    return checkChain(certificates, { commonNames, hostNames, revoked: this.#revoked?.current ?? NOTHING_REVOKED });
  }

  /** Throws if the chain of an open connection has been revoked. The allowed names change only with a restart. */
  #checkAgain(certificates: readonly Uint8Array[], usage: ChainRequest["usage"], trust: Trust, earlier?: Trust): void {
    const { bundle, revoked, revocations } = trust;
    if (usage === "client" && revocations !== NO_REVOCATIONS) {
      checkRevocations(certificates[0], readCertificate(certificates[0]), revocations, this.#userField);
    }
    if (earlier !== undefined && earlier.bundle === bundle && earlier.revoked === revoked) return;
    if (revoked.size > 0) checkChain(certificates, { commonNames: [], hostNames: [], revoked });
    const isVerified = usage === "client" || !this.options.isSelfSigned;
    if (bundle !== undefined && isVerified) this.#anchorsOf(bundle).verifyAgain(certificates, usage);
  }

  get #userField(): UserField {
    return this.options.userField ?? "cn";
  }

  get #files(): Record<FileRole, WatchedFiles<unknown> | undefined> {
    return { server: this.#server, client: this.#client, caBundle: this.#caBundle, revoked: this.#revoked };
  }

  get #serverPair(): KeyPair | undefined {
    return this.#derived?.current.pair ?? this.#server?.current;
  }

  /** The trusted CAs in PEM; undefined: none are configured. */
  get #bundle(): string | undefined {
    const given = this.#caBundle?.current.bundle;
    return this.#derived === undefined ? given : this.#derived.current.bundle + (given ?? "");
  }

  get #requiresCertificate(): boolean {
    const { requiresCertificate, commonNames, hostNames } = this.options;
    if (requiresCertificate || this.#caBundle !== undefined) return true;
    // With a cluster secret, peers need a certificate. Clients need one if there is a list of allowed names, which they
    // could otherwise evade by presenting none.
    return this.#derived !== undefined && (this.#endpoint === "peer" || commonNames.length + hostNames.length > 0);
  }

  #serverSettings(pair: KeyPair | undefined): TlsSettings {
    assert(pair !== undefined, "a server shows a certificate");
    const bundle = this.#bundle;
    const made = this.#made.get(pair);
    if (made !== undefined && made.bundle === bundle) return made.settings;
    const settings = this.#settingsOf(pair, this.#requiresCertificate);
    this.#made.set(pair, { bundle, settings });
    return settings;
  }

  /** Throws if `verifies` is true and no CA is available. */
  #settingsOf(pair: KeyPair | undefined, verifies: boolean): TlsSettings {
    const { versionMin, versionMax, ciphers } = this.options;
    const caBundle = this.#bundle ?? (verifies ? this.#ofSystem() : undefined);
    // Checking the host would add nothing: only a holder of the secret has a peer certificate, and it could sign one
    // for any name. Skipping the check lets members change their addresses.
    const ignoresHost = this.#endpoint === "peer" && this.#derived !== undefined && this.#caBundle === undefined;
    const verify = caBundle === undefined
      ? undefined
      : (request: ChainRequest) =>
        this.#anchorsOf(caBundle).verify(ignoresHost ? { ...request, host: undefined } : request, Date.now());
    const issuer = pair === this.#derived?.current.pair ? this.derivedCaNames[0] : undefined;
    return {
      certificate: pair?.certificate,
      key: pair?.key,
      issuer,
      caBundle,
      versionMin,
      versionMax,
      ciphers,
      verify,
    };
  }

  #anchorsOf(bundle: string): TrustAnchors {
    if (this.#trust?.bundle !== bundle) this.#trust = { bundle, anchors: new TrustAnchors(bundle) };
    return this.#trust.anchors;
  }

  /** Returns the system's CAs. As in etcd, they are read only once. */
  #ofSystem(): string {
    this.#systemCas ??= systemCas().join("\n");
    if (this.#systemCas !== "") return this.#systemCas;
    const flag = this.#endpoint === "client" ? "--trusted-ca-file" : "--peer-trusted-ca-file";
    throw new Error(`this machine has no trusted CAs, so no certificate can be verified: set ${flag}`);
  }

  #tellRefusal(remoteAddress: string, serverName: string, reason: TlsError): void {
    // A reset is logged only at debug level, since port scanners and load balancers' health checks connect and send
    // nothing.
    const isSilent = reason.code === "ECONNRESET";
    const shown = attempt(() => reason.certificate && readCertificate(reason.certificate));
    const error = refusalText(reason);
    const isForeign = this.#derived !== undefined && /unknown authority|bad certificate/.test(error);
    this.#log[isSilent ? "debug" : "warn"](`rejected connection on ${this.#endpoint} endpoint`, {
      "remote-addr": remoteAddress,
      "server-name": serverName,
      ...shown && { "ip-addresses": shown.addresses, "dns-names": shown.dnsNames },
      error,
      ...isForeign && { hint: OTHER_SECRET, "trusted-cas": this.derivedCaNames },
    });
    if (isSilent) return;
    const certificate = attempt(() => reason.certificate && summarizeCertificate(reason.certificate));
    this.#onRefused({
      endpoint: this.#endpoint,
      remoteAddress,
      commonName: shown?.commonName ?? "",
      certificate,
      isDistrusted: DISTRUST_ALERTS.includes(reason.code),
      error,
    });
  }
}

/** The alerts with which TLS libraries refuse a certificate. */
const DISTRUST_ALERTS: readonly string[] = [
  "TLSV1_ALERT_UNKNOWN_CA",
  "SSLV3_ALERT_BAD_CERTIFICATE",
  "SSLV3_ALERT_CERTIFICATE_UNKNOWN",
];

const OTHER_SECRET = "the other side has a different secret, or a certificate that is not for this port";

const NOTHING_REVOKED: ReadonlySet<string> = new Set();
