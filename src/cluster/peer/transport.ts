import type { Message } from "../raft/mod.ts";

/** One state of the database while it is sent: a file that does not change as long as it is open. */
export interface SnapshotView {
  readonly size: number;
  /**
   * Fills `target` from `position` on; returns the count, less than asked for only at the end. Rejects if the file is
   * damaged.
   */
  read(target: Uint8Array, position: number): Promise<number>;
  /** Closing twice is the same as once. */
  close(): Promise<void>;
}

/** A request from one member to another outside of raft, in the form of an HTTP request. */
export interface PeerRequest {
  readonly method: "GET" | "POST";
  /** Path and query: "/members/promote/10276657743932975437". */
  readonly path: string;
  /** Empty where there is no body. */
  readonly contentType: string;
  /** The receiver of the request may keep this buffer. */
  readonly body: Uint8Array;
  /** The auth token of the user on whose behalf the request is made. */
  readonly authorization?: string;
}

/** The response to a request, in the form of an HTTP response. */
export interface PeerResponse {
  readonly status: number;
  readonly contentType: string;
  readonly body: Uint8Array;
  /** The cluster ID in a received response. A responding member omits it, because the transport adds it. */
  readonly clusterId?: bigint;
}

/** Asks the member at a peer URL, as `Transport.ask` asks a peer. It works before this member belongs to a cluster. */
export type AskUrl = (peerUrl: string, request: PeerRequest, timeoutMs: number) => Promise<PeerResponse | undefined>;

/**
 * How a member reaches the others. Messages may be lost and reordered, but arrive once and unchanged or not at all, and
 * `Message.from` is who really sent them. Nothing here throws or waits; peers that are not known are ignored.
 */
export interface Transport {
  /**
   * Starts to accept messages in the name of member `id` of cluster `clusterId`. Call it once, before everything else.
   */
  start(id: bigint, clusterId: bigint, handler: TransportHandler): void;
  /** Closes everything. Resolves when `handler` will not be called again. */
  stop(): Promise<void>;

  /** Adds a peer, or gives it other URLs. */
  addPeer(id: bigint, peerUrls: readonly string[]): void;
  updatePeer(id: bigint, peerUrls: readonly string[]): void;
  removePeer(id: bigint): void;

  /**
   * Sends each message to its `to`, in order for each peer. Messages that overflow the send buffer are dropped and
   * reported.
   */
  send(messages: readonly Message[]): void;
  /**
   * Sends a message that carries a snapshot, and the database that belongs to it. True once the peer has both safely;
   * false if that failed. Never rejects; does not close `view`.
   */
  sendSnapshot(message: Message, view: SnapshotView): Promise<boolean>;

  /**
   * Sends a request to a peer once the concurrency limit allows, and returns the response. Returns undefined if none
   * came within `timeoutMs`; the peer may have received the request all the same. Never rejects.
   */
  ask(to: bigint, request: PeerRequest, timeoutMs: number): Promise<PeerResponse | undefined>;

  /**
   * The monotonic time since which the peer could be reached without a break; undefined if it cannot be reached now.
   */
  activeSinceMs(id: bigint): number | undefined;
  /** The version that the peer reports, such as "3.7.1"; undefined if unknown. */
  versionOf(id: bigint): string | undefined;
  /**
   * Whether the peer supported fenced proposals (fence.ts) and logouts when it last opened or served a stream. If it
   * has since restarted as a program that does not, fenced proposals for it are lost. Undefined before its first
   * stream.
   */
  supportsFencesAndLogouts(id: bigint): boolean | undefined;
  /** Whether the peer refused revoked certificates when it last had a stream. Undefined before its first stream. */
  enforcesRevocations(id: bigint): boolean | undefined;
}

/**
 * The events that a transport reports to its member. The member only stores them: it handles nothing on arrival and
 * never throws.
 */
export interface TransportHandler {
  /** Takes a message. Its bytes belong to the member from now on. */
  receive(message: Message): void;
  /**
   * Takes a snapshot and its database, piece by piece. Resolves once both are safe and the message is queued. Rejects
   * with the reason if the pieces end early (their iterator throws), do not fit on the disk, or the member does not
   * want the snapshot.
   */
  receiveSnapshot(message: Message, pieces: AsyncIterable<Uint8Array>): Promise<void>;
  /** Returns the response to a non-Raft request on the peer port, whose sender need not be a member. Never rejects. */
  respond(request: PeerRequest): Promise<PeerResponse>;
  /** Something sent to this peer may have been lost. */
  reportUnreachable(id: bigint): void;
  /**
   * Nothing listens at this peer's address, so its process has probably ended. Reported repeatedly while that
   * lasts.
   */
  reportGone(id: bigint): void;
  /** Whether the cluster has removed the member `id`. The transport then tells that member so. */
  isRemoved(id: bigint): boolean;
  /** Another member reports, credibly, that this member was removed from the cluster. */
  reportRemoved(): void;
}
