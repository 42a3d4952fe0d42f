/** Creates or deletes a namespace, or changes the limits of a namespace or of one child. */

import { keyBytes, shellWord } from "../../../base/text/key_text.ts";
import { type LimitRow, NAMESPACE_LIMITS, quotaWarning } from "../../../base/namespace_limits.ts";
import { KV, type NamespaceLimits, type NamespaceResponse, Namespaces } from "../../../client/messages/mod.ts";
import { PrefixCheck } from "../../../client/rollback/mod.ts";
import { ask } from "../../parts/ask.tsx";
import { keelson } from "../../parts/command.tsx";
import { count, exactSize } from "../../parts/format.ts";
import { shownKey } from "../../parts/names.ts";
import { Field } from "../../parts/screen.tsx";
import type { Written } from "../../parts/write.tsx";
import { call, readSignal, writer } from "../../parts/writer.ts";
import { go } from "../../route.ts";
import { etcd, mayWrite } from "../../session.ts";
import { parseLimit } from "./limit_text.ts";

const LABELS: Readonly<Record<LimitRow["name"], readonly [label: string, hint: string]>> = {
  bytes: ["Storage quota", "Live data, such as 500 MB"],
  keys: ["Keys", "Maximum number"],
  historyBytes: ["History quota", "Old revisions, such as 2 GiB"],
  leases: ["Leases", "Maximum through each member"],
  watchers: ["Watchers", "Maximum on each member"],
  requestsPerSecond: ["Requests per second", "Maximum on each member"],
  readOnly: ["Read-only", "Refuses puts and deletes"],
};

/** The namespace or child whose limits are edited. */
export interface Edited {
  readonly name: Uint8Array;
  /** The prefix of the edited child, or undefined if the namespace itself is edited. */
  readonly child: Uint8Array | undefined;
  readonly limits: NamespaceLimits;
  /** Reads the limits again, as part of a write. */
  readonly readLimits: () => Promise<NamespaceLimits>;
}

type ReadField = (name: string) => string;

/** Opens the form. Without `edited`, it creates a namespace. */
function openForm(edited: Edited | undefined): void {
  ask({
    title: edited === undefined ? "New namespace" : `Limits of ${shownKey(edited.child ?? edited.name)}`,
    action: edited === undefined ? "Create" : "Save",
    run: (field) => edited === undefined ? create(field) : update(field, edited),
    fields: (
      <>
        {edited === undefined && (
          <>
            <Field label="Name" name="name" required autofocus autocomplete="off" />
            <Field
              label="Prefix, ending in /"
              name="prefix"
              class="mono"
              placeholder="/acme/"
              required
              autocomplete="off"
            />
            <label class="check">
              <input type="checkbox" name="each" /> Every child of the prefix has these limits for itself
            </label>
          </>
        )}
        <div class="field-pairs">
          {NAMESPACE_LIMITS.map((limit) => (
            <LimitField
              key={limit.field}
              limit={limit}
              value={edited?.limits[limit.field]}
            />
          ))}
        </div>
        {edited?.child !== undefined && (
          <label class="check">
            <input type="checkbox" name="reset" /> Return the limits not changed here to the namespace's
          </label>
        )}
      </>
    ),
  });
}

function LimitField({ limit, value }: { readonly limit: LimitRow; readonly value: bigint | boolean | undefined }) {
  const { field, kind, name } = limit;
  const [label, hint] = LABELS[name];
  const common = { name: field, "aria-describedby": `hint-${field}` };
  const text = !value ? "" : kind === "size" ? exactSize(Number(value)) : String(value);
  return (
    <div class="field">
      {kind === "switch"
        ? (
          <label class="check">
            <input type="checkbox" {...common} defaultChecked={value === true} /> {label}
          </label>
        )
        : <Field label={label} {...common} defaultValue={text} placeholder="No limit" autocomplete="off" />}
      <span id={`hint-${field}`} class="quiet small">{hint}</span>
    </div>
  );
}

/** Returns only the changed limits, so that a child keeps inheriting the others. Throws an Error for a bad value. */
function changedLimits(form: ReadField, initial: NamespaceLimits | undefined): Partial<NamespaceLimits> {
  return Object.fromEntries(NAMESPACE_LIMITS.flatMap(({ field, kind, name }) => {
    const value = kind === "switch" ? form(field) !== "" : parseLimit(form(field).trim(), kind, LABELS[name][0]);
    return Number(value) === Number(initial?.[field] ?? 0) ? [] : [[field, value]];
  }));
}

async function create(field: ReadField): Promise<Written> {
  const name = keyBytes(field("name"));
  const prefix = keyBytes(field("prefix"));
  const each = field("each") !== "";
  const limits = changedLimits(field, undefined);
  const caution = await new PrefixCheck(prefix)
    .namespaceCaution((range) => etcd.call(KV.range, range, { signal: readSignal() }), each);
  const response = await writer.call(Namespaces.create, { name, prefix, each, limits });
  go("namespaces", { name: shownKey(name) });
  return { text: `Created namespace ${shownKey(name)}. ${caution}${warningsText(response)}` };
}

async function update(field: ReadField, { name, child, limits: shown, readLimits }: Edited): Promise<Written | void> {
  const limits = changedLimits(field, shown);
  const reset = field("reset") !== "";
  const changed = NAMESPACE_LIMITS.filter(({ field }) => field in limits);
  if (changed.length === 0 && !reset) return;
  const before = limitsText(await readLimits(), reset ? NAMESPACE_LIMITS : changed);
  const response = child === undefined
    ? await writer.call(Namespaces.update, { name, ...limits })
    : await writer.call(Namespaces.updateChild, { update: { name, ...limits }, child, reset });
  const now = [limitsText(limits, changed), reset && "inherited unless set here"].filter(Boolean).join("; ");
  const text = `Updated the limits of ${shownKey(child ?? name)}. Now: ${now}. Before: ${before}.`;
  return { text: `${text} ${warningsText(response)}` };
}

/** Lists limits, as in "keys 1,000; leases unlimited". */
function limitsText(limits: Partial<NamespaceLimits>, rows: readonly LimitRow[]): string {
  return rows.map(({ field, kind, name }) => {
    const value = Number(limits[field] ?? 0);
    const amount = value === 0 ? "unlimited" : (kind === "size" ? exactSize : count)(value);
    return `${LABELS[name][0].toLowerCase()} ${kind !== "switch" ? amount : value ? "on" : "off"}`;
  }).join("; ");
}

function warningsText({ warnings, namespace }: NamespaceResponse): string {
  return [quotaWarning(namespace!), ...warnings].flatMap((text) => text ? [`Warning: ${text}`] : []).join(" ");
}

function askToDelete(name: Uint8Array): void {
  const shown = shownKey(name);
  ask({
    title: `Delete the namespace ${shown}?`,
    text: "Its limits end, and this cannot be undone. Its keys, users and roles are kept. To delete its keys too, " +
      `run this instead: ${keelson()} namespace delete ${shellWord(shown)} --delete-keys`,
    action: "Delete the namespace",
    run: async () => {
      const { prefix, each, limits } = (await call(Namespaces.get, { name, children_limit: 1 })).namespace!;
      const set = limitsText(limits!, NAMESPACE_LIMITS.filter(({ field }) => limits![field])) || "none";
      const had = `Its prefix: ${shownKey(prefix)}. Its limits${each ? " for each child" : ""}: ${set}.`;
      await writer.call(Namespaces.delete, { name });
      go("namespaces");
      return { text: `Deleted the namespace ${shown}. Its keys were kept. ${had}` };
    },
  });
}

/** The buttons that open the form and delete a namespace, unless the console is read-only. */
export function FormButton({ edited }: { readonly edited?: Edited }) {
  return !mayWrite.value ? null : (
    <div class="tools">
      <button type="button" onClick={() => openForm(edited)}>{edited ? "Edit limits" : "New namespace"}</button>
      {edited !== undefined && edited.child === undefined && (
        <button
          type="button"
          onClick={() => askToDelete(edited.name)}
        >
          Delete namespace
        </button>
      )}
    </div>
  );
}
