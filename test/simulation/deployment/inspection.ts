/** What an operator can see of a deployment: `status`, and whether each member takes a write. */

import { utf8 } from "../../../src/base/bytes.ts";
import { KV } from "../../../src/client/messages/mod.ts";
import { EtcdError } from "../../../src/client/mod.ts";
import type { Clients } from "./clients.ts";
import type { Machine } from "./machine.ts";
import type { Site } from "./site.ts";
import { APP_PREFIX, LIMITED_PREFIX } from "./tenants.ts";

interface StatusReport {
  readonly state: string;
  readonly summary: string;
  readonly clusterId?: string;
  readonly backup?: { readonly state: string };
  readonly members: readonly { id: string; name: string; isUp: boolean; isLeader: boolean; isLearner: boolean }[];
  readonly findings: readonly { severity: string; about: string; text: string; remedy?: string }[];
}

export interface Inspection {
  /** Undefined if `status` printed only an error. */
  readonly report: StatusReport | undefined;
  /** It has exited with an error. */
  readonly isFailing: boolean;
  /** Its findings and errors, with their remedies. */
  readonly advice: string;
  /** The machines that should be members, and whose write failed. */
  readonly errors: ReadonlyMap<Machine, EtcdError>;
  /** The errors of tenants' writes, by prefix, if the others succeeded. */
  readonly tenantErrors: ReadonlyMap<string, EtcdError>;
}

/** A put that lacks space waits for 5 s before it is refused. */
const REFUSAL_MS = 7000;

export async function inspect(site: Site, clients: Clients): Promise<Inspection> {
  const timeoutMs = site.setup.bulk && REFUSAL_MS;
  const members = site.machines.slice(0, site.size);
  const results = await Promise.all(members.map((machine) => clients.write(machine, timeoutMs)));
  const errors = new Map(results.flatMap((result, i) => result instanceof EtcdError ? [[members[i], result]] : []));
  const tenantErrors = new Map<string, EtcdError>();
  for (const prefix of errors.size === 0 && site.setup.features.has("tenants") ? [APP_PREFIX, LIMITED_PREFIX] : []) {
    // Beside the application's keys, which a rollback compares.
    const key = utf8(`${prefix.replace(APP_PREFIX, "/tenants/probe/")}key`);
    const response = await site.call(members[0], KV.put, { key, value: new Uint8Array(2000) }, timeoutMs);
    if (response instanceof EtcdError) tenantErrors.set(prefix, response);
  }
  const { code, stdout, stderr } = await site.run(["status", "-w", "json", ...site.endpoints]);
  const report = stdout === "" ? undefined : JSON.parse(stdout) as StatusReport;
  const findings = (report?.findings ?? []).filter(({ severity }) => severity !== "fine");
  const lines = findings.map(({ about, text, remedy = "" }) => `${about}: ${text} (${remedy})`);
  const inspection = { report, isFailing: code !== 0, advice: [...lines, stderr].join("\n"), errors, tenantErrors };
  site.tell(() => `inspection: ${textOf(inspection)}`);
  return inspection;
}

export function textOf({ report, isFailing, advice, errors, tenantErrors }: Inspection): string {
  return [
    `status ${isFailing ? "fails" : "succeeds"}: ${report?.summary ?? ""}`,
    advice.trim(),
    ...[...errors].map(([{ name }, { code }]) => `a put to ${name}: ${code}`),
    ...tenantErrors.values().map(({ message }) => `a tenant's put: ${message}`),
  ].filter((line) => line !== "").join("\n    ");
}

/** Every request succeeds, the voters are the machines that should be, and no other cluster owns the backup. */
export function isWhole(site: Site, { report, isFailing, errors, tenantErrors }: Inspection): boolean {
  if (report === undefined || isFailing || errors.size + tenantErrors.size > 0) return false;
  if (report.backup?.state === "foreign") return false;
  const names = report.members.filter(({ isUp, isLearner }) => isUp && !isLearner).map(({ name }) => name);
  return report.state === "healthy" && report.members.length === site.size &&
    names.join() === site.machines.slice(0, site.size).map(({ name }) => name).join();
}
