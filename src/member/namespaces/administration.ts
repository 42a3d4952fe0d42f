import { create, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import type { ApplyError } from "../../state/apply/mod.ts";
import { concatBytes, equalBytes, latin1, prefixEnd, startsWith } from "../../base/bytes.ts";
import { ALL_KEYS } from "../../base/key_spans.ts";
import type { Limits } from "../../base/namespace_limits.ts";
import type { Keyspace } from "../../state/keyspace/mod.ts";
import {
  Compare_CompareResult as CompareResult,
  Compare_CompareTarget as CompareTarget,
  type RequestOpSchema,
  TxnRequestSchema,
} from "../../gen/etcdserverpb/kv_pb.ts";
import type { Caller, MemberError, Settle } from "../common/mod.ts";
import type { Requests } from "../loop/mod.ts";
import {
  type ChildDefinition,
  definitionKey,
  DEFINITIONS_END,
  DEFINITIONS_PREFIX,
  encodeDefinition,
  type NamespaceDefinition,
  problemOf,
  quoted,
  sizeProblemOf,
  SLASH,
} from "./definition.ts";
import { type Directory, NAMESPACES_MAX, type StoredDefinition } from "./directory.ts";
import type { Measures, NamespaceGate } from "./gate.ts";
import type { Namespace } from "./namespace.ts";
import { overlap, spanReachesInto } from "./ranges.ts";
import type { Tenant } from "./tenant.ts";
import { commitmentWarnings, historyWarnings, reuseWarnings, unknownWarnings } from "./warnings.ts";

/** Maximum attempts at a change that races with other members. Each failed attempt means that another one succeeded. */
const ATTEMPTS_MAX = 64;

export interface NamespaceAdministrationParts {
  readonly gate: NamespaceGate;
  readonly requests: Pick<Requests, "linearizableRead">;
  readonly keyspace: Keyspace;
  /** This member compacts by age or by revisions. */
  readonly hasRetention: boolean;
  /** Proposes a transaction, also under NOSPACE. */
  readonly propose: (changer: Changer, txn: Uint8Array, settle: Settle) => void;
}

export type NamespaceProblem = "invalid" | "exists" | "not_found" | "conflict" | "contended";

export class NamespaceError extends Error {
  readonly problem: NamespaceProblem | { readonly apply: ApplyError } | { readonly member: MemberError };

  constructor(problem: NamespaceError["problem"], message = "") {
    super(message);
    this.name = "NamespaceError";
    this.problem = problem;
  }
}

/** The caller that requests a change of a namespace, and its call, which shows whether it still waits. */
export interface Changer {
  readonly caller: Caller;
  readonly call: { readonly isClosed: boolean };
}

export interface Changed {
  readonly namespace: Namespace;
  readonly warnings: string[];
}

type Operation = MessageInitShape<typeof RequestOpSchema>;

/**
 * Reads and changes namespace definitions. Except for `visibleTo` and `catchUp`, the caller must be root. Methods
 * report a failure by rejecting with a NamespaceError.
 */
export class NamespaceAdministration {
  readonly #parts: NamespaceAdministrationParts;
  /** This member makes one change at a time, or its own changes would invalidate each other. */
  #last: Promise<unknown> = Promise.resolve();

  constructor(parts: NamespaceAdministrationParts) {
    this.#parts = parts;
  }

  async list(): Promise<StoredDefinition[]> {
    await this.catchUp();
    return [...this.#parts.gate.directory.stored.values()];
  }

  async get(name: Uint8Array): Promise<Namespace> {
    await this.catchUp();
    return inEffect(this.#parts.gate.directory, name);
  }

  /**
   * Returns the tenants that overlap `prefix` and whose whole key range the caller may read, or monitor. They can include
   * children (subfolders of an `each` namespace) that store nothing.
   */
  async visibleTo(caller: Caller, prefix: Uint8Array): Promise<Tenant[]> {
    await this.catchUp();
    const { directory, permissions } = this.#parts.gate;
    const seesAll = permissions.mayMonitor(caller);
    const maySee = (prefix: Uint8Array): boolean =>
      seesAll || permissions.may(caller, "read", prefix, prefixEnd(prefix));
    const spans = seesAll ? ALL_KEYS : permissions.spansOf(caller, "read");
    for (const key of [prefix, ...spans.map(({ start }) => start), ...this.#parts.gate.sharingPrefixes()]) {
      const namespace = directory.find(key);
      if (namespace !== undefined && maySee(namespace.tenantPrefix(key))) namespace.release(namespace.obtain(key));
    }
    const isReached = (one: { readonly prefix: Uint8Array }): boolean =>
      overlap(one.prefix, prefix) && spans.some((span) => spanReachesInto(span, one.prefix));
    // If `prefix` names a child, the filter omits the namespace's `rest` tenant, which has no keys there.
    const own = directory.find(prefix)?.find(prefix);
    return directory.namespaces.filter(isReached).flatMap((namespace) => [...namespace.tenants()]).filter((tenant) =>
      (tenant === own || startsWith(tenant.prefix, prefix)) && isReached(tenant) && maySee(tenant.prefix)
    );
  }

  measures(): Measures {
    return this.#parts.gate.measures();
  }

  async create(changer: Changer, definition: NamespaceDefinition): Promise<Changed> {
    const { name, prefix } = definition;
    const operation = putOf(definition);
    await this.#change(changer, (directory) => {
      if (directory.stored.has(latin1(name))) {
        throw new NamespaceError("exists", `namespace ${quoted(name)} already exists`);
      }
      const other = directory.overlapping(prefix);
      if (other !== undefined) {
        const text = `namespace ${quoted(other.definition.name)} (prefix ${quoted(other.prefix)})`;
        throw new NamespaceError("conflict", `prefix ${quoted(prefix)} overlaps ${text}`);
      }
      if (directory.stored.size < NAMESPACES_MAX) return operation;
      throw new NamespaceError("conflict", `a cluster has at most ${NAMESPACES_MAX} namespaces`);
    });
    const { namespace, warnings } = this.#changed(name);
    return { namespace, warnings: [...warnings, ...reuseWarnings(namespace, this.#parts.keyspace)] };
  }

  async update(changer: Changer, name: Uint8Array, limits: Partial<Limits>): Promise<Changed> {
    await this.#change(changer, (directory) => {
      const { definition } = inEffect(directory, name);
      const children = limits.readOnly ? definition.children.map(withoutWriteException) : definition.children;
      return putOf({ ...definition, limits: { ...definition.limits, ...limits }, children });
    });
    return this.#changed(name);
  }

  /**
   * Sets a child's own limits. `child` is its full prefix or its name. `resets` drops its previous own limits first.
   */
  async updateChild(
    changer: Changer,
    name: Uint8Array,
    child: Uint8Array,
    given: Partial<Limits>,
    resets: boolean,
  ): Promise<Changed & { readonly child: Tenant }> {
    if (child.length === 0) throw new NamespaceError("invalid", "invalid namespace: the name of the child is empty");
    let childName = child;
    await this.#change(changer, (directory) => {
      const { definition, prefix } = inEffect(directory, name);
      if (!definition.isEach) throw new NamespaceError("conflict", `namespace ${quoted(name)} has no children`);
      childName = child.at(-1) === SLASH ? child : concatBytes([child, Uint8Array.of(SLASH)]);
      if (childName.length > prefix.length && startsWith(childName, prefix)) {
        childName = childName.subarray(prefix.length);
      }
      const before = definition.children.find(({ name }) => equalBytes(name, childName));
      const kept = resets ? undefined : before;
      const own = { ...kept, name: childName, limits: { ...kept?.limits, ...given } };
      return putOf({ ...definition, children: [...definition.children.filter((one) => one !== before), own] });
    });
    const changed = this.#changed(name);
    const { namespace } = changed;
    const tenant = namespace.obtain(concatBytes([namespace.prefix, childName]));
    namespace.release(tenant);
    return { ...changed, child: tenant };
  }

  /** Deletes a namespace's definition. Returns the namespace and any warnings, or undefined if it was not in effect. */
  async delete(changer: Changer, name: Uint8Array): Promise<Changed | undefined> {
    let namespace = undefined as Namespace | undefined;
    await this.#change(changer, (directory) => {
      namespace = storedAs(directory, name).namespace;
      return { request: { case: "requestDeleteRange", value: { key: definitionKey(name) } } };
    });
    return namespace && { namespace, warnings: reuseWarnings(namespace, this.#parts.keyspace) };
  }

  #changed(name: Uint8Array): Changed {
    const { gate: { directory }, keyspace, hasRetention } = this.#parts;
    const namespace = inEffect(directory, name);
    return {
      namespace,
      warnings: [
        ...commitmentWarnings(directory.namespaces, keyspace),
        ...historyWarnings(namespace, hasRetention),
        ...unknownWarnings(namespace),
      ],
    };
  }

  #change(changer: Changer, decide: (directory: Directory) => Operation): Promise<void> {
    const done = this.#last.then(async () => {
      for (let attempt = 0; attempt < ATTEMPTS_MAX && !changer.call.isClosed; attempt++) {
        await this.catchUp();
        if (await this.#tryChange(changer, decide)) return;
      }
      throw new NamespaceError("contended", "namespaces are being changed by other clients; retry");
    });
    this.#last = done.catch(() => {});
    return done;
  }

  /**
   * Proposes the change as a transaction that succeeds only if no definition was written since `decide` saw the state,
   * and the affected one was not deleted. So two members cannot create namespaces that overlap.
   */
  #tryChange(changer: Changer, decide: (directory: Directory) => Operation): Promise<boolean> {
    const { directory } = this.#parts.gate;
    const operation = decide(directory);
    const { key } = operation.request!.value as { readonly key: Uint8Array };
    const seen = directory.stored.get(latin1(key.subarray(DEFINITIONS_PREFIX.length)))?.modRevision ?? 0;
    const modRevision = (result: CompareResult, revision: number) =>
      ({ result, target: CompareTarget.MOD, targetUnion: { case: "modRevision", value: BigInt(revision) } }) as const;
    const compare = [
      { key, ...modRevision(CompareResult.EQUAL, seen) },
      {
        key: DEFINITIONS_PREFIX,
        rangeEnd: DEFINITIONS_END,
        ...modRevision(CompareResult.LESS, directory.store.revision + 1),
      },
    ];
    const body = toBinary(TxnRequestSchema, create(TxnRequestSchema, { compare, success: [operation] }));
    return new Promise((resolve, reject) => {
      this.#parts.propose(changer, body, (outcome, error) => {
        if (outcome === undefined) reject(new NamespaceError({ member: error! }));
        else if (outcome.error !== undefined) reject(new NamespaceError({ apply: outcome.error }));
        else resolve(outcome.endRow > outcome.firstRow);
      });
    });
  }

  /** Resolves when the member has applied every acknowledged write, and its definitions are in effect. */
  async catchUp(): Promise<void> {
    await new Promise<void>((resolve, reject) =>
      this.#parts.requests.linearizableRead((error) =>
        error === undefined ? resolve() : reject(new NamespaceError({ member: error }))
      )
    );
    await this.#parts.gate.directory.loading;
  }
}

/** Removes a child's exemption from read-only mode, so that making a namespace read-only covers all its children. */
function withoutWriteException(child: ChildDefinition): ChildDefinition {
  const { readOnly, ...limits } = child.limits;
  return readOnly === 0 ? { ...child, limits } : child;
}

function putOf(given: NamespaceDefinition): Operation {
  const children = given.children.filter((child) =>
    Object.keys({ ...child.limits, ...child.unknownFields }).length > 0
  );
  const definition = { ...given, children };
  const problem = problemOf(definition);
  if (problem !== undefined) throw new NamespaceError("invalid", `invalid namespace: ${problem}`);
  const value = { key: definitionKey(definition.name), value: encodeDefinition(definition) };
  if (sizeProblemOf(value.value.length) !== undefined) {
    throw new NamespaceError("conflict", "too many children of this namespace have limits of their own");
  }
  return { request: { case: "requestPut", value } };
}

function storedAs(directory: Directory, name: Uint8Array): StoredDefinition {
  const stored = directory.stored.get(latin1(name));
  if (stored === undefined) throw new NamespaceError("not_found", `namespace ${quoted(name)} does not exist`);
  return stored;
}

function inEffect(directory: Directory, name: Uint8Array): Namespace {
  const { namespace, ignoredFor } = storedAs(directory, name);
  if (namespace !== undefined) return namespace;
  const text = `the definition of namespace ${quoted(name)} is ignored (${ignoredFor}); delete it and create it again`;
  throw new NamespaceError("conflict", text);
}
