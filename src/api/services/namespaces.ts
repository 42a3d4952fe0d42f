import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { concatBytes, latin1 } from "../../base/bytes.ts";
import type { OwnReason } from "../../base/errors/reasons.ts";
import { limitFields, type Limits, limitsFrom, NO_LIMITS } from "../../base/namespace_limits.ts";
import { keyText } from "../../base/text/key_text.ts";
import {
  type CheckPlanRequest,
  type CheckPlanResponseSchema,
  type NamespaceChildSchema,
  type NamespaceResponseSchema,
  Namespaces,
  type NamespaceSchema,
  type NamespaceUpdateRequest,
  NamespaceUpdateRequestSchema,
  type NamespaceUsageSchema,
} from "../../gen/keelson/v1/namespace_pb.ts";
import {
  type Changed,
  type Measures,
  type Namespace,
  NamespaceError,
  type NamespaceProblem,
  NO_LOAD,
  type StateFacade,
  type Tenant,
} from "../../member/mod.ts";
import { ownError } from "../../transport/rpc/call/mod.ts";
import { fromApply, fromMember } from "../errors.ts";
import type { MemberHost } from "../host.ts";
import { implement } from "../implement.ts";
import type { CallContext } from "../implementation.ts";

/** The maximum number of child namespaces in one response. */
const CHILDREN_PAGE_MAX = 1000;

/**
 * The limit on parts (groups of planned writes), and on leases, in a CheckPlan request. It is twice the number of child
 * namespaces that a namespace tracks.
 */
const PLAN_PARTS_MAX = 20_000;
const PLAN_KEYS_SIZE_MAX = 16 * 1024 * 1024;

const PROBLEM_REASONS: Readonly<Record<NamespaceProblem, OwnReason>> = {
  invalid: "INVALID_REQUEST",
  exists: "NAMESPACE_EXISTS",
  not_found: "NAMESPACE_NOT_FOUND",
  conflict: "NAMESPACE_CONFLICT",
  contended: "NAMESPACE_CONTENDED",
};

/** The audit log records at most this many bytes of a name or prefix. */
const AUDITED_SIZE_MAX = 1024;

const setUp = ({ member: { facade } }: MemberHost) => ({
  facade,
  headers: facade,
  namespaces: facade.namespaceAdministration,
});

export const namespacesService = implement(Namespaces, setUp, {
  create: {
    access: "admin",
    effect: "write",
    audit: ({ name, prefix, each, limits }) => ({
      about: {
        namespace: auditText(name),
        prefix: auditText(prefix),
        each: String(each),
        ...limitTexts(limitsFrom(({ name }) => limits?.[name])),
      },
    }),
    async handle({ name, prefix, each: isEach, limits: given }, { namespaces, caller, call }) {
      const limits = { ...NO_LIMITS, ...limitsFrom(({ name }) => given?.[name]) };
      const definition = { name, prefix, isEach, limits, children: [] };
      return responseOf(await namespaces.create({ caller, call }, definition).catch(rethrow), namespaces.measures());
    },
  },
  list: {
    access: "monitor",
    effect: "read",
    async handle(_, { namespaces }) {
      const stored = await namespaces.list().catch(rethrow);
      const measures = namespaces.measures();
      return {
        namespaces: stored.flatMap(({ namespace }) => namespace === undefined ? [] : [messageOf(namespace, measures)]),
        ignored: stored.flatMap(({ name, ignoredFor: reason }) => reason === undefined ? [] : [{ name, reason }]),
      };
    },
  },
  get: {
    access: "admin",
    effect: "read",
    audit: ({ name }) => ({ about: { namespace: auditText(name) } }),
    async handle({ name, childrenAfter, childrenLimit }, { namespaces }) {
      const namespace = await namespaces.get(name).catch(rethrow);
      const measures = namespaces.measures();
      const [children, hasMoreChildren] = pageOf(namespace.children(), measures, childrenAfter, childrenLimit);
      return { namespace: messageOf(namespace, measures), children, hasMoreChildren };
    },
  },
  update: {
    access: "admin",
    effect: "write",
    audit: (update) => ({ about: { namespace: auditText(update.name), ...limitTexts(updatedLimits(update)) } }),
    async handle(update, { namespaces, caller, call }) {
      const changed = await namespaces.update({ caller, call }, update.name, updatedLimits(update)).catch(rethrow);
      return responseOf(changed, namespaces.measures());
    },
  },
  updateChild: {
    access: "admin",
    effect: "write",
    audit: ({ update, child, reset }) => ({
      about: {
        namespace: update && auditText(update.name),
        child: auditText(child),
        reset: String(reset),
        ...update && limitTexts(updatedLimits(update)),
      },
    }),
    async handle({ update = create(NamespaceUpdateRequestSchema), child, reset }, { namespaces, caller, call }) {
      const limits = updatedLimits(update);
      const changed = await namespaces.updateChild({ caller, call }, update.name, child, limits, reset).catch(rethrow);
      const { namespace, warnings } = changed;
      const measures = namespaces.measures();
      return { namespace: messageOf(namespace, measures), warnings, children: [childOf(changed.child, measures)] };
    },
  },
  usage: {
    access: "user",
    effect: "read",
    async handle({ prefix, after }, { facade, namespaces, caller }) {
      const visible = await namespaces.visibleTo(caller, prefix).catch(rethrow);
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
  },
  checkPlan: {
    access: "user",
    effect: "read",
    audit: ({ prefix }) => ({ about: { prefix: auditText(prefix) } }),
    handle: (request, context) => checkPlan(request, context).catch(rethrow),
  },
  delete: {
    access: "admin",
    effect: "write",
    audit: ({ name }) => ({ about: { namespace: auditText(name) } }),
    async handle({ name }, { namespaces, caller, call }) {
      const deleted = await namespaces.delete({ caller, call }, name).catch(rethrow);
      return deleted === undefined ? { namespace: { name } } : responseOf(deleted, namespaces.measures());
    },
  },
});

function auditText(bytes: Uint8Array): string {
  return keyText(bytes.subarray(0, AUDITED_SIZE_MAX));
}

function limitTexts(limits: Partial<Limits>): Record<string, string> {
  const fields = Object.entries(limitFields(limits, "field", Number));
  return Object.fromEntries(fields.map(([field, value]) => [field, `${value}`]));
}

function responseOf(changed: Changed, measures: Measures): MessageInitShape<typeof NamespaceResponseSchema> {
  return { namespace: messageOf(changed.namespace, measures), warnings: changed.warnings };
}

async function checkPlan(
  { prefix, parts, leases, largestPutBytes }: CheckPlanRequest,
  { facade, caller, call }: CallContext & { readonly facade: StateFacade },
): Promise<MessageInitShape<typeof CheckPlanResponseSchema>> {
  // The prefix size times the number of parts is limited too, because every part gets its own copy of the prefix.
  if (Math.max(parts.length, leases.length) > PLAN_PARTS_MAX || prefix.length * parts.length > PLAN_KEYS_SIZE_MAX) {
    throw ownError("INVALID_REQUEST", { detail: "the plan has too many parts or leases to be checked" });
  }
  await facade.namespaceAdministration.catchUp();
  const denied = facade.access.checkPrefixRead(caller, prefix);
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

/** Returns only the limits that the request sets. Each has its own oneof, so that an unset limit differs from 0. */
function updatedLimits(request: NamespaceUpdateRequest): Partial<Limits> {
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
  const children = namespace.children();
  return {
    name,
    prefix,
    each: isEach,
    limits: limitFields(limits, "name", BigInt),
    usage: usageOf([...namespace.tenants()], measures, isEach ? undefined : rest),
    isCounting,
    childCount: BigInt(children.length),
    fullChildCount: BigInt(children.filter(isFull).length),
  };
}

function isFull({ limits, liveSize, keyCount, historySize }: Tenant): boolean {
  const reaches = (used: number, limit: number): boolean => limit > 0 && used >= limit;
  return reaches(liveSize, limits.bytes) || reaches(keyCount, limits.keys) || reaches(historySize, limits.historyBytes);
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

/**
 * Sums the usage of `tenants`. The quota share and shared leases cannot be summed, so they are reported only for a
 * single tenant, passed as `sharer`.
 */
function usageOf(
  tenants: readonly Tenant[],
  { nowMs, shareOf, isShareExceeded, sharedLeaseCountOf }: Measures,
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
    sharedLeases: BigInt(sharer === undefined ? 0 : sharedLeaseCountOf(sharer)),
  };
}

function pageOf(
  tenants: readonly Tenant[],
  measures: Measures,
  after: Uint8Array,
  wanted: number,
): [page: MessageInitShape<typeof NamespaceChildSchema>[], hasMore: boolean] {
  const limit = Math.min(wanted || CHILDREN_PAGE_MAX, CHILDREN_PAGE_MAX);
  const afterId = latin1(after);
  const found = tenants.filter(({ id }) => id > afterId).sort((a, b) => a.id < b.id ? -1 : 1);
  return [found.slice(0, limit).map((tenant) => childOf(tenant, measures)), found.length > limit];
}
