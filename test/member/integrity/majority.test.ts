import { expect, test } from "bun:test";
import { Majority, STATE_COMPARISON_PAUSE_MS, STATE_COMPARISONS_MAX } from "../../../src/member/integrity/majority.ts";
import type { IntegrityRequests, KvHash, PeerHashError } from "../../../src/member/integrity/parts.ts";
import { TaskGroup } from "../../../src/io/tasks.ts";
import type { Store } from "../../../src/state/mvcc/mod.ts";
import { SimulatedClock } from "../../harness/simulated_clock.ts";
import type { StatePosition } from "../../../src/member/integrity/position.ts";

/** A member with the given number of applied entries, whose history ends at revision 7 with the given hash. */
interface Shorter {
  readonly index: number;
  readonly hashAt7: number;
}

type PeerResponse = KvHash | PeerHashError | "other_program" | Shorter;

const OWN: StatePosition = { index: 20, revision: 10, compactRevision: 3 };
const shorter = (index: number, hashAt7 = 6): Shorter => ({ index, hashAt7 });
const isShorter = (answer: PeerResponse): answer is Shorter => typeof answer === "object" && "index" in answer;

const at = (hash: number, compactRevision = 3): KvHash => ({ hash, hashRevision: 10, compactRevision, revision: 12 });

/** Returns the verdict of member 1, whose own hash is 5, on the responses of the others. */
async function judge(...answers: PeerResponse[]): Promise<string> {
  const clock = new SimulatedClock();
  const majority = new Majority({
    tasks: new TaskGroup(clock),
    peerIds: () => answers.map((_, i) => BigInt(i + 2)),
    hash: () => Promise.resolve(at(5)),
    ask: {
      hashRows(to, revision) {
        const answer = answers[Number(to) - 2];
        return Promise.resolve(!isShorter(answer) ? answer : revision > 7 ? "future_revision" : at(answer.hashAt7));
      },
      position(to) {
        const answer = answers[Number(to) - 2];
        return Promise.resolve(isShorter(answer) ? { ...OWN, index: answer.index, revision: 7 } : undefined);
      },
    } as IntegrityRequests,
  });
  const store = {} as Store;
  const judgement = majority.judge(() => Promise.resolve({ store, position: OWN }));
  await clock.advance(STATE_COMPARISONS_MAX * STATE_COMPARISON_PAUSE_MS);
  return (await judgement).kind;
}

test.each<[string, string, PeerResponse[]]>([
  ["all others agree with it", "same", [at(5), at(5)]],
  ["all others agree on something else", "different", [at(6), at(6)]],
  ["one of two others agrees with it: its data may come from that one", "disputed", [at(5), at(6)]],
  ["one of two others is silent", "unknown", [at(6), undefined]],
  ["one has not come so far", "unknown", [at(6), "future_revision"]],
  ["one has compacted more", "unknown", [at(6), at(6, 8)]],
  ["one runs another program", "disputed", [at(6), "other_program"]],
  ["three of four others agree on something else", "different", [at(6), at(6), undefined, at(6)]],
  ["no three of four others agree", "disputed", [at(6), at(6), at(5), at(5)]],
  ["two members differ", "disputed", [at(6)]],
  ["two members agree", "same", [at(5)]],
  ["it is alone", "disputed", []],
  ["the others lag", "unknown", [shorter(15), shorter(15)]],
  ["it has more revisions than the others after the same entries", "different", [shorter(20), shorter(21)]],
  ["it has more revisions than others that differ among themselves", "unknown", [shorter(20), shorter(20, 8)]],
  ["it has more revisions than the only other member", "disputed", [shorter(20)]],
])("where %s, a state is judged %p", async (_, verdict, answers) => {
  expect(await judge(...answers)).toBe(verdict);
});
