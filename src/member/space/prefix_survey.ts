import { EMPTY_BYTES, utf8, utf8Text } from "../../base/bytes.ts";
import { prefixSpan } from "../../base/key_spans.ts";
import type { Steps } from "../../base/steps.ts";
import type { Store } from "../../state/mvcc/mod.ts";
import { measureSpace, type SpaceProgress } from "../inspection/mod.ts";

/** A key prefix and the total size of its records. */
export interface PrefixSize {
  /** The prefix, which ends with "/". It is empty for keys without a slash. */
  readonly prefix: string;
  /** Bytes, as the quota counts them: live keys and history. */
  readonly size: number;
}

/** A prefix has at most this many slashes, which is enough to classify paths such as "/registry/events/". */
const SLASHES_MAX = 3;
/** The maximum length of a key prefix in the survey, in bytes. */
const PREFIX_SIZE_MAX = 64;
const SLASH = utf8("/");

/** Returns the `limit` key prefixes that use the most space, largest first. The sizes are lower bounds. */
export function* surveyPrefixes(store: Store, limit: number): Steps<PrefixSize[]> {
  const everything = { store, spans: () => [prefixSpan(EMPTY_BYTES)] };
  let last: SpaceProgress | undefined;
  for (last of measureSpace(everything, { prefix: EMPTY_BYTES, delimiter: SLASH, limit }, prefixEnd)) yield;
  return last!.uses().map(({ name, liveSize, historySize }) => ({
    prefix: utf8Text(name),
    size: liveSize + historySize,
  })).filter(({ size }) => size > 0);
}

function prefixEnd(key: Uint8Array): number {
  let end = 0;
  for (let i = 0, slashes = 0; i < Math.min(key.length, PREFIX_SIZE_MAX) && slashes < SLASHES_MAX; i++) {
    if (key[i] === SLASH[0]) {
      end = i + 1;
      slashes++;
    }
  }
  return end;
}
