/** keelson.v1.Namespaces, and the errors of requests that a namespace refuses. */
import type { OwnReason } from "../../base/errors/reasons.ts";
import { create, type DescMessage, type MessageInitShape, type MessageShape, toBinary } from "@bufbuild/protobuf";
import { concatBytes, latin1, prefixEnd } from "../../base/bytes.ts";
import { limitFields, type Limits, limitsFrom, NO_LIMITS } from "../../base/namespace_limits.ts";
import {
  type CheckPlanRequest,
  CheckPlanRequestSchema,
  CheckPlanResponseSchema,
  type NamespaceChildSchema,
  NamespaceCreateRequestSchema,
  NamespaceDeleteRequestSchema,
  NamespaceGetRequestSchema,
  NamespaceListRequestSchema,
  NamespaceListResponseSchema,
  NamespaceResponseSchema,
  type NamespaceSchema,
  NamespaceUpdateChildRequestSchema,
  type NamespaceUpdateRequest,
  NamespaceUpdateRequestSchema,
  NamespaceUsageRequestSchema,
  NamespaceUsageResponseSchema,
  type NamespaceUsageSchema,
} from "../../gen/keelson/v1/namespace_pb.ts";
import {
  type Caller,
  type Changed,
  type Measures,
  type Namespace,
  NamespaceError,
  type NamespaceProblem,
  type NamespaceRefusal,
  NO_LOAD,
  type StateFacade,
  type Tenant,
} from "../../member/mod.ts";
import { ownError, type RpcError, tryLater, type UnaryCall } from "../../transport/rpc/call/mod.ts";
import { fromApply, fromMember } from "../errors.ts";
import { replyWithHeader } from "../header.ts";
import { decodeMessage } from "../request.ts";
import type { Access, ServiceMethod } from "../service.ts";

/** Children in one response. */
const CHILDREN_PAGE_MAX = 1000;

/** Parts and leases of one plan: twice the children that a namespace keeps apart. */
const PLAN_PARTS_MAX = 20_000;
const PLAN_KEYS_SIZE_MAX = 16 * 1024 * 1024;

const PROBLEM_REASONS: Readonly<Record<NamespaceProblem, OwnReason>> = {
  invalid: "INVALID_REQUEST",
  exists: "NAMESPACE_EXISTS",
  not_found: "NAMESPACE_NOT_FOUND",
  conflict: "NAMESPACE_CONFLICT",
  contended: "NAMESPACE_CONTENDED",
};

export function fromRefusal({ cause, text: detail, waitMs }: NamespaceRefusal): RpcError {
  if (cause === "reserved") return fromApply("permission_denied");
  if (waitMs > 0) return tryLater("NAMESPACE_RATE_LIMIT_EXCEEDED", { detail, waitMs });
  if (cause === "readOnly") return ownError("NAMESPACE_READ_ONLY", { detail });
  if (cause === "share") return ownError("NAMESPACE_SHARE_EXCEEDED", { detail });
  return ownError("NAMESPACE_QUOTA_EXCEEDED", { detail, metadata: { limit: cause } });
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
    access: Access = "admin",
  ): ServiceMethod => ({
    kind: "unary",
    path: `/keelson.v1.Namespaces/${name}`,
    access,
    handle: async (call, bytes, caller) => {
      // A copy, since the request outlives this call of the handler.
      const response = await respond(decodeMessage(requestSchema, bytes.slice()), { caller, call }).catch(rethrow);
      replyWithHeader(call, facade, 0, [toBinary(responseSchema, create(responseSchema, response))]);
    },
  });
  const responseOf = ({ namespace, warnings }: Changed) => ({
    namespace: messageOf(namespace, namespaces.measures()),
    warnings,
  });
  return [
    method("Create", NamespaceCreateRequestSchema, NamespaceResponseSchema, async (request, changer) => {
      const { name, prefix, each: isEach } = request;
      const limits = { ...NO_LIMITS, ...limitsFrom(({ name }) => request.limits?.[name]) };
      return responseOf(await namespaces.create(changer, { name, prefix, isEach, limits, children: [] }));
    }),
    method("List", NamespaceListRequestSchema, NamespaceListResponseSchema, async () => {
      const stored = await namespaces.list(), measures = namespaces.measures();
      return {
        namespaces: stored.flatMap(({ namespace }) => namespace === undefined ? [] : [messageOf(namespace, measures)]),
        ignored: stored.flatMap(({ name, ignoredFor }) =>
          ignoredFor === undefined ? [] : [{ name, reason: ignoredFor }]
        ),
      };
    }),
    method("Get", NamespaceGetRequestSchema, NamespaceResponseSchema, async (request) => {
      const namespace = await namespaces.get(request.name), measures = namespaces.measures();
      const [children, hasMoreChildren] = pageOf(
        namespace.children(),
        measures,
        request.childrenAfter,
        request.childrenLimit,
      );
      return { namespace: messageOf(namespace, measures), children, hasMoreChildren };
    }),
    method("Update", NamespaceUpdateRequestSchema, NamespaceResponseSchema, async (request, changer) => {
      return responseOf(await namespaces.update(changer, request.name, updatedLimits(request)));
    }),
    method("UpdateChild", NamespaceUpdateChildRequestSchema, NamespaceResponseSchema, async (request, changer) => {
      const { update = create(NamespaceUpdateRequestSchema), child, reset } = request;
      const changed = await namespaces.updateChild(changer, update.name, child, updatedLimits(update), reset);
      return { ...responseOf(changed), children: [childOf(changed.child, namespaces.measures())] };
    }),
    method(
      "Usage",
      NamespaceUsageRequestSchema,
      NamespaceUsageResponseSchema,
      async ({ prefix, after }, { caller }) => {
        const visible = await namespaces.visibleTo(caller, prefix);
        const [tenants, hasMore] = pageOf(visible, namespaces.measures(), after, 0);
        const { quotaLimit, quotaUsed } = facade.usage;
        return {
          tenants,
          hasMore,
          quotaBytes: BigInt(Math.max(0, quotaLimit)),
          quotaUsedBytes: BigInt(quotaUsed),
          mayMaintain: facade.access.checkAdmin(caller) === undefined,
        };
      },
      "user",
    ),
    method(
      "CheckPlan",
      CheckPlanRequestSchema,
      CheckPlanResponseSchema,
      (request, { caller, call }) => checkPlan(facade, caller, call, request),
      "user",
    ),
    method("Delete", NamespaceDeleteRequestSchema, NamespaceResponseSchema, async ({ name }, changer) => {
      const deleted = await namespaces.delete(changer, name);
      return deleted === undefined ? { namespace: { name } } : responseOf(deleted);
    }),
  ];
}

async function checkPlan(
  facade: StateFacade,
  caller: Caller,
  call: UnaryCall,
  { prefix, parts, leases, largestPutBytes }: CheckPlanRequest,
): Promise<MessageInitShape<typeof CheckPlanResponseSchema>> {
  // Every part gets its own copy of the prefix.
  if (Math.max(parts.length, leases.length) > PLAN_PARTS_MAX || prefix.length * parts.length > PLAN_KEYS_SIZE_MAX) {
    throw ownError("INVALID_REQUEST", { detail: "the plan has too many parts or leases to be checked" });
  }
  await facade.namespaceAdministration.catchUp();
  const denied = facade.access.checkRead(caller, prefix.length === 0 ? Uint8Array.of(0) : prefix, prefixEnd(prefix));
  if (denied !== undefined) throw fromApply(denied);
  const layout = facade.planCheck.layout(caller, prefix);
  if (parts.length === 0) return layout;
  const loads = parts.map((part) => {
    const load = { ...NO_LOAD, key: concatBytes([prefix, part.key]) };
    for (const name of Object.keys(NO_LOAD) as (keyof typeof NO_LOAD)[]) load[name] = Number(part[name]);
    return load;
  });
  const totals = { loads, leases: new Set(leases), largestPutSize: Number(largestPutBytes) };
  const { obstacles, warnings } = await facade.planCheck.judge(caller, call, totals);
  return { ...layout, obstacles: [...obstacles], warnings: [...warnings] };
}

/** The limits that the request sets: each is the only field of a oneof. */
export function updatedLimits(request: NamespaceUpdateRequest): Partial<Limits> {
  const oneofs = Object.values(request) as { readonly case?: string; readonly value?: bigint | boolean }[];
  return limitsFrom(({ name }) => oneofs.find((oneof) => oneof?.case === name)?.value);
}

function rethrow(error: unknown): never {
  if (!(error instanceof NamespaceError)) throw error;
  const { problem, message } = error;
  if (typeof problem === "string") throw ownError(PROBLEM_REASONS[problem], { detail: message });
  throw "apply" in problem ? fromApply(problem.apply) : fromMember(problem.member);
}

function messageOf(namespace: Namespace, measures: Measures): MessageInitShape<typeof NamespaceSchema> {
  const { definition: { name, prefix, isEach, limits }, isCounting, rest } = namespace;
  return {
    name,
    prefix,
    each: isEach,
    limits: limitFields(limits, "name", BigInt),
    usage: usageOf([...namespace.tenants()], measures, isEach ? undefined : rest),
    isCounting,
    childCount: BigInt(namespace.children().length),
  };
}

function childOf(tenant: Tenant, measures: Measures): MessageInitShape<typeof NamespaceChildSchema> {
  const { owner, prefix, limits, ownLimits } = tenant;
  return {
    name: owner.name,
    prefix,
    usage: usageOf([tenant], measures, tenant),
    limits: limitFields(limits, "name", BigInt),
    hasOwnLimits: ownLimits !== undefined,
    isParent: owner.isEach && prefix.length === owner.prefix.length,
  };
}

/** The sum over `tenants`, with the share of `sharer`. */
function usageOf(
  tenants: readonly Tenant[],
  { nowMs, shareOf, isShareExceeded }: Measures,
  sharer: Tenant | undefined,
): MessageInitShape<typeof NamespaceUsageSchema> {
  const sum = (valueOf: (tenant: Tenant) => number): bigint =>
    BigInt(Math.ceil(tenants.reduce((sum, tenant) => sum + valueOf(tenant), 0)));
  const share = sharer === undefined ? Infinity : shareOf(sharer);
  return {
    liveBytes: sum(({ liveSize }) => liveSize),
    keys: sum(({ keyCount }) => keyCount),
    historyBytes: sum(({ historySize }) => historySize),
    leases: sum(({ leaseCount }) => leaseCount),
    watchers: sum(({ watcherCount }) => watcherCount),
    requestsPerSecond: sum((tenant) => tenant.rate(nowMs)),
    storedBytes: sum(({ storedSize }) => storedSize),
    shareBytes: BigInt(share === Infinity ? 0 : share),
    isShareExceeded: sharer !== undefined && isShareExceeded(sharer),
  };
}

function pageOf(
  tenants: readonly Tenant[],
  measures: Measures,
  after: Uint8Array,
  wanted: number,
): [page: MessageInitShape<typeof NamespaceChildSchema>[], hasMore: boolean] {
  const limit = Math.min(wanted || CHILDREN_PAGE_MAX, CHILDREN_PAGE_MAX), afterId = latin1(after);
  const found = tenants.filter(({ id }) => id > afterId).sort((a, b) => a.id < b.id ? -1 : 1);
  return [found.slice(0, limit).map((tenant) => childOf(tenant, measures)), found.length > limit];
}
