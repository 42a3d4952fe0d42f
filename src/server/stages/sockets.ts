/** The sockets on a stage's thread. It runs their handshakes, and then passes their bytes to and from the core thread. */

import type { ByteStream, ChainRequest, StreamSecurity, TlsServer, TlsSettings } from "../../io/net.ts";
import { type Bell, SharedStream, sharedStreamEnds, splice } from "../../io/stages/mod.ts";
import { adoptConnection, systemNetwork } from "../../io/system/mod.ts";
import { receivedError, type SentError, sentError } from "./errors.ts";
import type { AcceptOrder, DialOrder, SocketOrder, SocketReport } from "./messages.ts";

export class Sockets {
  readonly #bell: Bell;
  readonly #report: (report: SocketReport) => void;
  readonly #sockets = new Map<number, StagedSocket>();

  constructor(bell: Bell, report: (report: SocketReport) => void) {
    this.#bell = bell;
    this.#report = report;
  }

  obey(order: SocketOrder): void {
    const { id } = order;
    // The connection may have closed while the order was on its way.
    if (order.kind === "verdict") return this.#sockets.get(id)?.onVerdict(order.refusal);
    if (order.kind === "close") return this.#sockets.get(id)?.close();
    const socket = new StagedSocket(order, this.#bell, (report) => {
      if (!this.#sockets.has(id)) return;
      if (report.kind === "closed") this.#sockets.delete(id);
      this.#report(report);
    });
    this.#sockets.set(id, socket);
    if (order.kind === "dial") socket.dial(order);
    else socket.accept(order);
  }
}

class StagedSocket {
  readonly #id: number;
  readonly #bell: Bell;
  readonly #settings: TlsSettings;
  readonly #report: (report: SocketReport) => void;
  /** The chain of the handshake that has just finished. `#admit` follows the verifier at once, and takes it along. */
  #chain: ChainRequest | undefined = undefined;
  #verdict: PromiseWithResolvers<void> | undefined = undefined;
  #shared: SharedStream | undefined = undefined;

  constructor(order: DialOrder | AcceptOrder, bell: Bell, report: (report: SocketReport) => void) {
    const { hasVerifier, ...settings } = order.settings;
    this.#id = order.id;
    this.#bell = bell;
    this.#settings = { ...settings, verify: hasVerifier ? (chain) => void (this.#chain = chain) : undefined };
    this.#report = report;
  }

  dial({ to, timeoutMs, tls }: DialOrder): void {
    systemNetwork.connect(to, timeoutMs, { ...tls, settings: () => this.#settings, admit: this.#admit })
      .then(this.#open, this.#onClosed);
  }

  accept({ connection, tls }: AcceptOrder): void {
    const server: TlsServer = {
      ...tls,
      allowsCleartext: false,
      settings: () => this.#settings,
      admit: this.#admit,
      refused: (_address, serverName, reason) =>
        this.#report({ kind: "refused", id: this.#id, serverName, reason: sentError(reason) }),
    };
    // An open stream reports its own close, with the reason.
    const onStreamClosed = (): void => this.#shared === undefined ? this.#onClosed(undefined) : undefined;
    adoptConnection(connection, { onStream: this.#open, onStreamClosed }, server);
  }

  onVerdict(refusal: SentError | undefined): void {
    if (refusal === undefined) this.#verdict!.resolve();
    else this.#verdict!.reject(receivedError(refusal));
  }

  /** Closes the connection, whose end on the core thread has been destroyed. */
  close(): void {
    this.#shared!.onOtherClosed(undefined);
  }

  readonly #admit = (security: StreamSecurity): Promise<void> => {
    this.#verdict = Promise.withResolvers();
    this.#report({ kind: "handshake", id: this.#id, security, chain: this.#chain });
    return this.#verdict.promise;
  };

  readonly #open = (socket: ByteStream): void => {
    const { remoteAddress } = socket;
    const [own, end] = sharedStreamEnds();
    this.#shared = new SharedStream({ end: own, bell: this.#bell, remoteAddress, onDestroyed() {} });
    socket.shortenKeepAlive?.();
    this.#report({ kind: "opened", id: this.#id, remoteAddress, end });
    splice(socket, this.#shared, this.#onClosed);
  };

  readonly #onClosed = (error: Error | undefined): void =>
    this.#report({ kind: "closed", id: this.#id, error: error && sentError(error) });
}
