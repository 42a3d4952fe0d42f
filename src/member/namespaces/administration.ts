import { create, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import type { ApplyError } from "../../state/apply/mod.ts";
import { latin1 } from "../../base/bytes.ts";
import {
  Compare_CompareResult as CompareResult,
  Compare_CompareTarget as CompareTarget,
  type RequestOpSchema,
  TxnRequestSchema,
} from "../../gen/etcdserverpb/kv_pb.ts";
import { RaftOperation } from "../../transport/wire/mod.ts";
import type { Caller, MemberError, Settle } from "../core/mod.ts";
import type { Requests } from "../loop/mod.ts";
import {
  definitionKey,
  DEFINITIONS_END,
  DEFINITIONS_PREFIX,
  encodeDefinition,
  type NamespaceDefinition,
  type NamespaceLimits,
  problemOf,
  quoted,
} from "./definition.ts";
import { type Directory, NAMESPACES_MAX, type StoredDefinition } from "./directory.ts";
import type { NamespaceGate } from "./gate.ts";
import type { Namespace } from "./namespace.ts";

/** Attempts at a change while other members change definitions too. Each lost attempt is another one's success. */
const ATTEMPTS_MAX = 64;

export interface NamespaceAdministrationParts {
  readonly gate: NamespaceGate;
  readonly requests: Pick<Requests, "linearizableRead">;
  readonly propose: (caller: Caller, operation: number, body: Uint8Array, settle: Settle) => void;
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

/** Who asks for a change, and whether they still wait for it. */
export interface Changer {
  readonly caller: Caller;
  readonly call: { readonly isClosed: boolean };
}

type Operation = MessageInitShape<typeof RequestOpSchema>;

/** Reads and changes definitions. The caller has been checked to be root. Every method rejects with a NamespaceError. */
export class NamespaceAdministration {
  readonly #parts: NamespaceAdministrationParts;
  /** This member makes one change at a time, or its own changes would invalidate each other. */
  #last: Promise<unknown> = Promise.resolve();

  constructor(parts: NamespaceAdministrationParts) {
    this.#parts = parts;
  }

  async list(): Promise<StoredDefinition[]> {
    await this.#catchUp();
    return [...this.#parts.gate.directory.stored.values()];
  }

  async get(name: Uint8Array): Promise<Namespace> {
    await this.#catchUp();
    return inEffect(this.#parts.gate.directory, name);
  }

  async create(changer: Changer, definition: NamespaceDefinition): Promise<Namespace> {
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
    return inEffect(this.#parts.gate.directory, name);
  }

  async update(changer: Changer, name: Uint8Array, limits: Partial<NamespaceLimits>): Promise<Namespace> {
    await this.#change(changer, (directory) => {
      const { definition } = inEffect(directory, name);
      return putOf({ ...definition, limits: { ...definition.limits, ...limits } });
    });
    return inEffect(this.#parts.gate.directory, name);
  }

  /** Returns what was deleted; undefined if the definition was being ignored. */
  async delete(changer: Changer, name: Uint8Array): Promise<Namespace | undefined> {
    let deleted: Namespace | undefined;
    await this.#change(changer, (directory) => {
      deleted = storedAs(directory, name).namespace;
      return { request: { case: "requestDeleteRange", value: { key: definitionKey(name) } } };
    });
    return deleted;
  }

  #change(changer: Changer, decide: (directory: Directory) => Operation): Promise<void> {
    const done = this.#last.then(async () => {
      for (let attempt = 0; attempt < ATTEMPTS_MAX && !changer.call.isClosed; attempt++) {
        await this.#catchUp();
        if (await this.#tryChange(changer.caller, decide)) return;
      }
      throw new NamespaceError("contended", "namespaces are being changed by other clients; retry");
    });
    this.#last = done.catch(() => {});
    return done;
  }

  /**
   * One ordinary transaction, on condition that no definition was written since the state that `decide` saw, and that
   * its own was not deleted. So two members cannot create namespaces that overlap.
   */
  #tryChange(caller: Caller, decide: (directory: Directory) => Operation): Promise<boolean> {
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
      this.#parts.propose(caller, RaftOperation.TXN, body, (outcome, error) => {
        if (outcome === undefined) reject(new NamespaceError({ member: error! }));
        else if (outcome.error !== undefined) reject(new NamespaceError({ apply: outcome.error }));
        else resolve(outcome.endRow > outcome.firstRow);
      });
    });
  }

  #catchUp(): Promise<void> {
    return new Promise((resolve, reject) =>
      this.#parts.requests.linearizableRead((error) =>
        error === undefined ? resolve() : reject(new NamespaceError({ member: error }))
      )
    );
  }
}

function putOf(definition: NamespaceDefinition): Operation {
  const problem = problemOf(definition);
  if (problem !== undefined) throw new NamespaceError("invalid", `invalid namespace: ${problem}`);
  const value = { key: definitionKey(definition.name), value: encodeDefinition(definition) };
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
