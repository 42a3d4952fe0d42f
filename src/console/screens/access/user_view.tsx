import { useState } from "preact/hooks";
import { Auth } from "../../../client/messages/mod.ts";
import { ask } from "../../parts/ask.tsx";
import { takeFocus } from "../../parts/focus.ts";
import { keyBytes, withVisibleBlanks } from "../../../base/text/key_text.ts";
import { Field, PasswordOwner, Problem } from "../../parts/screen.tsx";
import { useLoaded } from "../../parts/use_loaded.ts";
import { write, WriteForm } from "../../parts/write.tsx";
import { call, readSignal, writer } from "../../parts/writer.ts";
import { go, href } from "../../route.ts";
import { refreshWho, who } from "../../session.ts";
import { changeRole, listText } from "./grants.ts";
import { newPassword } from "./new_password.ts";
import { createNamed } from "./new_name.ts";
import { KINDS, rangeText, rolesThatAllow, ROOT, type User } from "./permissions.ts";
import { listUsers, readUser } from "./read.ts";

export interface UserViewProps {
  readonly name: string;
  readonly allRoles: readonly string[];
  readonly mayChange: boolean;
}

export function UserView({ name, allRoles, mayChange }: UserViewProps) {
  const { value: user, problem } = useLoaded((signal) => readUser(name, signal), []);
  // The store refuses to remove the user root, or its role, while authentication is enabled.
  const isProtected = name === ROOT && who.value!.is_access_control_enabled;
  const grant = async (field: (name: string) => string) => {
    const role = field("role");
    const run = () => changeRole(name, role, "grant");
    if (role !== ROOT) return await run();
    const text = `${name} will be able to read and write all keys, and to change users, roles and members.`;
    return ask({ title: `Grant the role root to ${name}?`, text, action: "Grant the role root", run });
  };
  const revoke = (role: string) => {
    const run = () => changeRole(name, role, "revoke");
    if (role !== ROOT || name !== who.value!.user) return write(run);
    return ask({
      title: "Revoke your own role root?",
      text: "You will no longer be able to change users and roles, so you cannot undo this.",
      action: "Revoke my role root",
      run: async () => {
        const written = await run();
        await refreshWho();
        return written;
      },
    });
  };
  const remove = () =>
    ask({
      title: `Delete the user ${name}?`,
      text:
        "Clients that authenticate as this user will be rejected immediately. You can create it again with a new password.",
      action: "Delete the user",
      run: async () => {
        const { roles } = await call(Auth.userGet, { name });
        await writer.call(Auth.userDelete, { name });
        go("access");
        return { text: `Deleted the user ${name}. Its roles: ${listText(roles)}.` };
      },
    });
  const others = allRoles.filter((role) => !user?.roles.some((own) => own.name === role));
  return (
    <>
      <div class="title">
        <h2 class="wrap">{withVisibleBlanks(name)}</h2>
      </div>
      <Problem text={problem} />
      {user !== undefined && (
        <>
          <section class="section">
            <h3>Roles and permissions</h3>
            {user.roles.length === 0 && <p>This user has no roles.</p>}
            <ul class="grants">
              {user.roles.map((role) => (
                <li key={role.name}>
                  <div>
                    {role.name === ROOT
                      ? "Do everything"
                      : role.permissions.length === 0
                      ? "Nothing yet"
                      : role.permissions.map((each, index) => (
                        <p key={index} class="wrap">{KINDS[each.permType]} {rangeText(each)}</p>
                      ))}
                    <p class="quiet small">
                      by the role <a href={href("access", { role: role.name })}>{withVisibleBlanks(role.name)}</a>
                    </p>
                  </div>
                  {mayChange && !(isProtected && role.name === ROOT) && (
                    <button
                      type="button"
                      aria-label={`Revoke the role ${role.name}`}
                      onClick={() => revoke(role.name)}
                    >
                      Revoke
                    </button>
                  )}
                </li>
              ))}
            </ul>
            {mayChange && others.length > 0 && (
              <WriteForm key={user.roles.length} class="tools" run={grant}>
                <select name="role" aria-label="Grant a role" required>
                  <option value="">Choose a role</option>
                  {others.map((role) => <option key={role} value={role}>{withVisibleBlanks(role)}</option>)}
                </select>
                <button type="submit">Grant</button>
              </WriteForm>
            )}
          </section>
          <AccessCheck user={user} />
          {mayChange && (
            <section class="section">
              <h3>Password</h3>
              <PasswordForm name={name} />
            </section>
          )}
          {mayChange && !isProtected && (
            <div class="tools">
              <button type="button" onClick={remove}>Delete the user</button>
            </div>
          )}
        </>
      )}
    </>
  );
}

/** Shows whether a user may read or write a typed key, and through which roles. */
function AccessCheck({ user }: { readonly user: User }) {
  const [text, setText] = useState("");
  const key = keyBytes(text);
  const respond = (what: string, roles: readonly string[]) => (
    <p>
      {roles.length > 0
        ? (
          <>
            <span class="tag good">Yes</span> {user.name} can {what} it, through {roles.join(", ")}
          </>
        )
        : (
          <>
            <span class="tag bad">No</span> {user.name} cannot {what} it
          </>
        )}
    </p>
  );
  return (
    <section class="section">
      <Field
        label={`Can ${user.name} read or write a key?`}
        class="mono"
        value={text}
        placeholder="app/config/theme"
        spellcheck={false}
        onInput={(event) => setText(event.currentTarget.value)}
      />
      {text !== "" && (
        <div role="status" class="section">
          {respond("read", rolesThatAllow(user, key, false))}
          {respond("write", rolesThatAllow(user, key, true))}
        </div>
      )}
    </section>
  );
}

function PasswordForm({ name }: { readonly name: string }) {
  const change = async (field: (name: string) => string, form: HTMLFormElement) => {
    // The store accepts a password for such a user, and ignores it.
    if ((await listUsers({ name }, readSignal()))[0]?.no_password) {
      throw new Error(`${name} was added with --no-password. To give it a password, delete it and create it again.`);
    }
    await writer.call(Auth.userChangePassword, { name, password: newPassword(field) });
    form.reset();
    return { text: `${name} has a new password.` };
  };
  return (
    <WriteForm class="tools" run={change}>
      <PasswordOwner name={name} />
      <input type="password" name="password" aria-label="New password" autocomplete="new-password" required />
      <button type="submit">Change password</button>
    </WriteForm>
  );
}

export function NewUser() {
  const create = async (field: (name: string) => string) => {
    const name = field("name");
    await writer.call(Auth.userAdd, { name, password: newPassword(field), options: { no_password: false } });
    go("access", { user: name });
    return { text: `Created the user ${withVisibleBlanks(name)}.` };
  };
  return (
    <WriteForm class="stack narrow" run={(field) => createNamed(field("name"), () => create(field))}>
      <h2>New user</h2>
      <Field label="Name" name="name" autocomplete="off" required ref={takeFocus} />
      <Field label="Password" name="password" type="password" autocomplete="new-password" required />
      <div class="tools">
        <button type="submit" class="primary">Create the user</button>
        <a class="button" href={href("access")}>Cancel</a>
      </div>
    </WriteForm>
  );
}
