import { idText, isMemberId } from "../membership/mod.ts";
import type { Message } from "../raft/mod.ts";
import type { PeerContext } from "./context.ts";
import { parsePeerUrl } from "./http/mod.ts";
import { linkTo } from "./link.ts";
import type { PeerStatus } from "./peer_status.ts";
import { Pipeline } from "./pipeline.ts";

/** The maximum number of unknown members that this member responds to. Further ones get no response. */
export const PEER_REMOTES_MAX = 64;
/** The maximum number of peer URLs that an unknown member may advertise. With more, it gets no response. */
const PEER_REMOTE_URLS_MAX = 16;

interface Remote {
  readonly status: PeerStatus;
  readonly pipeline: Pipeline;
}

/**
 * Tracks members that have contacted this member but are not yet in its member list, because this member is new or far
 * behind. It must be able to respond to them in order to catch up.
 */
export class Remotes {
  readonly #context: PeerContext;
  readonly #remotes = new Map<bigint, Remote>();

  constructor(context: PeerContext) {
    this.#context = context;
  }

  /** `urls` is the comma-separated list of peer URLs that the remote member advertises. */
  add(id: bigint, urls: string): void {
    const { log, identity } = this.#context;
    if (!isMemberId(id) || id === identity.id) return;
    if (this.#remotes.has(id) || this.#remotes.size >= PEER_REMOTES_MAX) return;
    const list = urls.split(",");
    if (list.length > PEER_REMOTE_URLS_MAX || !list.every((url) => parsePeerUrl(url) !== undefined)) return;
    const link = linkTo(this.#context, id, list);
    this.#remotes.set(id, { status: link.status, pipeline: new Pipeline(link) });
    log.info("added new remote peer", {
      "local-member-id": idText(identity.id),
      "remote-peer-id": idText(id),
      "remote-peer-urls": list,
    });
  }

  remove(id: bigint): void {
    const remote = this.#remotes.get(id);
    if (remote === undefined) return;
    this.#remotes.delete(id);
    remote.status.end();
    remote.pipeline.stop();
  }

  send(message: Message): void {
    const remote = this.#remotes.get(message.to);
    if (remote !== undefined && !remote.pipeline.send(message)) this.#context.statistics.of(message.to).sentFailures++;
  }

  stop(): void {
    for (const id of [...this.#remotes.keys()]) this.remove(id);
  }
}
