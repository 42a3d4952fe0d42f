import { concatBytes, uint64Bytes, utf8 } from "../../base/bytes.ts";
import { jsonString } from "../../base/text/go_syntax.ts";
import { parseInteger } from "../../base/text/scalars.ts";
import { idFromValue, jsonStrings, parseWithIds } from "./json.ts";

export interface ClusterMember {
  readonly id: bigint;
  /** Empty until the member has started and published itself. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly isLearner: boolean;
}

/** SHA-1, passed in since this module has no cryptography of its own. */
export type Sha1 = (data: Uint8Array) => Uint8Array;

/**
 * The id of a member that bootstraps a cluster: a hash of its peer URLs and the cluster token (etcd's derivation,
 * frozen).
 */
export function bootstrapMemberId(peerUrls: readonly string[], clusterToken: string, sha1: Sha1): bigint {
  return firstUint64(sha1(utf8([...peerUrls].sort().join("") + clusterToken)));
}

/** The id of a cluster: a hash of the ids of the members that bootstrap it (etcd's derivation, frozen). */
export function bootstrapClusterId(memberIds: readonly bigint[], sha1: Sha1): bigint {
  const sorted = [...memberIds].sort((a, b) => (a < b ? -1 : a > b ? 1 : 0));
  return firstUint64(sha1(concatBytes(sorted.map(uint64Bytes))));
}

/** The member as etcd writes it into conf change entries and its `members` bucket (frozen). */
export function memberJson(member: ClusterMember): string {
  return `{${memberFields(member)}}`;
}

/** Encodes a list of members as etcd sends it to peers (frozen). */
export function membersJson(members: readonly ClusterMember[]): string {
  return members.length === 0 ? "null" : `[${members.map(memberJson).join(",")}]`;
}

/** Encodes the context of a conf change that promotes a learner. The member's other fields are not read (frozen). */
export function promotionJson(id: bigint): string {
  return `{"id":${id},"peerURLs":null,"isPromote":true}`;
}

function memberFields(member: ClusterMember): string {
  const fields = [`"id":${member.id}`, `"peerURLs":${jsonStrings(member.peerUrls)}`];
  if (member.isLearner) fields.push(`"isLearner":true`);
  if (member.name !== "") fields.push(`"name":${jsonString(member.name)}`);
  if (member.clientUrls.length > 0) fields.push(`"clientURLs":${jsonStrings(member.clientUrls)}`);
  return fields.join(",");
}

/** The description of a member in a conf change. */
export interface ChangeContext {
  readonly member: ClusterMember;
  /** True if the change promotes an existing learner to a voter. */
  readonly isPromote: boolean;
}

/** Reads what `memberJson` (or etcd) wrote. Throws SyntaxError. */
export function memberFromJson(json: string): ClusterMember {
  return changeContextFromJson(json).member;
}

/** Reads what `promotionJson` or `memberJson` (or etcd) wrote. Throws SyntaxError. */
export function changeContextFromJson(json: string): ChangeContext {
  const value = parseWithIds(json) as MemberValue;
  return { member: memberFromValue(value), isPromote: value.isPromote === true };
}

/** Reads what `membersJson` (or etcd) wrote. Throws SyntaxError. */
export function membersFromJson(json: string): ClusterMember[] {
  const values = parseWithIds(json) ?? [];
  if (!Array.isArray(values)) throw new SyntaxError(`not a list of members: ${json.slice(0, 200)}`);
  return values.map(memberFromValue);
}

/** A member as parsed from untrusted JSON, before validation. */
interface MemberValue {
  readonly id?: unknown;
  readonly name?: unknown;
  readonly peerURLs?: unknown;
  readonly clientURLs?: unknown;
  readonly isLearner?: unknown;
  readonly isPromote?: unknown;
}

function memberFromValue(value: MemberValue): ClusterMember {
  const id = idFromValue(value?.id);
  const name = value?.name ?? "";
  const peerUrls = value?.peerURLs ?? [];
  const clientUrls = value?.clientURLs ?? [];
  if (id === undefined) throw new SyntaxError(`a member without an id: ${JSON.stringify(value)}`);
  if (typeof name !== "string" || !areTexts(peerUrls) || !areTexts(clientUrls)) {
    throw new SyntaxError(`a member without a name and URLs that are texts: ${JSON.stringify(value)}`);
  }
  return { id, name, peerUrls, clientUrls, isLearner: value.isLearner === true };
}

function areTexts(value: unknown): value is readonly string[] {
  return Array.isArray(value) && value.every((text) => typeof text === "string");
}

/** Raft reserves the two largest IDs for its storage messages, and 0 for "no member". */
const MEMBER_ID_MAX = 0xffff_ffff_ffff_fffdn;

export function isMemberId(id: bigint): boolean {
  return id !== 0n && id <= MEMBER_ID_MAX;
}

/** Ids in logs, file names and keys of the database: lower case hexadecimal without padding. */
export function idText(id: bigint): string {
  return id.toString(16);
}

/**
 * Reads an id as Go does: hexadecimal of 64 bits in any case, with or without padding. Returns undefined if it is
 * invalid.
 */
export function idFromText(text: string): bigint | undefined {
  const id = parseInteger(text, 16, "Uint");
  return typeof id === "bigint" ? id : undefined;
}

function firstUint64(digest: Uint8Array): bigint {
  return new DataView(digest.buffer, digest.byteOffset).getBigUint64(0);
}
