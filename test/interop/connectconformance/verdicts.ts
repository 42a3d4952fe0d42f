/** Reads the suite's report. Every case runs as it is published, and the suite lists all of its mismatches. */

export interface Outcome {
  readonly name: string;
  /** Empty if the case has passed. */
  readonly mismatches: readonly string[];
}

/** Cases about a feature that none of our RPCs has, or in which etcd differs. They never count as passed. */
const EXCLUSIONS: readonly (readonly [reason: string, name: RegExp])[] = [
  ["native gRPC has no JSON codec, as in etcd", /PROTOCOL_GRPC\/Codec:CODEC_JSON/],
  ["no RPC is client-streaming", /\/client-stream/],
  ["no RPC may be called with GET", /^Connect with GET/],
  [
    "native gRPC treats a missing or extra request as etcd does",
    /^gRPC Unexpected Requests\/.*\/(no-request|multiple-requests)$/,
  ],
];

/** Many cases ask for custom response headers and trailers along the way. Our handlers cannot set any. */
const MISSING_METADATA = /^actual response (header|trailer)s missing "x-custom-\1"$/;

/**
 * docs/protocols.md states this number. Fewer mean that cases were not run, or that they have moved to a weaker
 * verdict.
 */
const PASSED_COUNT_MIN = 2081;

/** Throws unless the report is complete, and agrees with its own totals. */
export function outcomesOf(report: string): Outcome[] {
  const names = Array.from(report.matchAll(/^Sending request for "(.*)"\.\.\.$/gm), ([, name]) => name);
  const failures = new Map(
    Array.from(report.matchAll(/^FAILED: (.*):\n((?:\t.*\n)+)/gm), ([, name, text]) => [name, text]),
  );
  const outcomes = names.map((name) => ({ name, mismatches: failures.get(name)?.trim().split(/\n\s*/) ?? [] }));
  const failedCount = outcomes.filter(({ mismatches }) => mismatches.length > 0).length;
  const totals = `Total cases: ${names.length}\n${names.length - failedCount} passed, ${failedCount} failed\n`;
  if (names.length === 0 || !report.endsWith(totals)) {
    throw new Error(`the suite has not run all cases:\n${report.slice(-2000)}`);
  }
  return outcomes;
}

/** Returns the counts, or throws with the cases that have failed. */
export function judge(outcomes: readonly Outcome[]): string {
  const groups = Map.groupBy(outcomes, verdictOf);
  const counts = Array.from(groups, ([verdict, { length }]) => `${length} ${verdict}`).join("; ");
  const failed = groups.get("failed")?.map(({ name, mismatches }) => [name, ...mismatches].join("\n  "));
  if (failed !== undefined) throw new Error([counts, ...failed].join("\n"));
  const passedCount = groups.get("passed")?.length ?? 0;
  if (passedCount < PASSED_COUNT_MIN) throw new Error(`fewer than ${PASSED_COUNT_MIN} cases have passed: ${counts}`);
  return `${outcomes.length} cases: ${counts}`;
}

function verdictOf({ name, mismatches }: Outcome): string {
  const exclusion = EXCLUSIONS.find(([, pattern]) => pattern.test(name));
  if (exclusion !== undefined) return `excluded (${exclusion[0]})`;
  if (mismatches.length === 0) return "passed";
  return mismatches.every((text) => MISSING_METADATA.test(text)) ? "passed but for custom response metadata" : "failed";
}
