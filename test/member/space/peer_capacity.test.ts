import { expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { PeerCapacity } from "../../../src/member/space/peer_capacity.ts";

const withSpace = (id: number) => utf8(JSON.stringify({ id: String(id), isShort: false, isTight: false }));

test.each([
  ["has space", withSpace(3), true],
  ["is etcd", "other_program", true],
  ["is connected, but has not responded", undefined, false],
])("a full member and a peer with space, beside a peer that %s", async (_, response, canServe) => {
  const members = [1n, 2n, 3n].map((id) => ({ id }));
  const peers = new PeerCapacity({
    raft: { confState: { voters: [1n, 2n, 3n] } },
    membership: { list: () => members, get: (id: bigint) => members.find((member) => member.id === id) },
    memberId: 1n,
    nowMs: () => 0,
    own: () => ({ isShort: true, isTight: true }),
    isActive: () => true,
    ask: (to: bigint) => Promise.resolve(to === 2n ? withSpace(2) : response),
  } as never);
  await peers.exchange();
  expect(peers.canQuorumServe).toBe(canServe);
});
