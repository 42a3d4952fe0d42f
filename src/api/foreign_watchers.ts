/**
 * Ends the watchers that resume from another history. A restore by etcdutl, or with `--bump-revision`, can continue below
 * the revisions of the cluster that it replaces. That cluster's watchers would wait silently for a revision that never
 * comes, so they are cancelled as compacted, after which their clients read everything again.
 */

import { isOfAnotherHistory } from "../base/history/raised_revisions.ts";
import type { WatchStream } from "../member/mod.ts";
import type { StreamCall } from "../transport/rpc/call/mod.ts";
import type { MemberHost } from "./host.ts";

/** The pause after a linearizable read has failed. */
const RETRY_MS = 1000;

export class ForeignWatchers {
  readonly #host: MemberHost;
  readonly #call: StreamCall;
  readonly #stream: WatchStream;
  readonly #onCancelled: () => void;
  #isConfirming = false;

  constructor(host: MemberHost, call: StreamCall, stream: WatchStream, onCancelled: () => void) {
    this.#host = host;
    this.#call = call;
    this.#stream = stream;
    this.#onCancelled = onCancelled;
  }

  /** Call this after a watcher was created. */
  check(startRevision: number): void {
    if (this.#isConfirming || !this.#isForeign(startRevision)) return;
    this.#isConfirming = true;
    this.#confirm();
  }

  #isForeign(startRevision: number): boolean {
    return startRevision > 0 && isOfAnotherHistory(startRevision, this.#stream.revision, this.#host.clock.wallMs());
  }

  /** The member may only lag, so it judges after a linearizable read. It keeps trying for as long as the call lasts. */
  #confirm(): void {
    const { member, clock } = this.#host;
    member.linearizableRead((error) => {
      if (this.#call.isClosed) return;
      if (error !== undefined) return void clock.after(RETRY_MS, () => this.#call.isClosed || this.#confirm());
      this.#isConfirming = false;
      this.#stream.cancelForeign((startRevision) => this.#isForeign(startRevision));
      this.#onCancelled();
    });
  }
}
