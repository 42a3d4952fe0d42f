/** The data of WAL entries that change the membership. */
import { create, toBinary } from "@bufbuild/protobuf";
import { utf8 } from "../../src/base/bytes.ts";
import { InternalRaftRequestSchema } from "../../src/gen/etcdserverpb/raft_internal_pb.ts";
import { ConfChangeSchema } from "../../src/gen/raftpb/raft_pb.ts";
import { ChangeType } from "../../src/cluster/membership/mod.ts";

function change(type: number, id: bigint, fields?: string): Uint8Array {
  const context = utf8(fields === undefined ? "" : `{"id":${id},${fields}}`);
  return toBinary(ConfChangeSchema, create(ConfChangeSchema, { type, nodeId: id, context }));
}

export const addVoter = (id: bigint, url: string): Uint8Array =>
  change(ChangeType.ADD_NODE, id, `"peerURLs":["${url}"]`);
export const addLearner = (id: bigint, url: string): Uint8Array =>
  change(ChangeType.ADD_LEARNER_NODE, id, `"peerURLs":["${url}"],"isLearner":true`);
export const promote = (id: bigint): Uint8Array => change(ChangeType.ADD_NODE, id, `"isPromote":true`);
export const update = (id: bigint, url: string): Uint8Array =>
  change(ChangeType.UPDATE_NODE, id, `"peerURLs":["${url}"]`);
export const remove = (id: bigint): Uint8Array => change(ChangeType.REMOVE_NODE, id);

/** What a member proposes when it has started. Unlike the others, this is the data of a normal entry. */
export function publish(id: bigint): Uint8Array {
  const clusterMemberAttrSet = { memberID: id, memberAttributes: { name: `m${id}` } };
  return toBinary(InternalRaftRequestSchema, create(InternalRaftRequestSchema, { clusterMemberAttrSet }));
}
