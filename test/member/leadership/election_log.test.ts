import { expect, test } from "bun:test";
import { ElectionLog } from "../../../src/member/leadership/election_log.ts";
import { NO_MEMBER, type Role } from "../../../src/cluster/raft/mod.ts";
import { RecordingLog } from "../../harness/recording_log.ts";

test("elections are logged in etcd's words, for those who search for them", () => {
  const log = new RecordingLog();
  const elections = new ElectionLog(log, 0xa1n);
  const states: [leader: bigint, role: Role, term: number][] = [
    [NO_MEMBER, "pre-candidate", 1],
    [0xa1n, "leader", 2],
    [0xa1n, "leader", 2],
    [0xb2n, "follower", 3],
    [NO_MEMBER, "follower", 4],
  ];
  for (const [leader, role, term] of states) elections.onSoftState({ leader, role }, term);
  expect(log.lines.map(({ message }) => message)).toEqual([
    "a1 became pre-candidate at term 1",
    "a1 became leader at term 2",
    "raft.node: a1 elected leader a1 at term 2",
    "a1 became follower at term 3",
    "raft.node: a1 changed leader from a1 to b2 at term 3",
    "raft.node: a1 lost leader b2 at term 4",
  ]);
});
