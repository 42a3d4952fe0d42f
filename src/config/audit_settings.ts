import { utf8 } from "../base/bytes.ts";
import { reading } from "../base/errors/reading.ts";
import { type KeySpan, prefixSpan } from "../base/key_spans.ts";
import type { AuditSettings } from "../observability/mod.ts";
import type { Settings } from "./flags/mod.ts";
import { parseRotation } from "../observability/log/mod.ts";

export interface AuditConfig extends AuditSettings {
  /** The keys of `--audit-read-prefixes`. */
  readonly reads: readonly KeySpan[];
}

/** Returns undefined without `--audit-log`. Throws for an invalid setting, or for one that needs the missing log. */
export function readAudit(settings: Settings): AuditConfig | undefined {
  const target = settings.string("audit-log");
  const isStrict = settings.boolean("audit-strict");
  const reads = settings.list("audit-read-prefixes").map(spanOf);
  if (target === "") {
    if (isStrict) throw new Error("--audit-strict needs --audit-log");
    if (reads.length > 0) throw new Error("--audit-read-prefixes needs --audit-log");
    return undefined;
  }
  const json = settings.string("audit-log-rotation-config-json");
  return { target, isStrict, reads, rotation: reading("--audit-log-rotation-config-json", () => parseRotation(json)) };
}

/** A pattern is refused, because as a prefix it would match no key, and the reads would go unrecorded. */
function spanOf(prefix: string): KeySpan {
  if (prefix === "*") return prefixSpan(utf8(""));
  if (!prefix.includes("*")) return prefixSpan(utf8(prefix));
  throw new Error(
    `--audit-read-prefixes takes prefixes, not patterns: end ${JSON.stringify(prefix)} before its "*", ` +
      'or give "*" alone for all keys',
  );
}
