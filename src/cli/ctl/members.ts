/** Implements the `member` commands. */

import { Cluster } from "../../client/messages/mod.ts";
import { parseUrls } from "../../cluster/membership/mod.ts";
import { badArguments, type Invocation, readInput } from "../../terminal/command_line/mod.ts";
import { quotedText } from "../../terminal/output/mod.ts";
import { isSerializable } from "./keys.ts";
import { memberNamed } from "./member_names.ts";
import { openSession } from "../../connection/mod.ts";

export async function addMember(invocation: Invocation): Promise<void> {
  const { arguments: args, flags, console } = invocation;
  if (args.length < 1) throw badArguments("member name not provided");
  if (args.length > 1) {
    const urls = args.filter((text) => /^http/i.test(text));
    throw badArguments(`too many arguments${urls.map((url) => `, did you mean --peer-urls=${url}`).join("")}`);
  }
  const [name] = args;
  const urls = flags.string("peer-urls");
  const peerURLs = peerUrlsOf(urls);
  const session = await openSession(invocation);
  const request = { peerURLs, isLearner: flags.boolean("learner") };
  const response = await session.call(Cluster.memberAdd, request);
  session.show("memberAdd", { response });
  if (session.display.format === "simple") {
    const members = response.members.flatMap((member) =>
      member.peerURLs.map((url) => `${member.ID === response.member?.ID ? name : member.name}=${url}`)
    );
    console.out(
      `\nETCD_NAME=${quotedText(name)}\n` +
        `ETCD_INITIAL_CLUSTER=${quotedText(members.join(","))}\n` +
        `ETCD_INITIAL_ADVERTISE_PEER_URLS=${quotedText(urls)}\n` +
        `ETCD_INITIAL_CLUSTER_STATE="existing"\n`,
    );
  }
}

export async function removeMember(invocation: Invocation): Promise<void> {
  const findId = memberOf(invocation);
  const session = await openSession(invocation);
  const id = await findId(session);
  const response = await session.call(Cluster.memberRemove, { ID: id });
  session.show("memberChange", { response, id, verb: "removed from" });
}

export async function updateMember(invocation: Invocation): Promise<void> {
  const findId = memberOf(invocation);
  const peerURLs = peerUrlsOf(invocation.flags.string("peer-urls"));
  const session = await openSession(invocation);
  const id = await findId(session);
  const response = await session.call(Cluster.memberUpdate, { ID: id, peerURLs });
  session.show("memberChange", { response, id, verb: "updated in" });
}

export async function promoteMember(invocation: Invocation): Promise<void> {
  const findId = memberOf(invocation);
  const session = await openSession(invocation);
  const id = await findId(session);
  const response = await session.call(Cluster.memberPromote, { ID: id });
  session.show("memberChange", { response, id, verb: "promoted in" });
}

export async function listMembers(invocation: Invocation): Promise<void> {
  const linearizable = !isSerializable(invocation.flags.string("consistency"));
  const session = await openSession(invocation, { isDiagnosing: true });
  session.show("memberList", { response: await session.call(Cluster.memberList, { linearizable }) });
}

function memberOf(invocation: Invocation): ReturnType<typeof memberNamed> {
  if (invocation.arguments.length !== 1) throw badArguments("member ID is not provided");
  return memberNamed(invocation);
}

/** Splits a list of peer URLs. Throws a CommandError if it is empty or one is invalid. */
function peerUrlsOf(text: string): string[] {
  if (text === "") throw badArguments("member peer urls not provided");
  const urls = text.split(",");
  readInput(() => parseUrls(urls));
  return urls;
}
