/**
 * Connections that arrive before the member serves. They wait, as with etcd, so that their clients prefer other
 * members: a gRPC client must not even receive the server's HTTP/2 SETTINGS frame.
 *
 * Some probes must not wait, and a connection has to be parsed to find out whether it carries one. So `StartingApp`
 * serves each connection on trial: its input is recorded, and its output is withheld. If that app responds, the output
 * is sent and the connection ends. Otherwise the real server gets the connection, with all its input, once it starts.
 */

import { concatBytes } from "../../base/bytes.ts";
import { find } from "../../base/conditions/condition.ts";
import { OUT_OF_SERVICE } from "../../base/conditions/impairments.ts";
import type { Clock } from "../../io/clock.ts";
import type { ByteStream, ByteStreamListener, StreamSecurity } from "../../io/net.ts";
import { Budget, type MemoryBudget, type UnreadInput } from "../../transport/admission/mod.ts";
import type { Http1Server } from "../../transport/http1/mod.ts";
import { exchangeApplication, Http2Server } from "../../transport/rpc/http2/mod.ts";
import { StartingApp, type StartReport } from "../app/mod.ts";
import { createHttp1Server, http2Handler } from "./engines.ts";
import type { Acceptor, HttpVersion } from "./listener.ts";

/** Connections held before the member is ready to serve; more are dropped. */
const EARLY_CONNECTIONS_MAX = 1024;
/**
 * Only this many bytes of a connection are parsed to look for a probe, and then it is paused. Every probe is shorter.
 */
const TRIAL_SIZE_MAX = 4096;
/**
 * The connection is closed this long after a probe's response, so that the client can read it. Its other requests fail.
 */
const RESPONDED_MS = 1000;

export class EarlyConnections implements Acceptor {
  readonly #clock: Clock;
  readonly #budget: Budget;
  readonly #trials = new Map<MemoryBudget, TrialStream>();
  #report: StartReport | undefined;
  /**
   * The HTTP/1.1 and HTTP/2 servers for probes. They are created on demand, since most starts have no early connection.
   */
  #engines: Engines | undefined;

  /** The recorded input of waiting connections is charged to the memory budget `budget`. */
  constructor(clock: Clock, budget: Budget = new Budget()) {
    this.#budget = budget;
    this.#clock = clock;
  }

  report(report: StartReport): void {
    this.#report = report;
    this.#engines?.starting.report(report);
    // This start may never end, and some clients use no other member while their connection is open.
    if (find(report.conditions, ...OUT_OF_SERVICE)) this.close();
  }

  serve(version: HttpVersion, stream: ByteStream, head: Uint8Array): void {
    if (this.#trials.size >= EARLY_CONNECTIONS_MAX) return stream.destroy();
    const engines = this.#engines ??= this.#createEngines();
    const share = engines.budget.share(stream.remoteAddress);
    const unread = this.#budget.unreadInputAt(stream.remoteAddress, () => stream.destroy());
    const trial = new TrialStream(version, stream, unread, () => this.#trials.delete(share));
    this.#trials.set(share, trial);
    engines[version].serve(trial, undefined, share);
    trial.onData(head);
  }

  /** Hands the connections that have waited for the member's start to `acceptor`, with the input read so far. */
  release(acceptor: Acceptor): void {
    for (const trial of this.#trials.values()) acceptor.serve(trial.version, trial.stream, trial.withdraw());
    this.#trials.clear();
    this.#engines = undefined;
  }

  close(): void {
    for (const { stream } of this.#trials.values()) stream.destroy();
  }

  #createEngines(): Engines {
    const clock = this.#clock;
    const budget = new Budget();
    const starting = new StartingApp((request) => {
      const trial = this.#trials.get(request.budget);
      if (trial === undefined) return;
      this.#trials.delete(request.budget);
      trial.commit();
      request.outlet.retireConnection();
      clock.after(RESPONDED_MS, () => trial.stream.destroy());
    });
    if (this.#report !== undefined) starting.report(this.#report);
    const appOf = () => starting.app;
    const application = exchangeApplication(http2Handler(appOf, clock));
    return {
      budget,
      starting,
      http1: createHttp1Server(appOf, budget, clock),
      http2: new Http2Server({ application, clock, budget }),
    };
  }
}

interface Engines {
  readonly budget: Budget;
  readonly starting: StartingApp;
  readonly http1: Http1Server;
  readonly http2: Http2Server;
}

/** Sits between a connection and an HTTP engine. Until `commit`, the engine can neither write to it nor close it. */
class TrialStream implements ByteStream, ByteStreamListener {
  readonly version: HttpVersion;
  readonly stream: ByteStream;
  readonly remoteAddress: string;
  readonly security: StreamSecurity | undefined;
  readonly #unread: UnreadInput;
  readonly #onClosed: () => void;
  /** The HTTP engine's listener. It is undefined once the engine has called `destroy`, or the trial is over. */
  #engine: ByteStreamListener | undefined;
  #input: Uint8Array = new Uint8Array(0);
  /** The withheld output, or undefined after `commit`. */
  #output: Uint8Array[] | undefined = [];

  constructor(version: HttpVersion, stream: ByteStream, unread: UnreadInput, onClosed: () => void) {
    this.version = version;
    this.stream = stream;
    this.remoteAddress = stream.remoteAddress;
    this.security = stream.security;
    this.#unread = unread;
    this.#onClosed = onClosed;
    stream.listen(this);
  }

  /**
   * Sends the withheld output, which is at most HTTP/2's initial frames, and gives the engine control of the
   * connection.
   */
  commit(): void {
    const output = concatBytes(this.#output!);
    this.#output = undefined;
    if (output.length > 0) this.stream.write(output);
  }

  /**
   * Detaches the connection from the HTTP engine that looked for a health probe, and returns all input read so far. The
   * caller has to listen to `stream` from now on.
   */
  withdraw(): Uint8Array {
    this.#dismissEngine();
    this.#unread.set(0);
    this.stream.resume();
    return this.#input;
  }

  #dismissEngine(): void {
    const engine = this.#engine;
    this.#engine = undefined;
    if (engine !== undefined) queueMicrotask(() => engine.onClose());
  }

  // --- Events of the client's connection (ByteStreamListener).

  onData(bytes: Uint8Array): void {
    const tried = bytes.subarray(0, Math.max(0, TRIAL_SIZE_MAX - this.#input.length));
    this.#input = concatBytes([this.#input, bytes]);
    this.#unread.set(this.#input.length);
    if (this.#input.length >= TRIAL_SIZE_MAX) this.stream.pause();
    this.#engine?.onData(tried);
  }

  onEnd(): void {
    if (this.#output !== undefined) this.stream.destroy();
  }

  onDrain(): void {
    this.#engine?.onDrain();
  }

  onClose(): void {
    this.#dismissEngine();
    this.#unread.set(0);
    this.#onClosed();
  }

  // --- Methods that the HTTP engine calls (ByteStream).

  listen(listener: ByteStreamListener): void {
    this.#engine = listener;
  }

  write(bytes: Uint8Array): boolean {
    if (this.#output === undefined) return this.stream.write(bytes);
    this.#output.push(bytes.slice());
    return true;
  }

  end(): void {
    if (this.#output === undefined) this.stream.end();
  }

  destroy(): void {
    if (this.#output === undefined) this.stream.destroy();
    else this.#dismissEngine();
  }

  pause(): void {}

  resume(): void {}
}
