import { useState } from "preact/hooks";
import { Auth, type ListedUser } from "../../../client/messages/mod.ts";
import { prefixRange } from "../../../client/mod.ts";
import { PrefixCheck } from "../../../client/rollback/mod.ts";
import { ask } from "../../parts/ask.tsx";
import { takeFocus } from "../../parts/focus.ts";
import { keyBytes, withVisibleBlanks } from "../../../base/text/key_text.ts";
import { count, counted } from "../../parts/format.ts";
import { Field, Problem } from "../../parts/screen.tsx";
import { type Loaded, useLoaded } from "../../parts/use_loaded.ts";
import { write, WriteForm, type Written } from "../../parts/write.tsx";
import { readSignal, writer } from "../../parts/writer.ts";
import { go, href } from "../../route.ts";
import { etcd, who } from "../../session.ts";
import { changePermission, listText } from "./grants.ts";
import { createNamed } from "./new_name.ts";
import { KINDS, permissionText, rangeText, ROOT } from "./permissions.ts";
import { listUsers, readRole } from "./read.ts";

/** The most users that are listed for a role. */
const USERS_MAX = 2000;

export interface RoleViewProps {
  readonly name: string;
  readonly mayChange: boolean;
}

export function RoleView({ name, mayChange }: RoleViewProps) {
  const { value: role, problem } = useLoaded((signal) => readRole(name, signal), []);
  const isAdmin = who.value!.is_admin;
  const users = useLoaded(async (signal) => isAdmin ? await listUsers({ role: name }, signal) : undefined, [isAdmin]);
  const remove = () =>
    ask({
      title: `Delete the role ${name}?`,
      text: "Its users lose its permissions immediately. This cannot be undone.",
      action: "Delete the role",
      run: () => deleteRole(name),
    });
  return (
    <>
      <div class="title">
        <h2 class="wrap">{withVisibleBlanks(name)}</h2>
      </div>
      <Problem text={problem} />
      {name === ROOT && <p>This role has all permissions.</p>}
      {name === ROOT && <Users {...users} />}
      {role !== undefined && name !== ROOT && (
        <>
          <section class="section">
            <h3>Permissions</h3>
            {role.permissions.length === 0 && <p>No permissions.</p>}
            <ul class="grants">
              {role.permissions.map((each) => (
                <li key={`${each.permType} ${rangeText(each)}`}>
                  <p class="wrap">{KINDS[each.permType]} {rangeText(each)}</p>
                  {mayChange && (
                    <button
                      type="button"
                      aria-label={`Revoke: ${rangeText(each)}`}
                      onClick={() => write(() => changePermission(name, each, "revoke"))}
                    >
                      Revoke
                    </button>
                  )}
                </li>
              ))}
            </ul>
          </section>
          {mayChange && <Grant role={name} />}
          <Users {...users} />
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

async function deleteRole(name: string): Promise<Written> {
  const [{ permissions }, users] = await Promise.all([
    readRole(name, readSignal()),
    listUsers({ role: name }, readSignal()),
  ]);
  await writer.call(Auth.roleDelete, { role: name });
  go("access", { view: "roles" });
  const had = `Its permissions: ${listText(permissions.map(permissionText))}.`;
  return { text: `Deleted the role ${name}. ${had} Its users: ${listText(users.map((user) => user.name))}.` };
}

function Users({ value: users, problem }: Loaded<readonly ListedUser[] | undefined>) {
  return users === undefined ? <Problem text={problem} /> : (
    <section class="section">
      <h3>{users.length > USERS_MAX && `The first ${count(USERS_MAX)} of `}{counted(users.length, "user")}</h3>
      <p class="tools">
        {users.slice(0, USERS_MAX).map(({ name }) => (
          <a key={name} class="wrap" href={href("access", { user: name })}>{withVisibleBlanks(name)}</a>
        ))}
      </p>
    </section>
  );
}

const SCOPES = ["keys that begin with", "the key", "all keys"] as const;
const NOTHING = new Uint8Array(0);

function Grant({ role }: { readonly role: string }) {
  const [scope, setScope] = useState<string>(SCOPES[0]);
  const [text, setText] = useState("");
  const isPrefix = scope === SCOPES[0];
  // Requests shows a prefix with a final "*". A prefix that really ends in that character is typed with \x2a.
  const key = scope === SCOPES[2] ? NOTHING : keyBytes(isPrefix ? text.replace(/\*$/, "") : text);
  const isAll = key.length === 0;
  const submit = async (field: (name: string) => string) => {
    const permType = Number(field("kind"));
    const perm = { permType, ...isPrefix || isAll ? prefixRange(key) : { key, range_end: NOTHING } };
    const run = () => changePermission(role, perm, "grant").then((written) => (setText(""), written));
    const doubt = isAll
      ? "This includes the keys of every tenant."
      : isPrefix && (await PrefixCheck.in(etcd, key, { coversFutureKeys: true })).doubt(false);
    if (!doubt) return await run();
    return ask({
      title: `Let ${role} ${permissionText(perm)}?`,
      text: doubt,
      action: "Grant",
      run,
    });
  };
  return (
    <section class="section">
      <h3>Grant a permission</h3>
      <WriteForm class="tools" run={submit}>
        <select name="kind" aria-label="Permission type">
          {KINDS.map((kind, index) => <option key={kind} value={index}>{kind}</option>)}
        </select>
        <select aria-label="Key range" value={scope} onChange={(event) => setScope(event.currentTarget.value)}>
          {SCOPES.map((scope) => <option key={scope}>{scope}</option>)}
        </select>
        {scope !== SCOPES[2] && (
          <input
            class="mono"
            aria-label="Key"
            value={text}
            onInput={(event) => setText(event.currentTarget.value)}
            required
            spellcheck={false}
            autocomplete="off"
          />
        )}
        <button type="submit">Grant</button>
      </WriteForm>
      {isPrefix && <p class="quiet wrap">{new PrefixCheck(key).note}</p>}
    </section>
  );
}

export function NewRole() {
  const create = async (field: (name: string) => string) => {
    const name = field("name");
    await writer.call(Auth.roleAdd, { name });
    go("access", { role: name });
    return { text: `Created the role ${withVisibleBlanks(name)}.` };
  };
  return (
    <WriteForm class="stack narrow" run={(field) => createNamed(field("name"), () => create(field))}>
      <h2>New role</h2>
      <Field label="Name" name="name" autocomplete="off" required ref={takeFocus} />
      <div class="tools">
        <button type="submit" class="primary">Create the role</button>
        <a class="button" href={href("access", { view: "roles" })}>Cancel</a>
      </div>
    </WriteForm>
  );
}
