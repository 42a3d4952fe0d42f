/** keelson.v1.Inspect: Search, Space and LargestKey, which scan many keys. */
import type { MessageInitShape } from "@bufbuild/protobuf";
import type {
  LargestKeyRequest,
  LargestKeyResponseSchema,
  SearchRequest,
  SearchResponseSchema,
  SpaceRequest,
  SpaceResponseSchema,
  UseSchema,
} from "../../gen/keelson/v1/inspect_pb.ts";
import type { SpaceUse } from "../../member/mod.ts";
import { CANCELED, ownError } from "../../transport/rpc/call/mod.ts";
import { delimiterOf, type InspectContext, keyValueOf, limitOf } from "./keys.ts";
import type { LongOperations } from "./progress.ts";

/** Size of the text that is searched for. */
const SEARCH_TEXT_SIZE_MAX = 1024;

interface LongContext extends InspectContext {
  readonly operations: LongOperations;
}

export async function* search(
  { prefix, text, inValues, limit }: SearchRequest,
  { member, operations, call, caller }: LongContext,
): AsyncGenerator<MessageInitShape<typeof SearchResponseSchema>> {
  if (text.length === 0 || text.length > SEARCH_TEXT_SIZE_MAX) {
    throw ownError("INVALID_REQUEST", { detail: `search for a text of 1 to ${SEARCH_TEXT_SIZE_MAX} bytes` });
  }
  const steps = member.facade.inspection.search(caller, { prefix, text, inValues, limit: limitOf(limit, 100) });
  for await (const { state, isDone } of operations.run(call, steps, ({ matches }) => matches.length > 0)) {
    yield {
      matches: state.matches.map(({ head, excerpt, excerptOffset }) => ({
        key: keyValueOf(head),
        valueSize: BigInt(head.valueSize),
        excerpt,
        excerptOffset: BigInt(excerptOffset),
      })),
      searchedKeys: BigInt(state.searchedKeys),
      totalKeys: BigInt(state.totalKeys),
      isDone,
      more: state.more,
    };
  }
}

export async function* space(
  request: SpaceRequest,
  { member, operations, call, caller }: LongContext,
): AsyncGenerator<MessageInitShape<typeof SpaceResponseSchema>> {
  const query = { prefix: request.prefix, delimiter: delimiterOf(request), limit: limitOf(request.limit, 50) };
  for await (const { state, isDone } of operations.run(call, member.facade.inspection.space(caller, query))) {
    yield {
      uses: state.uses().map(useOf),
      total: useOf(state.total),
      countedRevisions: BigInt(state.countedRevisions),
      totalRevisions: BigInt(state.totalRevisions),
      isDone,
    };
  }
}

export async function largestKey(
  _: LargestKeyRequest,
  { member, operations, call }: LongContext,
): Promise<MessageInitShape<typeof LargestKeyResponseSchema>> {
  for await (const { state, isDone } of operations.run(call, member.facade.inspection.largestKey())) {
    if (isDone) return { key: state.uses().map(useOf).at(0), total: useOf(state.total) };
  }
  throw CANCELED;
}

function useOf(use: SpaceUse): MessageInitShape<typeof UseSchema> {
  return {
    name: use.name,
    isFolder: use.isFolder,
    keyCount: BigInt(use.keyCount),
    oldRevisionCount: BigInt(use.oldRevisionCount),
    liveSize: BigInt(use.liveSize),
    historySize: BigInt(use.historySize),
  };
}
