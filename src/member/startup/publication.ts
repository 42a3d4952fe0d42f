import { create, toBinary } from "@bufbuild/protobuf";
import { formatDuration } from "../../base/text/duration.ts";
import { Repeats } from "../../base/repeats.ts";
import { ClusterMemberAttrSetRequestSchema } from "../../gen/membershippb/membership_pb.ts";
import { idText } from "../../cluster/membership/mod.ts";
import { RaftOperation } from "../../transport/wire/mod.ts";
import type { Core, MemberError } from "../core/mod.ts";
import type { Requests } from "../loop/mod.ts";

/** A proposal may be refused at once, for as long as a snapshot is being installed and the entries behind it applied. */
const RETRY_MS = 250;

export interface PublicationParts extends Pick<Core, "tasks" | "log" | "memberId" | "clusterId" | "timeoutMs"> {
  readonly name: string;
  readonly clientUrls: readonly string[];
  readonly requests: Requests;
}

/** Tells the cluster, and so the log, this member's name and client URLs. */
export class AttributePublication {
  readonly #parts: PublicationParts;
  #again: () => void = () => {};

  constructor(parts: PublicationParts) {
    this.#parts = parts;
  }

  /** Resolves once it is done. Rejects if the member stops before. */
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
   * A snapshot has replaced the state. If it holds the proposal, this member never sees that applied, and would wait for the
   * whole timeout.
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
