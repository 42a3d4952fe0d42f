import { reading } from "../base/errors/reading.ts";
import type { AuditSettings } from "../observability/mod.ts";
import type { Settings } from "./flags/mod.ts";
import { parseRotation } from "../observability/log/mod.ts";

/** Returns undefined without `--audit-log`. Throws for an invalid rotation, or for `--audit-strict` without a log. */
export function readAudit(settings: Settings): AuditSettings | undefined {
  const target = settings.string("audit-log");
  const isStrict = settings.boolean("audit-strict");
  if (target === "") {
    if (isStrict) throw new Error("--audit-strict needs --audit-log");
    return undefined;
  }
  const json = settings.string("audit-log-rotation-config-json");
  return { target, isStrict, rotation: reading("--audit-log-rotation-config-json", () => parseRotation(json)) };
}
