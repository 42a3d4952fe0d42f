/** keelson.v1.Namespaces, and the errors of requests that a namespace refuses. */
import { create, type DescMessage, type MessageInitShape, type MessageShape, toBinary } from "@bufbuild/protobuf";
import { latin1 } from "../../base/bytes.ts";
import {
  NamespaceCreateRequestSchema,
  NamespaceDeleteRequestSchema,
  type NamespaceGetRequest,
  NamespaceGetRequestSchema,
  NamespaceListRequestSchema,
  NamespaceListResponseSchema,
  NamespaceResponseSchema,
  type NamespaceSchema,
  NamespaceUpdateRequestSchema,
  type NamespaceUsageSchema,
} from "../../gen/keelson/v1/namespace_pb.ts";
import {
  type Caller,
  type Namespace,
  NamespaceError,
  type NamespaceProblem,
  type NamespaceRefusal,
  type NamespaceUsage,
  type StateFacade,
} from "../../member/mod.ts";
import { Code, RpcError, tryLater, type UnaryCall } from "../../transport/rpc/call/mod.ts";
import { fromApply, fromMember } from "../errors.ts";
import { replyWithHeader } from "../header.ts";
import { decodeMessage } from "../request.ts";
import type { ServiceMethod } from "../service.ts";

/** Children in one response. */
const CHILDREN_PAGE_MAX = 1000;

const CODES: Readonly<Record<NamespaceProblem, Code>> = {
  invalid: Code.INVALID_ARGUMENT,
  exists: Code.ALREADY_EXISTS,
  not_found: Code.NOT_FOUND,
  conflict: Code.FAILED_PRECONDITION,
  contended: Code.ABORTED,
};

export function fromRefusal({ reason, text, waitMs }: NamespaceRefusal): RpcError {
  if (reason === "reserved") return fromApply("permission_denied");
  if (reason === "requestsPerSecond") {
    return tryLater(`keelson: namespace rate limit exceeded: ${text}; retry later`, waitMs);
  }
  return new RpcError(Code.RESOURCE_EXHAUSTED, `keelson: namespace quota exceeded: ${text}`);
}

export function namespacesService(facade: StateFacade): ServiceMethod[] {
  const namespaces = facade.namespaceAdministration;
  const method = <Request extends DescMessage, Response extends DescMessage>(
    name: string,
    requestSchema: Request,
    responseSchema: Response,
    respond: (
      request: MessageShape<Request>,
      changer: { readonly caller: Caller; readonly call: UnaryCall },
    ) => Promise<MessageInitShape<Response>>,
  ): ServiceMethod => ({
    kind: "unary",
    path: `/keelson.v1.Namespaces/${name}`,
    access: "admin",
    handle: async (call, bytes, caller) => {
      // A copy, since the request outlives this call of the handler.
      const response = await respond(decodeMessage(requestSchema, bytes.slice()), { caller, call }).catch(rethrow);
      replyWithHeader(call, facade, 0, [toBinary(responseSchema, create(responseSchema, response))]);
    },
  });
  return [
    method("Create", NamespaceCreateRequestSchema, NamespaceResponseSchema, async (request, changer) => {
      const { name, prefix, each, limits: given } = request;
      const limits = {
        bytes: Number(given?.bytes ?? 0),
        keys: Number(given?.keys ?? 0),
        requestsPerSecond: Number(given?.requestsPerSecond ?? 0),
      };
      return { namespace: messageOf(await namespaces.create(changer, { name, prefix, isEach: each, limits })) };
    }),
    method("List", NamespaceListRequestSchema, NamespaceListResponseSchema, async () => {
      const stored = await namespaces.list();
      return {
        namespaces: stored.flatMap(({ namespace }) => namespace === undefined ? [] : [messageOf(namespace)]),
        ignored: stored.flatMap(({ name, ignoredFor }) =>
          ignoredFor === undefined ? [] : [{ name, reason: ignoredFor }]
        ),
      };
    }),
    method("Get", NamespaceGetRequestSchema, NamespaceResponseSchema, async (request) => {
      const namespace = await namespaces.get(request.name);
      return { namespace: messageOf(namespace), ...pageOfChildren(namespace, request) };
    }),
    method("Update", NamespaceUpdateRequestSchema, NamespaceResponseSchema, async (request, changer) => {
      const given = [request.newBytes, request.newKeys, request.newRequestsPerSecond];
      const limits = Object.fromEntries(given.flatMap((one) => one.case ? [[one.case, Number(one.value)]] : []));
      return { namespace: messageOf(await namespaces.update(changer, request.name, limits)) };
    }),
    method("Delete", NamespaceDeleteRequestSchema, NamespaceResponseSchema, async ({ name }, changer) => {
      const deleted = await namespaces.delete(changer, name);
      return { namespace: deleted === undefined ? { name } : messageOf(deleted) };
    }),
  ];
}

function rethrow(error: unknown): never {
  if (!(error instanceof NamespaceError)) throw error;
  const { problem, message } = error;
  if (typeof problem === "string") throw new RpcError(CODES[problem], `keelson: ${message}`);
  throw "apply" in problem ? fromApply(problem.apply) : fromMember(problem.member);
}

function messageOf({ definition, usage, isCounting, childCount }: Namespace): MessageInitShape<typeof NamespaceSchema> {
  const { name, prefix, isEach, limits: { bytes, keys, requestsPerSecond } } = definition;
  return {
    name,
    prefix,
    each: isEach,
    limits: { bytes: BigInt(bytes), keys: BigInt(keys), requestsPerSecond: BigInt(requestsPerSecond) },
    usage: usageOf(usage),
    isCounting,
    childCount: BigInt(childCount),
  };
}

function usageOf({ liveSize, keyCount, historySize }: NamespaceUsage): MessageInitShape<typeof NamespaceUsageSchema> {
  return { liveBytes: BigInt(liveSize), keys: BigInt(keyCount), historyBytes: BigInt(historySize) };
}

function pageOfChildren(
  namespace: Namespace,
  { childrenAfter, childrenLimit }: NamespaceGetRequest,
): Pick<MessageInitShape<typeof NamespaceResponseSchema>, "children" | "hasMoreChildren"> {
  if (!namespace.definition.isEach) return {};
  const after = latin1(childrenAfter);
  const limit = Math.min(childrenLimit || CHILDREN_PAGE_MAX, CHILDREN_PAGE_MAX);
  const found = [...namespace.tenants()].filter(({ id, isEmpty }) => !isEmpty && id > after)
    .sort((a, b) => a.id < b.id ? -1 : 1);
  return {
    children: found.slice(0, limit).map((child) => ({ prefix: child.prefix, usage: usageOf(child) })),
    hasMoreChildren: found.length > limit,
  };
}
