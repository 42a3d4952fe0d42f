/** What operators are told of disks that cannot serve together, and what they can do. `status` fails on each of these texts. */

import { CONFLICT_PREFIX, isBehind, quorumOf, RECOVERY_REVISION_BUMP } from "../membership/mod.ts";
import { type Decision, namesOf, wait } from "./decision.ts";
import { type DataDisk, isFreshRestore, serves, type Sides, votersOf } from "./sides.ts";

/** The hold is recorded with this text, so the revisions in it are those of that moment. */
export function hold({ own, otherSide, view: { commands } }: Sides, why: string): Decision {
  const { name, peerUrl, revision } = own;
  // The other side may have been restored or recovered itself, and clients have then seen revisions far above these.
  const lead = Math.max(0, ...otherSide.map((other) => other.revision - revision));
  const bump = lead > 0 ? ` --bump-revision ${lead + RECOVERY_REVISION_BUMP}` : "";
  const keep = isFreshRestore(own)
    ? `stop the other members and run there: ${commands.resolve} --keep`
    : `stop all members, run there: ${commands.recover}${bump}, and start ${name} first`;
  const reason = `${CONFLICT_PREFIX}${name} at ${peerUrl} is held at revision ${revision}, because ${why}. ` +
    `To give up the data of ${name}, move its data directory away or run there: ${commands.resolve} --discard. ` +
    `To keep it and give up the other, ${keep}`;
  return { kind: "hold", lasts: "disk", reason };
}

/** Takes no part in Raft until the next decision. */
export function pause({ own: { name, peerUrl, revision } }: Sides, why: string): Decision {
  const reason = `${CONFLICT_PREFIX}${name} at ${peerUrl} waits at revision ${revision}, because ${why}`;
  return { kind: "hold", lasts: "round", reason };
}

/** Takes no part in Raft until the process is restarted. */
export function stop(why: string): Decision {
  return { kind: "hold", lasts: "process", reason: CONFLICT_PREFIX + why };
}

/** "db1, db2 (cluster 3f2a, revision 40)" */
export function describe(disks: readonly DataDisk[]): string {
  const revision = Math.max(...disks.map(({ revision }) => revision));
  return `${namesOf(disks)} (cluster ${disks[0].history.clusterId}, revision ${revision})`;
}

/** What a member that continues has to say of the others, and of its floor. */
export function noteConflicts(sides: Sides): Decision[] {
  const { own, copies, otherSide, held } = sides;
  const { true: serving, false: idle } = Object.groupBy(otherSide, (disk) => `${serves(disk)}` as const);
  return [
    ...copies.map(({ name, peerUrl }) => `${name} at ${peerUrl} has a copy of the data directory of ${own.name}`),
    serving &&
    `other data is served by ${locate(serving)}; stop all members of the side to give up, and start them again`,
    idle && `other data is kept, but not served, by ${locate(idle)}`,
    // The hold of release 0.2.0 does not name its disk.
    ...held.map(({ name, peerUrl, supersededBy }) => {
      const text = supersededBy!.replace(CONFLICT_PREFIX, "");
      return text.includes(` at ${peerUrl} is held`) ? text : `${name} at ${peerUrl} is held: ${text}`;
    }),
    floorText(sides),
  ].flatMap((text) => text ? wait(CONFLICT_PREFIX + text) : []);
}

/** A member that merely lags is below the floor too. It takes a whole quorum below it to prove that disks were reverted. */
function floorText({ own, ownSide, view: { witnesses, commands } }: Sides): string | undefined {
  if ([own, ...ownSide].some(serves)) return undefined;
  const voters = votersOf(own);
  // A peer that is ahead may have been reverted too, so the witness with the most entries is named.
  for (const { name, revision, log } of witnesses.toSorted((a, b) => b.log.commit - a.log.commit)) {
    const behind = [own, ...ownSide].filter((disk) => voters.includes(disk.memberId) && isBehind(disk.log, log));
    if (!behind.includes(own) || behind.length < quorumOf(voters.length)) continue;
    return `${
      locate(behind)
    } elect no leader at revision ${own.revision}, because their disks have lost entries that ` +
      `${name} has, up to revision ${revision}. Start a member that has them, or stop all members, run on the one with ` +
      `the newest data: ${commands.recover}, and start it first`;
  }
  return undefined;
}

function locate(disks: readonly DataDisk[]): string {
  return disks.map(({ name, peerUrl }) => `${name} at ${peerUrl}`).sort().join(", ");
}
