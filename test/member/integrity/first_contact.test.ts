import { expect, test } from "bun:test";
import { FirstContact } from "../../../src/member/integrity/first_contact.ts";
import type { IntegrityParts } from "../../../src/member/integrity/parts.ts";
import { IncarnationFile } from "../../../src/member/mod.ts";
import { type ClusterMember, SimulatedCluster } from "../../harness/cluster.ts";

test("a member that joins a restored one learns its whole incarnation", async () => {
  const cluster = await SimulatedCluster.start(1);
  const first = await cluster.untilLeader();
  const open = ({ disk }: ClusterMember) => cluster.clock.run(IncarnationFile.open(disk, "data"));
  const position = { memberIds: ["1"], term: 2, index: 9, revision: 5, ms: 0 };
  const ancestors = [{ clusterId: "a", marks: {}, ...position, backupEnd: { timeline: "a-1", index: 9, ms: 0 } }];
  await cluster.stop(first);
  const file = await open(first);
  await cluster.clock.run(file.update(({ history }) => ({ history: { ...history, ancestors } })));
  await cluster.restart(first);
  await cluster.healthy();

  const added = await cluster.add("added", true, first);
  await cluster.until(() => Object.keys(added.running.marks).length > 0);
  await cluster.stop(added);
  expect((await open(added)).record.history).toEqual({ ...file.record.history, ancestors });
  await cluster.stopAll();
});

test("a joining member asks its peers although it has its first entries before its member list", async () => {
  const log = { ranges: [{ term: 2, first: 2, last: 5, digest: "d" }], commit: 5 };
  const history = { clusterId: "c", marks: { "1": "mark" }, ancestors: [] };
  const record = { history: { ...history, marks: {} } };
  let isApplied = false;
  let learning: Promise<void> | undefined;
  const parts = {
    memberId: 2n,
    hasJoined: () => true,
    peerIds: () => isApplied ? [1n] : [],
    membership: { get: () => isApplied ? {} : undefined },
    tasks: { run: (task: () => Promise<void>) => learning = task(), sleep: () => Promise.resolve(isApplied = true) },
    ask: { origin: () => Promise.resolve({ history, log }) },
    data: {
      standing: () => ({ log }),
      file: {
        record,
        update: (change: (old: object) => object) => Promise.resolve(Object.assign(record, change(record))),
      },
    },
  };
  new FirstContact(parts as unknown as IntegrityParts).start();
  await learning;
  expect(record.history).toEqual(history);
});
