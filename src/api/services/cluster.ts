import type { MessageInitShape } from "@bufbuild/protobuf";
import { attempt } from "../../base/errors/attempt.ts";
import { type ClusterMember, idText, parseUrls } from "../../cluster/membership/mod.ts";
import { Cluster, type MemberSchema } from "../../gen/etcdserverpb/cluster_pb.ts";
import { type Member, type ReconfigurationSettle, shownToken } from "../../member/mod.ts";
import { ApiError, completion, fromMember, fromReconfiguration } from "../errors.ts";
import type { MemberHost } from "../host.ts";
import { implement } from "../implement.ts";
import type { CallContext } from "../implementation.ts";

const AUDITED_URLS_MAX = 8;

/**
 * As in etcd, this service's response headers have no revision. So `member` writes them instead of `StateFacade`, which
 * would add the current revision.
 */
const setUp = ({ member }: MemberHost) => ({ member, headers: member });

export const clusterService = implement(Cluster, setUp, {
  memberAdd: {
    access: "admin",
    effect: "write",
    audit: ({ peerURLs }) => ({ about: { peerURLs: withoutPasswords(peerURLs) } }),
    async handle({ peerURLs, isLearner }, context) {
      const urls = validUrls(peerURLs)?.sort();
      if (urls === undefined) throw ApiError.MEMBER_BAD_URLS;
      let ID = 0n;
      const members = await membersAfter(context, (member, settle) => ID = member.addMember(urls, isLearner, settle));
      return { member: { ID, peerURLs: urls, isLearner }, members };
    },
  },
  memberRemove: {
    access: "admin",
    effect: "write",
    audit: ({ ID }) => ({ about: { member: idText(ID) } }),
    async handle({ ID }, context) {
      return { members: await membersAfter(context, (member, settle) => member.removeMember(ID, settle)) };
    },
  },
  memberUpdate: {
    access: "admin",
    effect: "write",
    audit: ({ ID, peerURLs }) => ({ about: { member: idText(ID), peerURLs: withoutPasswords(peerURLs) } }),
    async handle({ ID, peerURLs }, context) {
      const urls = validUrls(peerURLs);
      // etcd accepts invalid URLs here, and then panics on every member that reads them.
      if (urls === undefined) {
        const isKnown = context.member.members.some(({ id }) => id === ID);
        throw isKnown ? ApiError.MEMBER_BAD_URLS : fromReconfiguration("member_not_found");
      }
      return { members: await membersAfter(context, (member, settle) => member.updateMember(ID, urls, settle)) };
    },
  },
  memberList: {
    access: "user",
    // A gRPC proxy calls this method for --endpoints-auto-sync-interval.
    servesProxies: true,
    servesSetup: true,
    effect: "read",
    whileBehind: true,
    async handle({ linearizable }, { member, call }) {
      if (linearizable) await completion(fromMember, (settle) => member.linearizableRead(settle, call));
      return { members: member.members.map(messageOf) };
    },
  },
  memberPromote: {
    access: "admin",
    effect: "write",
    audit: ({ ID }) => ({ about: { member: idText(ID) } }),
    async handle({ ID }, context) {
      return {
        members: await membersAfter(
          context,
          (member, settle) => member.promoteMember(ID, shownToken(context.call), settle),
        ),
      };
    },
  },
});

/** Makes a membership change, and returns the members right after it. Rejects with an RpcError. */
async function membersAfter(
  context: CallContext & { readonly member: Member },
  change: (member: Member, settle: ReconfigurationSettle) => void,
): Promise<MessageInitShape<typeof MemberSchema>[]> {
  const { member } = context;
  return await new Promise((resolve, reject) =>
    change(
      member,
      (members = [], error) => error ? reject(fromReconfiguration(error)) : resolve(members.map(messageOf)),
    )
  );
}

function messageOf(
  { id, name, peerUrls, clientUrls, isLearner }: ClusterMember,
): MessageInitShape<typeof MemberSchema> {
  return { ID: id, name, peerURLs: [...peerUrls], clientURLs: [...clientUrls], isLearner };
}

/** The normalized URLs, or undefined if there is none or one is invalid. etcd does not report the cause either. */
function validUrls(texts: readonly string[]): string[] | undefined {
  return texts.length === 0 ? undefined : attempt(() => texts.map((text) => parseUrls([text])[0].text));
}

function withoutPasswords(urls: readonly string[]): string[] {
  return urls.slice(0, AUDITED_URLS_MAX).map((url) => url.replace(/\/\/[^/]*@/, "//"));
}
