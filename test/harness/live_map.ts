import { utf8Text } from "../../src/base/bytes.ts";
import type { ObserveResponse } from "../../src/gen/keelson/v1/watch_pb.ts";
import { Event_EventType, type KeyValue } from "../../src/gen/mvccpb/kv_pb.ts";

/** A client of Observe that does only what the comment of ObserveResponse says. */
export class LiveMap {
  position = "";
  readonly #entries = new Map<string, KeyValue>();

  apply({ reset, entries, events, position }: ObserveResponse): void {
    if (reset) this.#entries.clear();
    for (const entry of entries) this.#entries.set(utf8Text(entry.key), entry);
    for (const { type, kv } of events) {
      if (type === Event_EventType.DELETE) this.#entries.delete(utf8Text(kv!.key));
      else this.#entries.set(utf8Text(kv!.key), kv!);
    }
    this.position = position;
  }

  sorted(): KeyValue[] {
    return [...this.#entries.keys()].sort().map((key) => this.#entries.get(key)!);
  }
}
