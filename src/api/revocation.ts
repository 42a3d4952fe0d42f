/** Implements the methods of keelson.v1.Auth on certificates. The members' client ports enforce what they record. */

import type { MessageInitShape } from "@bufbuild/protobuf";
import { utf8 } from "../base/bytes.ts";
import { GENERATION_MAX, parseSerial } from "../base/tls/revocations.ts";
import { nameOf } from "../cluster/membership/mod.ts";
import type {
  CertificateGenerationRequest,
  RevokeCertificatesRequest,
  RevokeCertificatesResponseSchema,
} from "../gen/keelson/v1/auth_pb.ts";
import { type Clock, sleep } from "../io/clock.ts";
import { ChangeError, type Member, NAME_SIZE_MAX } from "../member/mod.ts";
import { ownError } from "../transport/rpc/call/mod.ts";
import { fromRead } from "./errors.ts";

/** How long the other members get to confirm a revocation, and how often each is asked. */
const CONFIRMATION_MS_MAX = 2000;
const CONFIRMATION_INTERVAL_MS = 50;

interface RevocationHost {
  readonly member: Member;
  readonly clock: Clock;
}

export async function revokeCertificates(
  request: RevokeCertificatesRequest,
  host: RevocationHost,
): Promise<MessageInitShape<typeof RevokeCertificatesResponseSchema>> {
  const problem = problemOf(request);
  if (problem !== undefined) throw ownError("REVOCATION_INVALID", { detail: problem });
  const ignoring = host.member.membersIgnoringRevocations;
  if (ignoring.length > 0) throw ownError("REVOCATION_NEEDS_UPGRADE", { detail: ignoring.join(", ") });
  const revocation = await record(request, host.member).catch(throwAsStatus);
  const unconfirmed = await unconfirmedMembers(host);
  return { revocation, unconfirmedMembers: unconfirmed, unknownMembers: host.member.membersOfUnknownRelease };
}

/** The member must have caught up. */
export async function certificateGeneration(
  { user, issuedGeneration }: CertificateGenerationRequest,
  { revokedCertificates }: Member,
): Promise<{ generation: number; highestGeneration: number }> {
  if (issuedGeneration > 0) {
    const problem = problemOf({ serial: "", user, generation: issuedGeneration });
    if (problem !== undefined) throw ownError("REVOCATION_INVALID", { detail: problem });
    await revokedCertificates.recordIssued(user, issuedGeneration).catch(throwAsStatus);
  }
  return {
    generation: revokedCertificates.generationOf(user),
    highestGeneration: revokedCertificates.highestGenerationOf(user),
  };
}

function throwAsStatus(error: unknown): never {
  throw error instanceof ChangeError ? fromRead(error.reason) : error;
}

function problemOf(
  { serial, user, generation }: Pick<RevokeCertificatesRequest, "serial" | "user" | "generation">,
): string | undefined {
  if ((serial === "") === (user === "")) return "name either a serial number or a user";
  if (utf8(user).length > NAME_SIZE_MAX) return `a user name has at most ${NAME_SIZE_MAX} bytes`;
  if (serial === "") {
    return generation >= 1 && generation <= GENERATION_MAX
      ? undefined
      : `a user needs a generation between 1 and ${GENERATION_MAX}`;
  }
  if (generation > 0) return "only a user has a generation";
  return parseSerial(serial) === undefined ? "the serial number is not hexadecimal" : undefined;
}

async function record(
  request: RevokeCertificatesRequest,
  member: Member,
): Promise<{ serial: string } | { user: string; generation: number }> {
  const { user } = request;
  const { revokedCertificates } = member;
  if (user === "") {
    const serial = parseSerial(request.serial)!;
    await revokedCertificates.addSerial(serial);
    return { serial };
  }
  await revokedCertificates.raiseGeneration(user, request.generation);
  return { user, generation: revokedCertificates.generationOf(user) };
}

/** Waits until the other members have applied what this one has. Returns the names of those that have not. */
async function unconfirmedMembers({ member, clock }: RevocationHost): Promise<string[]> {
  const { appliedIndex } = member.raftStatus;
  const endMs = clock.monotonicMs() + CONFIRMATION_MS_MAX;
  const confirms = async (id: bigint): Promise<boolean> => {
    for (;; await sleep(clock, CONFIRMATION_INTERVAL_MS)) {
      const state = await member.stateOf(id);
      if (state === undefined) return false;
      if (state.appliedIndex >= appliedIndex) return true;
      if (clock.monotonicMs() >= endMs) return false;
    }
  };
  const names = await Promise.all(member.members.map(async (one) => await confirms(one.id) ? [] : [nameOf(one)]));
  return names.flat().sort();
}
