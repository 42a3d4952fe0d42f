/** All that a caller has seen of one call, as lines that can be compared. */
import { type DescField, type DescMessage, type Message, ScalarType, toBinary } from "@bufbuild/protobuf";
import { isReflectMessage, reflect, type ReflectMessage } from "@bufbuild/protobuf/reflect";
import { text } from "../../processes/client.ts";
import { MARKER } from "./data.ts";
import { EXEMPT_HEADERS, isHeartbeat, NOISY_FIELDS, TOTALS } from "./exemptions.ts";

/**
 * A unary response is compared exactly. Timing decides how a stream batches and interleaves its items, and at which
 * revision it sends them, so a stream is compared as the set of its items.
 */
export class View {
  readonly isStream: boolean;
  readonly lines = new Set<string>();
  messageCount = 0;
  hasEnded = false;
  /** A slow machine has sent an intermediate result, whose content depends on timing. */
  hasProgressReport = false;
  /** Why the response could not be read. */
  failure: Error | undefined;
  /** A private name or value that has arrived, even in an exempt field. */
  disclosure: string | undefined;
  readonly #closing = new AbortController();

  constructor(isStream: boolean) {
    this.isStream = isStream;
  }

  get signal(): AbortSignal {
    return this.#closing.signal;
  }

  end(failure?: Error): void {
    if (this.hasEnded) return;
    this.addText("the call has ended");
    this.failure = failure;
    this.hasEnded = true;
  }

  /** Cancels the call, and records no more of it. */
  close(): void {
    this.hasEnded = true;
    this.#closing.abort();
  }

  addText(line: string): void {
    this.#search(line);
    if (!this.hasEnded) this.lines.add(line);
  }

  addHeaders(fields: Iterable<[string, string]>): void {
    for (const [name, value] of fields) if (!EXEMPT_HEADERS.has(name)) this.addText(`${name}: ${value}`);
  }

  addMessage(schema: DescMessage, message: Message): void {
    this.#search(text(toBinary(schema, message)));
    if (isHeartbeat(message)) return void this.messageCount++;
    if ("isDone" in message && !message.isDone) this.hasProgressReport = true;
    this.addJson(comparable(reflect(schema, message)));
  }

  addJson(message: object): void {
    this.messageCount++;
    this.#addObject("response", message);
  }

  #addObject(path: string, object: object): void {
    const fields = Object.entries(object).map(([name, value]) => {
      if (this.isStream && name === "revision") return name;
      const items = [value].flat();
      if (typeof items[0] !== "object") return `${name}=${JSON.stringify(value)}`;
      items.forEach((item, index) => this.#addObject(`${path}.${name}${this.isStream ? "" : `[${index}]`}`, item));
      return name;
    });
    if (fields.length > 0) this.addText(`${path}: ${fields.join(" ")}`);
  }

  #search(content: string): void {
    const at = content.indexOf(MARKER);
    if (at >= 0) this.disclosure ??= JSON.stringify(content.slice(Math.max(0, at - 80), at + 80));
  }
}

/** A total in a sentence hides only the sizes in it. */
function comparable(message: ReflectMessage): object {
  const isExempt = (field: DescField) =>
    NOISY_FIELDS.has(field) || TOTALS.has(field) && field.scalar !== ScalarType.STRING;
  const entries = message.fields.filter((field) => message.isSet(field) && !isExempt(field)).map((field) => {
    const convert = (value: unknown) => {
      if (isReflectMessage(value)) return comparable(value);
      if (value instanceof Uint8Array) return Buffer.from(value).toString("latin1");
      return TOTALS.has(field) ? `${value}`.replace(/[\d.]+ \w*B\b/g, "SIZE") : `${value}`;
    };
    if (field.fieldKind === "list") return [field.name, [...message.get(field)].map(convert)];
    if (field.fieldKind !== "map") return [field.name, convert(message.get(field))];
    return [field.name, [...message.get(field)].map(([key, value]) => ({ key, value: convert(value) }))];
  });
  const unknown = (message.getUnknown() ?? []).map(({ no, data }) => [no, text(data)]);
  return Object.fromEntries([...entries, ...unknown]);
}
