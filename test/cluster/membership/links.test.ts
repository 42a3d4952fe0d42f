import { expect, test } from "bun:test";
import { conditionOf, TOLERATED } from "../../../src/base/conditions/condition.ts";
import {
  findingsOf,
  isNeededForQuorum,
  type MemberHealth,
  summaryOf,
  toleranceOf,
} from "../../../src/cluster/membership/mod.ts";

const idOf = (name: string): bigint => BigInt(name.charCodeAt(0));

/**
 * A letter per member; capitals are learners, and "a" leads. In `faults`, "b-c" is a cut link, "b>c" means that b cannot
 * connect to c, "b?" does not say whom it reaches, "b+" has just started, and "b!" is down.
 */
function membersOf(names: string, faults: string): MemberHealth[] {
  const has = (...wanted: string[]) => wanted.some((fault) => faults.split(" ").includes(fault));
  return Array.from(names, (name) => {
    const peers = [...names].filter((to) =>
      to !== name && !has(`${name}-${to}`, `${to}-${name}`, `${name}>${to}`, `${to}!`)
    );
    const connections = { connectedIds: peers.map(idOf), uptimeMs: has(`${name}+`) ? 500 : 60_000 };
    const sizes = { commitIndex: 1, appliedIndex: 1, dataSize: 0, quotaSize: 0 };
    return {
      ...{ id: idOf(name), name, isLearner: name < "a", problem: "is down", conditions: [] },
      response: has(`${name}!`) ? undefined : { ...sizes, leader: idOf("a"), version: "3.7.5", tookMs: 1 },
      connections: has(`${name}?`, `${name}!`) ? undefined : connections,
    };
  });
}

const MISSING = "; connections are missing between";
const IF_B_C = "tolerates 1 failure if b, c reach each other (not confirmed)";

// The last column: the members that get the finding PEERS_UNREACHED.
test.each([
  ["abc", "", "Healthy", "tolerates 1 failure", ""],
  ["abc", "b-c", "Degraded", `no fault tolerance${MISSING} b, c`, "bc"],
  ["abc", "b>c", "Degraded", `no fault tolerance${MISSING} b, c`, "b"],
  ["abc", "c!", "Degraded", "no fault tolerance", ""],
  ["abc", "b>c c+", "Healthy", IF_B_C, ""],
  ["abc", "b-c c+", "Degraded", `no fault tolerance${MISSING} b, c`, "bc"],
  ["abc", "c?", "Healthy", "tolerates 1 failure", ""],
  ["abc", "b-c c?", "Degraded", `no fault tolerance${MISSING} b, c`, "b"],
  ["abc", "b? c?", "Healthy", IF_B_C, ""],
  ["abcL", "L-b", "Healthy", "tolerates 1 failure", "bL"],
  ["abcL", "b-c", "Degraded", `no fault tolerance${MISSING} b, c`, "bc"],
  ["abcde", "", "Healthy", "tolerates 2 failures", ""],
  ["abcde", "b-c", "Degraded", `tolerates 1 failure${MISSING} b, c`, "bc"],
  ["abcde", "b-c e!", "Degraded", `no fault tolerance${MISSING} b, c`, "bc"],
  ["abcde", "e-b e-c e-d", "Degraded", `tolerates 1 failure${MISSING} b, c, d, e`, "bcde"],
  ["abcde", "b-d b-e c-d c-e", "Degraded", `no fault tolerance${MISSING} b, c, d, e`, "bcde"],
  ["abcdefg", "", "Healthy", "tolerates 3 failures", ""],
  ["abcdefg", "b-c d-e", "Degraded", `tolerates 2 failures${MISSING} b, c, d, e`, "bcde"],
])("the members %s with the faults '%s' are %s: %s", (names, faults, state, tolerance, warned) => {
  const cluster = { members: membersOf(names, faults) };
  expect(summaryOf(cluster).text.replace(/ \d of \d members up,/, "")).toBe(`${state}: ${tolerance}`);
  expect(findingsOf(cluster).filter(({ code }) => code === "PEERS_UNREACHED").map(({ about }) => about).join(""))
    .toBe(warned);
});

test.each([
  ["abc", "", ""],
  ["abc", "b-c", "a"],
  // These voters may already fail to elect a leader. An operator can still remove those whose links are cut.
  ["abcde", "b-c b-d b-e c-d c-e d-e", "a"],
])("of the voters %s with the faults '%s', a quorum needs '%s'", (names, faults, needed) => {
  const voters = membersOf(names, faults);
  expect([...names].filter((name) => isNeededForQuorum(voters, idOf(name))).join("")).toBe(needed);
});

test("a voter whose disk is stalled is up, but tolerates no failure of another", () => {
  const [a, b, c] = membersOf("abc", "");
  const conditions = [conditionOf("DISK_STALLED", { stalledMs: 900 })];
  expect(summaryOf({ members: [a, b, { ...c, conditions }] }).text)
    .toBe("Degraded: 3 of 3 members up, no fault tolerance; c has a problem");
});

test("with any links between five voters, the promised failures leave a winner whichever logs are the newest", () => {
  const names = [..."abcde"];
  const pairs = names.flatMap((a, i) => names.slice(i + 1).map((b) => `${a}-${b}`));
  const subsetsOf = (all: string[]) =>
    Array.from({ length: 2 ** all.length }, (_, n) => all.filter((_, i) => n >> i & 1));
  for (const cut of subsetsOf(pairs)) {
    const isLinked = (a: string, b: string) => !cut.includes([a, b].sort().join("-"));
    // The voter with the newest log gets the votes of all that it reaches, and gives its own to none.
    const elects = (voters: string[]): boolean =>
      voters.length > 0 &&
      voters.every((newest) =>
        voters.filter((other) => isLinked(newest, other)).length >= 3 || elects(voters.filter((one) => one !== newest))
      );
    const { provenCount } = toleranceOf(membersOf("abcde", cut.join(" ")), 5);
    const survivors = subsetsOf(names).filter(({ length }) => provenCount > 0 && length === 5 - provenCount);
    expect(survivors.filter((voters) => !elects(voters))).toEqual([]);
  }
});

// "b~" has a stalled WAL, "b=" a stall that is still tolerated, and "b^" responds to its peers but not to the observer.
test.each([
  ["a", "a~", true],
  ["a", "a=", false],
  ["abc", "b~", false],
  ["abc", "b~ c~", true],
  ["abc", "a~ c~", true],
  ["abc", "b~ c=", false],
  ["abc", "b~ c!", true],
  ["abc", "b~ c^", false],
  ["abc", "b~ c~ b^ c^", true],
  ["abcL", "b~ L~", false],
  ["abcde", "b~ c~", false],
  ["abcde", "b~ c~ e!", true],
])("with the members %s and the faults '%s', it is %p that puts fail", (names, faults, failsPuts) => {
  const members = membersOf(names, faults).map((member) => {
    const has = (mark: string) => faults.split(" ").includes(member.name + mark);
    const stall = conditionOf("DISK_STALLED", { stalledMs: 4000, ...has("=") && TOLERATED });
    const conditions = has("~") || has("=") ? [stall] : [];
    return { ...member, conditions, ...has("^") && { response: undefined, connections: undefined } };
  });
  const summary = summaryOf({ members });
  expect([summary.failsPuts, summary.text.startsWith("Unhealthy: puts fail")]).toEqual([failsPuts, failsPuts]);
});

test("unrelated timelines in the backup fail the summary, although the cluster serves", () => {
  const members = membersOf("a", "");
  const conditions = [conditionOf("BACKUP_NOT_OWNED", { owner: "cluster aa" })];
  expect(summaryOf({ members }).hasLapse).toBe(false);
  expect(summaryOf({ members: [{ ...members[0], conditions }] })).toMatchObject({
    isServing: true,
    hasLapse: true,
  });
});

test("a refused users file fails the summary, although the cluster serves", () => {
  const members = membersOf("a", "");
  const conditions = [conditionOf("USERS_FILE_REFUSED")];
  expect(summaryOf({ members }).hasLapse).toBe(false);
  expect(summaryOf({ members: [{ ...members[0], conditions }] })).toMatchObject({
    isServing: true,
    hasLapse: true,
  });
});
