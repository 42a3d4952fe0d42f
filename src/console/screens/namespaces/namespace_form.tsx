/** Creates a namespace, or changes the limits of a namespace or of one child. */

import { useState } from "preact/hooks";
import { keyBytes, keyText } from "../../../base/text/key_text.ts";
import { type LimitRow, NAMESPACE_LIMITS } from "../../../base/namespace_limits.ts";
import { parseSize } from "../../../base/text/size.ts";
import { type NamespaceLimits, type NamespaceResponse, Namespaces } from "../../../client/messages/mod.ts";
import { Dialog } from "../../parts/dialog.tsx";
import { exactSize } from "../../parts/format.ts";
import { notify } from "../../parts/notice.tsx";
import { Problem } from "../../parts/screen.tsx";
import { go } from "../../route.ts";
import { etcd, explain, mayWrite } from "../../session.ts";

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
}

interface FormProps {
  /** If this is undefined, the form creates a namespace. */
  readonly edited?: Edited;
  readonly onClose: () => void;
}

function NamespaceForm({ edited, onClose }: FormProps) {
  // Keep the limits from when the form was opened, because the screen keeps reloading them.
  const [initial] = useState(edited?.limits);
  const [problem, setProblem] = useState("");
  const [isRunning, setRunning] = useState(false);
  const [warned, setWarned] = useState<NamespaceResponse>();
  const finish = ({ namespace }: NamespaceResponse) => {
    const name = keyText(namespace!.name);
    notify(`${edited === undefined ? "Created" : "Updated"} namespace ${name}`);
    onClose();
    if (edited === undefined) go("namespaces", { name });
  };
  const submit = async (event: SubmitEvent) => {
    event.preventDefault();
    const form = new FormData(event.currentTarget as HTMLFormElement);
    setRunning(true);
    try {
      const response = await save(form, edited, changedLimits(form, initial));
      if (response.warnings.length === 0) finish(response);
      else setWarned(response);
    } catch (error) {
      setProblem(explain(error));
      setRunning(false);
    }
  };
  if (warned !== undefined) {
    return (
      <Dialog title="Saved, with warnings" onClose={() => finish(warned)}>
        <div class="stack">
          {warned.warnings.map((text) => <p key={text} class="wrap">Warning: {text}</p>)}
          <div class="tools end">
            <button type="button" class="primary" autofocus onClick={() => finish(warned)}>Done</button>
          </div>
        </div>
      </Dialog>
    );
  }
  const title = edited === undefined ? "New namespace" : `Limits of ${keyText(edited.child ?? edited.name)}`;
  return (
    <Dialog title={title} onClose={onClose}>
      <form class="stack" onSubmit={submit}>
        {edited === undefined && (
          <>
            <label class="field">
              <span>Name</span>
              <input name="name" required autofocus autocomplete="off" />
            </label>
            <label class="field">
              <span>Prefix, ending in /</span>
              <input name="prefix" class="mono" placeholder="/acme/" required autocomplete="off" />
            </label>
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
              value={initial?.[limit.field]}
            />
          ))}
        </div>
        {edited?.child !== undefined && (
          <label class="check">
            <input type="checkbox" name="reset" /> Return the limits not changed here to the namespace's
          </label>
        )}
        <Problem text={problem} />
        <div class="tools end">
          <button type="button" onClick={onClose}>Cancel</button>
          <button type="submit" class="primary" disabled={isRunning}>{edited === undefined ? "Create" : "Save"}</button>
        </div>
      </form>
    </Dialog>
  );
}

function LimitField({ limit, value }: { readonly limit: LimitRow; readonly value: bigint | boolean | undefined }) {
  const { field, kind, name } = limit, [label, hint] = LABELS[name];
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
        : (
          <label class="field">
            <span>{label}</span>
            <input {...common} defaultValue={text} placeholder="No limit" autocomplete="off" />
          </label>
        )}
      <span id={`hint-${field}`} class="quiet small">{hint}</span>
    </div>
  );
}

/** Returns only the changed limits, so that a child keeps inheriting the others. Throws an Error for a bad value. */
function changedLimits(form: FormData, initial: NamespaceLimits | undefined): Partial<NamespaceLimits> {
  return Object.fromEntries(NAMESPACE_LIMITS.flatMap((limit) => {
    const { field, kind } = limit;
    const value = kind === "switch" ? form.has(field) : amountOf(limit, String(form.get(field)).trim());
    return Number(value) === Number(initial?.[field] ?? 0) ? [] : [[field, value]];
  }));
}

function amountOf({ kind, name }: LimitRow, text: string): bigint {
  const amount = kind === "size" ? parseSize(text || "0") : /^\d*$/.test(text) ? Number(text) : undefined;
  if (amount !== undefined && Number.isSafeInteger(amount)) return BigInt(amount);
  throw new Error(
    `${LABELS[name][0]} must be ${kind === "size" ? "a size such as 500 MB or 2 GiB" : "a whole number"}, or empty.`,
  );
}

function save(
  form: FormData,
  edited: Edited | undefined,
  limits: Partial<NamespaceLimits>,
): Promise<NamespaceResponse> {
  if (edited === undefined) {
    const [name, prefix] = ["name", "prefix"].map((field) => keyBytes(String(form.get(field))));
    return etcd.call(Namespaces.create, { name, prefix, each: form.has("each"), limits });
  }
  const update = { name: edited.name, ...limits };
  if (edited.child === undefined) return etcd.call(Namespaces.update, update);
  return etcd.call(Namespaces.updateChild, { update, child: edited.child, reset: form.has("reset") });
}

/** The button that opens the form, unless the console is read-only. */
export function FormButton({ edited, onSaved }: Pick<FormProps, "edited"> & { readonly onSaved: () => void }) {
  const [isOpen, setOpen] = useState(false);
  if (!mayWrite.value) return null;
  const close = () => {
    setOpen(false);
    onSaved();
  };
  return (
    <>
      <div class="tools">
        <button type="button" onClick={() => setOpen(true)}>{edited ? "Edit limits" : "New namespace"}</button>
      </div>
      {isOpen && <NamespaceForm edited={edited} onClose={close} />}
    </>
  );
}
