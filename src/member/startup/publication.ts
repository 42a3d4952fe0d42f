import { create, toBinary } from "@bufbuild/protobuf";
import { formatDuration } from "../../base/text/duration.ts";
import { Repeats } from "../../base/repeats.ts";
import { ClusterMemberAttrSetRequestSchema } from "../../gen/membershippb/membership_pb.ts";
import { idText } from "../../cluster/membership/mod.ts";
import { RaftOperation } from "../../transport/wire/mod.ts";
import type { Common, MemberError } from "../common/mod.ts";
import type { Requests } from "../loop/mod.ts";

/** The pause before a retry. Proposals may fail at once while the member installs a snapshot and catches up. */
const RETRY_MS = 250;

export interface PublicationParts extends Pick<Common, "tasks" | "log" | "memberId" | "clusterId" | "timeoutMs"> {
  readonly name: string;
  readonly clientUrls: readonly string[];
  readonly requests: Requests;
}

/** Publishes this member's name and client URLs through the Raft log. */
export class AttributePublication {
  readonly #parts: PublicationParts;
  #again: () => void = () => {};

  constructor(parts: PublicationParts) {
    this.#parts = parts;
  }

  /** Resolves once the attributes are published. Rejects if the member stops first. */
  async run(): Promise<void> {
    const { tasks, log, memberId, clusterId, name, clientUrls, timeoutMs } = this.#parts;
    const request = create(ClusterMemberAttrSetRequestSchema, {
      memberID: memberId,
      memberAttributes: { name, clientUrls: [...clientUrls] },
    });
    const body = toBinary(ClusterMemberAttrSetRequestSchema, request);
    const warnings = new Repeats(timeoutMs);
    tasks.onStop(() => this.#again());
    for (;;) {
      const interrupted = new Promise<"interrupted">((resolve) => this.#again = () => resolve("interrupted"));
      const error = await Promise.race([this.#propose(body), interrupted]);
      if (error === undefined) break;
      tasks.throwIfStopped();
      if (error === "interrupted") continue;
      if (warnings.isDue("", tasks.monotonicMs())) {
        log.warn("failed to publish local member to cluster through raft", {
          "local-member-id": idText(memberId),
          error,
        });
      }
      await Promise.race([tasks.sleep(RETRY_MS), interrupted]);
    }
    log.info("published local member to cluster through raft", {
      "local-member-id": idText(memberId),
      "cluster-id": idText(clusterId),
      "publish-timeout": formatDuration(timeoutMs),
    });
  }

  /**
   * Proposes again after a snapshot was installed. If the snapshot contains the proposal, this member never sees it
   * applied, and would wait for the whole timeout.
   */
  onInstalled(): void {
    this.#again();
  }

  #propose(body: Uint8Array): Promise<MemberError | undefined> {
    const { propose } = this.#parts.requests;
    return new Promise((resolve) =>
      propose(RaftOperation.CLUSTER_MEMBER_ATTR_SET, body, (_outcome, error) => resolve(error))
    );
  }
}
