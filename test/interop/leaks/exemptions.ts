/** What may differ between the responses of the twins. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { type DescField, type DescMessage, isMessage, type Message } from "@bufbuild/protobuf";
import { serviceDescriptors } from "../../../src/api/catalog.ts";
import { WatchResponseSchema } from "../../../src/gen/keelson/v1/watch_pb.ts";
import { PROJECT_DIRECTORY } from "../tools.ts";

/** Clocks, measurements and random values, which also differ between members with equal data. */
const NOISE = [
  "AuthenticateResponse.token",
  "ClaimResponse.prefix",
  "LeaseTimeToLiveResponse.TTL",
  "ListedLease.ttl",
  "Change.time_ms",
  "ClusterEvent.time_ms",
  ...["now_ms", "start_ms", "sync_p99_ms", "calls_per_second"].map((name) => `MemberState.${name}`),
  "NamespaceUsage.requests_per_second",
  "ObserveResponse.position",
  "OverviewResponse.history_age_ms",
  "WatchResponse.marks",
  "WhoAmIResponse.marks",
  "SeriesResponse.start_ms",
  "RevisionAtResponse",
  "SlowCall",
  // Health depends on measured latencies.
  ...["findings", "summary", "is_healthy"].map((name) => `OverviewResponse.${name}`),
];

/** The length follows from the body, which is compared without its exempt fields. Only a long body is compressed. */
export const EXEMPT_HEADERS: ReadonlySet<string> = new Set(["date", "content-length", "content-encoding"]);

/** A heartbeat is sent by the clock, so only a slow call gets one. */
export function isHeartbeat(message: Message): boolean {
  return isMessage(message, WatchResponseSchema) && message.message.case === "heartbeat";
}

const RESPONSES = new Set<DescMessage>(
  serviceDescriptors.flatMap(({ methods }) => methods.map(({ output }) => output)),
);
for (const { fields } of RESPONSES) for (const { message } of fields) if (message) RESPONSES.add(message);

export const NOISY_FIELDS: ReadonlySet<DescField> = new Set(NOISE.flatMap(fieldsNamed));
/** SECURITY.md has the only list, so a total cannot be exempted without telling users. */
export const TOTALS: ReadonlySet<DescField> = new Set(statedTotals().flatMap(fieldsNamed));

function statedTotals(): string[] {
  const sections = readFileSync(join(PROJECT_DIRECTORY, "SECURITY.md"), "utf8").split(/^#+ /m);
  const section = sections.find((text) => text.startsWith("What permissions do not hide"));
  if (section === undefined) throw new Error("SECURITY.md has no list of totals");
  return section.match(/(?<=`)[A-Z]\w+\.\w+(?=`)/g) ?? [];
}

/** `Message.field`, or all fields of `Message`. */
function fieldsNamed(name: string): DescField[] {
  const fields = [...RESPONSES].flatMap(({ fields }) => fields)
    .filter((field) => name === field.parent.name || name === `${field.parent.name}.${field.name}`);
  if (fields.length === 0) throw new Error(`no response has ${name}`);
  return fields;
}
