import { useState } from "preact/hooks";
import { Auth, type Permission } from "../../../client/messages/mod.ts";
import { prefixRange } from "../../../client/mod.ts";
import { ask } from "../../parts/ask.tsx";
import { takeFocus } from "../../parts/focus.ts";
import { keyBytes } from "../../../base/text/key_text.ts";
import { notify } from "../../parts/notice.tsx";
import { Problem } from "../../parts/screen.tsx";
import { useLoaded } from "../../parts/use_loaded.ts";
import { go, href } from "../../route.ts";
import { etcd, explain } from "../../session.ts";
import { KINDS, rangeText, ROOT } from "./permissions.ts";
import { readRole } from "./read.ts";

export interface RoleViewProps {
  readonly name: string;
  readonly mayChange: boolean;
  readonly onGone: () => void;
}

export function RoleView({ name, mayChange, onGone }: RoleViewProps) {
  const { value: role, problem, reload } = useLoaded((signal) => readRole(name, signal), []);
  const [failure, setFailure] = useState("");
  const revoke = ({ key, range_end }: Permission) =>
    etcd.call(Auth.roleRevokePermission, { role: name, key, range_end }).then(
      reload,
      (error) => setFailure(explain(error)),
    );
  const remove = () =>
    ask({
      title: `Delete the role ${name}?`,
      text: "Its users lose its permissions immediately.",
      action: "Delete the role",
      run: async () => {
        await etcd.call(Auth.roleDelete, { role: name });
        notify(`Deleted the role ${name}.`);
        onGone();
        go("access", { view: "roles" });
      },
    });
  return (
    <>
      <div class="title">
        <h2 class="wrap">{name}</h2>
      </div>
      <Problem text={problem || failure} />
      {name === ROOT && <p>This role has all permissions.</p>}
      {role !== undefined && name !== ROOT && (
        <>
          <section class="section">
            <h3>Permissions</h3>
            {role.permissions.length === 0 && <p>No permissions.</p>}
            <ul class="grants">
              {role.permissions.map((each, index) => (
                <li key={index}>
                  <p class="wrap">{KINDS[each.permType]} {rangeText(each)}</p>
                  {mayChange && (
                    <button
                      type="button"
                      aria-label={`Revoke: ${rangeText(each)}`}
                      onClick={() => revoke(each)}
                    >
                      Revoke
                    </button>
                  )}
                </li>
              ))}
            </ul>
          </section>
          {mayChange && <Grant role={name} onGranted={reload} />}
          {mayChange && (
            <div class="tools">
              <button type="button" onClick={remove}>Delete the role</button>
            </div>
          )}
        </>
      )}
    </>
  );
}

/** A new permission applies either to a prefix or to a single key. */
const SCOPES = ["keys that begin with", "the key"] as const;

function Grant({ role, onGranted }: { readonly role: string; readonly onGranted: () => void }) {
  const [problem, setProblem] = useState("");
  const submit = async (event: SubmitEvent) => {
    event.preventDefault();
    const form = event.currentTarget as HTMLFormElement;
    const fields = new FormData(form);
    const key = keyBytes(String(fields.get("key")));
    const isPrefix = fields.get("scope") === SCOPES[0];
    if (key.length === 0 && !isPrefix) return setProblem("Enter a key.");
    try {
      const range = isPrefix ? prefixRange(key) : { key };
      await etcd.call(Auth.roleGrantPermission, {
        name: role,
        perm: { permType: Number(fields.get("kind")), ...range },
      });
      setProblem("");
      form.reset();
      onGranted();
    } catch (error) {
      setProblem(explain(error));
    }
  };
  return (
    <section class="section">
      <h3>Grant a permission</h3>
      <form class="tools" onSubmit={submit}>
        <select name="kind" aria-label="Permission type">
          {KINDS.map((kind, index) => <option key={kind} value={index}>{kind}</option>)}
        </select>
        <select name="scope" aria-label="Key range">
          {SCOPES.map((scope) => <option key={scope}>{scope}</option>)}
        </select>
        <input class="mono" name="key" aria-label="Key" placeholder="all keys" spellcheck={false} autocomplete="off" />
        <button type="submit">Grant</button>
      </form>
      <Problem text={problem} />
    </section>
  );
}

export function NewRole({ onMade }: { readonly onMade: () => void }) {
  const [problem, setProblem] = useState("");
  const submit = async (event: SubmitEvent) => {
    event.preventDefault();
    const name = String(new FormData(event.currentTarget as HTMLFormElement).get("name"));
    try {
      await etcd.call(Auth.roleAdd, { name });
      onMade();
      go("access", { role: name });
    } catch (error) {
      setProblem(explain(error));
    }
  };
  return (
    <form class="stack narrow" onSubmit={submit}>
      <h2>New role</h2>
      <label class="field">
        <span>Name</span>
        <input name="name" autocomplete="off" required ref={takeFocus} />
      </label>
      <Problem text={problem} />
      <div class="tools">
        <button type="submit" class="primary">Create the role</button>
        <a class="button" href={href("access", { view: "roles" })}>Cancel</a>
      </div>
    </form>
  );
}
