/**
 * The socket to a server. On Bun, a connection without TLS can use `Bun.connect`, because loading node:net takes a
 * third of the time budget of `keelson get`. All other connections use node:net, which Node, Bun and Deno have.
 */

import type { Socket as NodeSocket } from "node:net";
import type { ConnectionOptions, TLSSocket } from "node:tls";
import { unreportedCertificates } from "../../base/tls/session.ts";
import type { Target } from "./target.ts";

export interface SocketListener {
  onOpen(): void;
  /** The bytes are valid only during the call. */
  onData(bytes: Uint8Array): void;
  /** Called once, even if the connection was never established. */
  onClose(error: Error | undefined): void;
}

export interface Socket {
  /** The socket takes ownership of the bytes, so the caller must not change them. */
  write(bytes: Uint8Array): void;
  /** `ref` makes the open socket keep the process alive, which is the default. `unref` undoes that. */
  ref(): void;
  unref(): void;
  /** Ends the connection; `onClose` may follow. */
  destroy(): void;
}

/**
 * Sockets that were destroyed while `Bun.connect` was pending. It cannot be canceled, so each keeps its descriptor
 * until the kernel gives up. Meanwhile connections use node:net, so that retries against a dead machine add no more of
 * them.
 */
const abandoned = new Set<BunSocket>();

export function openSocket(target: Target, listener: SocketListener, isCancelable: boolean = false): Socket {
  const usesBun = !isCancelable && "Bun" in globalThis && target.tls === undefined && abandoned.size === 0;
  return usesBun ? new BunSocket(target, listener) : new NodeStreamSocket(target, listener);
}

class BunSocket implements Socket {
  #socket: Bun.Socket<undefined> | undefined;
  #unsent: Uint8Array[] = [];
  #isConnecting = true;
  #isDestroyed = false;

  constructor(target: Target, listener: SocketListener) {
    let isOver = false;
    const close = (error?: Error) => {
      if (isOver) return;
      isOver = true;
      listener.onClose(error);
    };
    const socket: Bun.SocketHandler<undefined> = {
      open: (socket) => {
        this.#socket = socket;
        // Under Wine, Bun reports a refused connection as open.
        if (globalThis.process.platform === "win32" && target.path === undefined && socket.remotePort === undefined) {
          close(Object.assign(new Error("connection refused"), { code: "ECONNREFUSED" }));
        }
        if (this.#isDestroyed || isOver) socket.terminate();
        else listener.onOpen();
      },
      data: (_socket, bytes) => listener.onData(bytes),
      drain: () => this.#flush(),
      end: (socket) => void socket.end(),
      close: (_socket, error) => close(error),
      error: (_socket, error) => close(error),
      // Defer the error: for a Unix socket, Bun calls this before `connect` returns, when no call is waiting yet.
      connectError: (_socket, error) => queueMicrotask(() => close(error)),
    };
    const connected = target.path === undefined
      ? Bun.connect({ hostname: target.host, port: target.port, socket })
      : Bun.connect({ unix: target.path, socket });
    connected.catch(close).finally(() => {
      this.#isConnecting = false;
      abandoned.delete(this);
    });
  }

  write(bytes: Uint8Array): void {
    const written = this.#unsent.length > 0 || this.#socket === undefined ? 0 : this.#socket.write(bytes);
    if (written < bytes.length) this.#unsent.push(bytes.subarray(Math.max(0, written)));
  }

  #flush(): void {
    while (this.#unsent.length > 0) {
      const first = this.#unsent[0];
      const written = this.#socket!.write(first);
      if (written < first.length) {
        this.#unsent[0] = first.subarray(Math.max(0, written));
        return;
      }
      this.#unsent.shift();
    }
  }

  ref(): void {
    this.#socket?.ref();
  }

  unref(): void {
    this.#socket?.unref();
  }

  destroy(): void {
    this.#isDestroyed = true;
    if (this.#isConnecting) abandoned.add(this);
    this.#socket?.terminate();
  }
}

class NodeStreamSocket implements Socket {
  #socket: NodeSocket | undefined;
  #isDestroyed = false;

  constructor(target: Target, listener: SocketListener) {
    this.#open(target, listener).catch((error: Error) => listener.onClose(error));
  }

  async #open({ host, port, path, tls }: Target, listener: SocketListener): Promise<void> {
    const at = path === undefined ? { host, port } : { path };
    const net = await import("node:net");
    let socket: NodeSocket;
    /** Set if `tls.verify` has the last word on the certificate. It rejects if the server is not trusted. */
    let verified: (() => Promise<void>) | undefined;
    if (tls === undefined) {
      socket = net.connect(at);
    } else {
      const { checkServerIdentity, connect } = await import("node:tls");
      // An IP address must not be sent as the SNI name (RFC 6066, section 3).
      const servername = tls.serverName ?? (path === undefined ? host : "localhost");
      const verify = tls.skipsVerification !== true && "Bun" in globalThis ? tls.verify : undefined;
      const secure = socket = connect({
        ...at,
        ...(net.isIP(servername) === 0 ? { servername } : {}),
        // For a Unix socket Go's client expects the file's name, without a port, in the certificate.
        ...(path === undefined || tls.serverName !== undefined ? {} : {
          checkServerIdentity: (name, certificate) =>
            checkServerIdentity(path.replace(/^.*\/|:\d+$/g, ""), certificate) &&
            checkServerIdentity(name, certificate),
        } satisfies ConnectionOptions),
        ALPNProtocols: ["h2"],
        ca: tls.ca,
        // As for etcd's clients, `ca` may hold an intermediate CA without its root. Without `ca`, this option would
        // make Node.js 20 ignore NODE_EXTRA_CA_CERTS.
        allowPartialTrustChain: tls.ca !== undefined || !globalThis.process.versions.node.startsWith("20."),
        cert: tls.cert,
        key: tls.key,
        rejectUnauthorized: tls.skipsVerification !== true && verify === undefined,
      });
      verified = verify && (async () => {
        const chain = chainOf(secure);
        // Call `verify` only in doubtful cases, because verifying every chain twice would slow down every command.
        if (!secure.authorized || chain.some(mayHaveSha1Signature)) {
          await verify(chain.map(({ raw }) => raw), servername);
        }
      });
    }
    if (this.#isDestroyed) return void socket.destroy();
    this.#socket = socket;
    let failure: Error | undefined;
    // Nothing is sent to the server, or taken from it, before it is trusted.
    socket.cork();
    const open = (): void => {
      if (socket.destroyed) return;
      listener.onOpen();
      socket.uncork();
      socket.on("data", (bytes: Uint8Array) => listener.onData(bytes));
    };
    socket.on(tls === undefined ? "connect" : "secureConnect", () => {
      if (verified === undefined) open();
      else verified().then(open, (cause: Error) => socket.destroy(rejectedCertificate(cause)));
    });
    socket.on("error", (error) => failure = error);
    socket.on("end", () => socket.destroy());
    socket.on("close", () => listener.onClose(failure));
    socket.setNoDelay(true);
  }

  write(bytes: Uint8Array): void {
    this.#socket?.write(bytes);
  }

  ref(): void {
    this.#socket?.ref();
  }

  unref(): void {
    this.#socket?.unref();
  }

  destroy(): void {
    this.#isDestroyed = true;
    this.#socket?.destroy();
  }
}

/** A certificate as the runtime reports it. A root's `issuerCertificate` is the root itself. */
interface Presented {
  readonly raw: Buffer;
  readonly issuerCertificate?: Presented;
}

/** The certificates that the server has presented, on Bun. */
function chainOf(socket: TLSSocket): Presented[] {
  const chain = new Set<Presented>();
  for (let next = socket.getPeerCertificate(true); next?.raw && !chain.has(next); next = next.issuerCertificate) {
    chain.add(next);
  }
  const others = unreportedCertificates(socket.getSession(), [...chain].map(({ raw }) => raw));
  return [...chain, ...others.map((der) => ({ raw: globalThis.Buffer.from(der) }))];
}

/** The DER-encoded OIDs of SHA-1 signatures: two for RSA, one for ECDSA. The runtime accepts these, but Go does not. */
const SHA1_SIGNATURES = ["06092a864886f70d010105", "06052b0e03021d", "06072a8648ce3d0401"];

/**
 * Searches a certificate's bytes for a SHA-1 OID. A false match only costs a second verification. A root's
 * self-signature is ignored.
 */
function mayHaveSha1Signature(certificate: Presented): boolean {
  return certificate.issuerCertificate !== certificate &&
    SHA1_SIGNATURES.some((id) => certificate.raw.includes(id, 0, "hex"));
}

/** Adds an error code like the runtime's certificate errors have, which tells callers that a retry cannot help. */
function rejectedCertificate(cause: Error): Error {
  return Object.assign(new Error(cause.message, { cause }), { code: "CERT_REJECTED" });
}
