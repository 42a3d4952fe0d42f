import type { TimeAccount } from "../../transport/admission/mod.ts";
import { CANCELED } from "../../transport/rpc/call/mod.ts";
import type { ReportingSteps } from "../../base/steps.ts";
import type { ApplyError } from "../../state/apply/mod.ts";
import { beginJob, type Job, jobOf, type JobState, type Steps } from "../../base/steps.ts";
import { type Caller, repeatWhileOutdated, type Replica, type WaitingCall } from "../common/mod.ts";
import { changesOf, type KeyChanges } from "./changes.ts";
import { type FolderPage, type FolderQuery, listFolder } from "./folder.ts";
import { type LeasePage, type LeaseQuery, listLeases } from "./leases.ts";
import { InspectionError, Reader } from "./reader.ts";
import { search, type SearchProgress, type SearchQuery } from "./search.ts";
import { measureLargestKey, measureSpace, type SpaceProgress, type SpaceQuery } from "./space.ts";

export interface InspectionParts {
  readonly replica: Replica;
  readonly runJob: (job: Job, account?: TimeAccount) => void;
}

/** Queries about keys, served from the state of this member as it is. */
export class Inspection {
  readonly #parts: InspectionParts;

  constructor(parts: InspectionParts) {
    this.#parts = parts;
  }

  /** Lists what is directly below a prefix. */
  folder(caller: Caller, call: WaitingCall, query: FolderQuery): Promise<FolderPage | ApplyError> {
    return this.#run(caller, call, (reader) => listFolder(reader, query));
  }

  /** Returns a key's changes before a revision, newest first. With 0, it begins at the latest change. */
  changes(
    caller: Caller,
    call: WaitingCall,
    { key, beforeRevision, limit }: { key: Uint8Array; beforeRevision: number; limit: number },
  ): Promise<KeyChanges | ApplyError> {
    return this.#run(caller, call, (reader) => changesOf(reader, key, beforeRevision, limit));
  }

  leases(caller: Caller, call: WaitingCall, query: LeaseQuery): Promise<LeasePage | ApplyError> {
    return this.#run(caller, call, (reader) => listLeases(reader, query));
  }

  /** Runs a query in steps, with the caller's read permissions. Rejects with CANCELED if the call ends first. */
  #run<T>(caller: Caller, call: WaitingCall, begin: (reader: Reader) => Steps<T>): Promise<T | ApplyError> {
    const { replica } = this.#parts;
    const reader = new Reader(replica, caller);
    const steps = repeatWhileOutdated(replica.keyspace.auth, () => whileAllowed(reader, begin(reader)));
    const { promise, resolve, reject } = Promise.withResolvers<T | ApplyError>();
    const job = jobOf(steps, resolve);
    const step = (): JobState => call.isClosed ? (reject(CANCELED), "done") : job.step();
    beginJob({ step }, (job) => this.#parts.runJob(job, call.budget.time));
    return promise;
  }

  /** The steps of `search` and `space` throw InspectionError if they cannot continue. */
  search(caller: Caller, query: SearchQuery): ReportingSteps<SearchProgress> {
    return search(new Reader(this.#parts.replica, caller), query);
  }

  space(caller: Caller, query: SpaceQuery): ReportingSteps<SpaceProgress> {
    return measureSpace(new Reader(this.#parts.replica, caller), query);
  }

  /** This counts all keys, so only a monitor may get the result. */
  largestKey(): ReportingSteps<SpaceProgress> {
    return measureLargestKey(this.#parts.replica);
  }
}

/** Runs `steps`, and discards the result if the caller's permissions have changed meanwhile. */
function* whileAllowed<T>(reader: Reader, steps: Steps<T>): Steps<T | ApplyError> {
  const { accessVersion } = reader;
  try {
    const result = yield* steps;
    return accessVersion === reader.accessVersion ? result : "auth_old_revision";
  } catch (error) {
    if (error instanceof InspectionError) return error.reason;
    throw error;
  }
}
