import { Cluster } from "../../client/messages/mod.ts";
import { requireMembers, type Session } from "../../connection/mod.ts";
import { CommandError, failed, type Invocation } from "../../terminal/command_line/mod.ts";
import { parseMemberId } from "./numbers.ts";

/**
 * Matches an argument that is taken as a member ID without a lookup in the member list. Shorter hexadecimal words, such
 * as "a" or "db1", are far more likely to be names than IDs.
 */
const LIKELY_ID = /^[0-9a-f]{12,16}$/i;

/**
 * Reads the argument that names a member, and returns a function that resolves it to an ID. `keelson` takes an ID or a
 * name. etcdctl takes only an ID, and throws the error from `refuse` before it connects. All errors are CommandErrors.
 */
export function memberNamed(
  { arguments: [text], console }: Invocation,
  refuse?: (reason: string) => CommandError,
): (session: Session) => Promise<bigint> {
  if (console.program !== "keelson" || LIKELY_ID.test(text)) {
    const id = parseMemberId(text, refuse);
    return () => Promise.resolve(id);
  }
  return async (session) => {
    const { members } = requireMembers(await session.call(Cluster.memberList, { linearizable: true }));
    const found = members.filter(({ ID, name }) => (name !== "" && name === text) || ID.toString(16) === text);
    if (found.length === 1) return found[0].ID;
    const list = members.map(({ ID, name }) => `  ${ID.toString(16)}  ${name}`).join("\n");
    const problem = found.length === 0
      ? "etcdserver: member not found"
      : `several members are named ${JSON.stringify(text)}`;
    throw failed(`${problem}\nPass the ID or the name of one of these:\n${list}`);
  };
}
