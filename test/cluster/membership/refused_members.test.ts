/** A replay arrives at the membership that the cluster had, whatever `--max-learners` it runs with. */
import { expect, test } from "bun:test";
import { silentLogger } from "../../../src/io/log.ts";
import { Keyspace } from "../../../src/state/keyspace/mod.ts";
import { ReplayedState } from "../../../src/member/common/replayed_state.ts";
import { Membership } from "../../../src/cluster/membership/mod.ts";
import { EntryType } from "../../../src/cluster/raft/mod.ts";
import { addLearner, addVoter, promote, publish, remove, update } from "../../harness/membership_entries.ts";

/** A membership change, or the ID of a member that publishes its name. */
type Step = Uint8Array | bigint;

function replay(learnersMax: number, steps: readonly Step[]): string {
  const membership = new Membership({ learnersMax });
  const keyspace = new Keyspace({
    electionTimeoutMs: 1000,
    revokeRetryMs: Infinity,
    hashSeed: 0,
    quotaBackendBytes: -1,
  });
  const state = new ReplayedState({ keyspace, membership, log: silentLogger, nowMs: () => 0 });
  for (const [position, step] of [addVoter(1n, "a"), 1n, ...steps].entries()) {
    const entry = typeof step === "bigint"
      ? { type: EntryType.NORMAL, data: publish(step) }
      : { type: EntryType.CONF_CHANGE, data: step };
    state.apply({ term: 1, index: position + 1, ...entry });
  }
  return membership.list().map(({ id, peerUrls, isLearner }) => `${id}${peerUrls}${isLearner ? "?" : ""}`).join(" ");
}

const TWO_LEARNERS = [addLearner(2n, "b"), addLearner(3n, "c")];

/** Each member as its ID and peer URL; "?" marks a learner. */
const HISTORIES: readonly [name: string, steps: readonly Step[], members: string][] = [
  ["two learners are promoted", [...TWO_LEARNERS, promote(3n), promote(2n)], "1a 2b 3c"],
  ["two learners start", [...TWO_LEARNERS, 2n, 3n], "1a 2b? 3c?"],
  ["the second learner moves before it starts", [...TWO_LEARNERS, update(3n, "d"), 2n, 3n], "1a 2b? 3d?"],
  ["the second learner is removed", [...TWO_LEARNERS, 2n, remove(3n), 3n], "1a 2b?"],
  ["a refused learner is added again", [...TWO_LEARNERS, promote(2n), addLearner(4n, "c"), promote(4n)], "1a 2b 4c"],
  ["a refused learner is added as a voter", [...TWO_LEARNERS, 2n, addVoter(4n, "c"), 4n], "1a 2b? 4c"],
  ["a voter is refused for the URL of a learner", [...TWO_LEARNERS, 2n, addVoter(4n, "c"), 3n], "1a 2b? 3c?"],
  ["a voter is refused for the URL of a running member", [addVoter(2n, "a"), 2n], "1a"],
];

test.each(HISTORIES)("%s", (_, steps, members) => {
  expect([0, 1, 2, 5].map((learnersMax) => replay(learnersMax, steps))).toEqual([members, members, members, members]);
});
