import { type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { statusErrorsOf } from "../../base/conditions/condition.ts";
import { clampInt64 } from "../../base/varint.ts";
import { ETCD_VERSION } from "../../base/version.ts";
import { idText } from "../../cluster/membership/mod.ts";
import {
  AlarmRequest_AlarmAction as AlarmAction,
  AlarmRequestSchema,
  AlarmResponseSchema,
  DowngradeRequest_DowngradeAction as DowngradeAction,
  Maintenance,
  SnapshotRequestSchema,
  type StatusResponseSchema,
} from "../../gen/etcdserverpb/maintenance_pb.ts";
import { isNameless, type Member, shortVersion } from "../../member/mod.ts";
import { statusOfFault } from "../../transport/rpc/call/mod.ts";
import { RaftOperation } from "../../transport/wire/mod.ts";
import { confirmPrivilege, mayLagInAccess } from "../confirm_privilege.ts";
import { ApiError, completion, fromApply, fromDowngrade, fromMember, fromTransfer } from "../errors.ts";
import type { MemberHost } from "../host.ts";
import { implement } from "../implement.ts";
import { encoded } from "../implementation.ts";
import { decoderOf } from "../request.ts";
import { replicate, type WriteContext } from "../writes/mod.ts";
import { Snapshots } from "./snapshot.ts";

const setUp = (host: MemberHost) => {
  const { member, member: { facade }, clock, log } = host;
  return { member, facade, headers: facade, clock, log, snapshots: new Snapshots(member, host) };
};

export const maintenanceService = implement(Maintenance, setUp, {
  alarm: {
    access: "request",
    servesProxies: true,
    effect: ({ action }) => action === AlarmAction.GET ? "read" : "write",
    audit: ({ action, memberID }) => ({ about: { action: AlarmAction[action], member: idText(memberID) } }),
    async handle(request, context) {
      const { member, facade, caller, call } = context;
      const isRead = request.action === AlarmAction.GET;
      if (isRead && isNameless(caller)) return readAlarms(request.alarm, context);
      const denied = isRead ? facade.access.checkUser(caller) : facade.access.checkAdmin(caller);
      if (denied !== undefined) throw fromApply(denied);
      if (!isRead && mayLagInAccess(member)) await confirmPrivilege(member, caller, "admin", call);
      return replicate(context, RaftOperation.ALARM, toBinary(AlarmRequestSchema, request), AlarmResponseSchema);
    },
  },
  status: {
    access: "user",
    servesProxies: true,
    servesSetup: true,
    effect: "read",
    onLearner: true,
    inQuarantine: true,
    whileBehind: true,
    handle: (_, { member }) => memberStatus(member),
  },
  defragment: {
    access: "admin",
    needsNoQuorum: true,
    effect: "write",
    whileBehind: true,
    omitsHeader: true,
    async handle(_, { member, clock, log }) {
      const { statistics } = member;
      const startMs = clock.monotonicMs();
      log.info("starting defragment");
      statistics.defragmentingCount++;
      try {
        await member.defragment();
      } catch (reason) {
        const error = statusOfFault(reason);
        log.warn("failed to defragment", { error: error.message });
        throw error;
      } finally {
        statistics.defragmentingCount--;
      }
      statistics.defragmentSeconds.observe((clock.monotonicMs() - startMs) / 1000);
      log.info("finished defragment");
      return {};
    },
  },
  hash: {
    access: "admin",
    effect: "read",
    async handle(_, { facade, call }) {
      const result = await facade.hash(() => call.isClosed);
      if (typeof result === "string") throw fromApply(result);
      return { header: { revision: BigInt(result.revision) }, hash: result.hash };
    },
  },
  hashKV: {
    access: "admin",
    effect: "read",
    inQuarantine: true,
    whileBehind: true,
    async handle({ revision }, { facade, call }) {
      const result = await facade.hashKv(clampInt64(revision), () => call.isClosed);
      if (typeof result === "string") throw fromApply(result);
      return {
        header: { revision: BigInt(result.revision) },
        hash: result.hash,
        compactRevision: BigInt(result.compactRevision),
        // A negative revision stands for the newest one, and etcd echoes it.
        hashRevision: revision < 0n ? revision : BigInt(result.hashRevision),
      };
    },
  },
  // This method is `encoded` so that gigabytes can pass through one reused buffer.
  snapshot: encoded(decoderOf(SnapshotRequestSchema), {
    access: "admin",
    needsNoQuorum: true,
    // A snapshot discloses all keys, values and password hashes, so it is audited like a write.
    effect: "write",
    audit: () => ({ keys: [{ use: "read", key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) }] }),
    onLearner: true,
    whileBehind: true,
    // A snapshot's contents are fixed when it begins, so the stream needs no leader.
    withoutLeader: "stream_continues",
    handle(_, { snapshots, call, member: { impairments: { turnsAway, outage } } }) {
      // The data of a member that is behind is outdated, so it is given out only while no other member may have more.
      if (turnsAway) throw ApiError[outage!.error];
      return snapshots.send(call);
    },
  }),
  // A call without a deadline times out, whereas etcd waits forever.
  moveLeader: {
    access: "admin",
    effect: "write",
    audit: ({ targetID }) => ({ about: { member: idText(targetID) } }),
    omitsHeader: true,
    async handle({ targetID }, { member }) {
      await completion(fromTransfer, (settle) => member.moveLeader(targetID, settle));
      return {};
    },
  },
  downgrade: {
    access: "admin",
    effect: ({ action }) => action === DowngradeAction.VALIDATE ? "read" : "write",
    audit: ({ action, version }) => ({ about: { action: DowngradeAction[action], version } }),
    async handle({ action, version }, context) {
      const { versions } = context.member;
      await completion(fromDowngrade, (settle) => {
        if (action === DowngradeAction.VALIDATE) versions.validateDowngrade(version, settle);
        else if (action === DowngradeAction.ENABLE) versions.enableDowngrade(version, settle);
        else if (action === DowngradeAction.CANCEL) versions.cancelDowngrade(() => settle(undefined));
        else throw ApiError.UNKNOWN_METHOD;
      });
      return { version: shortVersion(versions.clusterVersion) };
    },
  },
});

function memberStatus(member: Member): MessageInitShape<typeof StatusResponseSchema> {
  const { facade, databaseSizes, raftStatus: { leader, term, commitIndex, appliedIndex }, versions: { downgrade } } =
    member;
  return {
    version: ETCD_VERSION,
    dbSize: BigInt(Math.floor(databaseSizes.total)),
    // Never 0, as in etcd: JSON would omit the field, and scripts read it and divide by it.
    dbSizeInUse: BigInt(Math.max(Math.floor(databaseSizes.inUse), 1)),
    dbSizeQuota: BigInt(facade.usage.quotaLimit),
    leader,
    raftIndex: BigInt(commitIndex),
    raftTerm: BigInt(term),
    raftAppliedIndex: BigInt(appliedIndex),
    errors: [
      ...leader === 0n ? [ApiError.NO_LEADER.message] : [],
      ...facade.alarms.map(({ memberId, name }) => `memberID:${memberId} alarm:${name}`),
      ...statusErrorsOf(member.conditions),
    ],
    isLearner: member.isLearner,
    storageVersion: member.storageVersion,
    downgradeInfo: downgrade?.isEnabled ? { enabled: true, targetVersion: downgrade.targetVersion } : {},
  };
}

/**
 * Reads the alarms without a proposal. `endpoint health` lists them, and a caller without a user must not cause a WAL
 * entry.
 */
async function readAlarms(
  type: number,
  { facade, call }: WriteContext,
): Promise<MessageInitShape<typeof AlarmResponseSchema>> {
  const alarms = await facade.access.readAlarms(type, call);
  if (typeof alarms === "string") throw fromMember(alarms);
  return { alarms: alarms.map(({ memberId, type }) => ({ memberID: memberId, alarm: type })) };
}
