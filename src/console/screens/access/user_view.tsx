import { useState } from "preact/hooks";
import { Auth } from "../../../client/messages/mod.ts";
import { ask } from "../../parts/ask.tsx";
import { takeFocus } from "../../parts/focus.ts";
import { keyBytes } from "../../../base/text/key_text.ts";
import { notify } from "../../parts/notice.tsx";
import { PasswordOwner, Problem } from "../../parts/screen.tsx";
import { useLoaded } from "../../parts/use_loaded.ts";
import { go, href } from "../../route.ts";
import { etcd, explain } from "../../session.ts";
import { KINDS, rangeText, rolesThatAllow, ROOT, type User } from "./permissions.ts";
import { readUser } from "./read.ts";

export interface UserViewProps {
  readonly name: string;
  readonly allRoles: readonly string[];
  readonly mayChange: boolean;
  readonly onGone: () => void;
}

export function UserView({ name, allRoles, mayChange, onGone }: UserViewProps) {
  const { value: user, problem, reload } = useLoaded((signal) => readUser(name, signal), []);
  const [failure, setFailure] = useState("");
  const change = (action: Promise<unknown>) =>
    action.then(() => {
      setFailure("");
      reload();
    }, (error) => setFailure(explain(error)));
  const remove = () =>
    ask({
      title: `Delete the user ${name}?`,
      text:
        "Clients that authenticate as this user will be rejected immediately. You can create it again with a new password.",
      action: "Delete the user",
      run: async () => {
        await etcd.call(Auth.userDelete, { name });
        notify(`Deleted the user ${name}.`);
        onGone();
        go("access");
      },
    });
  const others = allRoles.filter((role) => !user?.roles.some((own) => own.name === role));
  return (
    <>
      <div class="title">
        <h2 class="wrap">{name}</h2>
      </div>
      <Problem text={problem || failure} />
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
                      by the role <a href={href("access", { role: role.name })}>{role.name}</a>
                    </p>
                  </div>
                  {mayChange && (
                    <button
                      type="button"
                      aria-label={`Revoke the role ${role.name}`}
                      onClick={() => change(etcd.call(Auth.userRevokeRole, { name, role: role.name }))}
                    >
                      Revoke
                    </button>
                  )}
                </li>
              ))}
            </ul>
            {mayChange && others.length > 0 && (
              <select
                aria-label="Grant a role"
                value=""
                onChange={(event) =>
                  change(etcd.call(Auth.userGrantRole, { user: name, role: event.currentTarget.value }))}
              >
                <option value="">Grant a role</option>
                {others.map((role) => <option key={role}>{role}</option>)}
              </select>
            )}
          </section>
          <AccessCheck user={user} />
          {mayChange && (
            <section class="section">
              <h3>Password</h3>
              <PasswordForm name={name} />
            </section>
          )}
          {mayChange && (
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
      <label class="field">
        <span>Can {user.name} read or write a key?</span>
        <input
          class="mono"
          value={text}
          placeholder="app/config/theme"
          spellcheck={false}
          onInput={(event) => setText(event.currentTarget.value)}
        />
      </label>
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
  const submit = async (event: SubmitEvent) => {
    event.preventDefault();
    const form = event.currentTarget as HTMLFormElement;
    try {
      await etcd.call(Auth.userChangePassword, { name, password: String(new FormData(form).get("password")) });
      form.reset();
      notify(`${name} has a new password.`);
    } catch (error) {
      notify(explain(error));
    }
  };
  return (
    <form class="tools" onSubmit={submit}>
      <PasswordOwner name={name} />
      <input type="password" name="password" aria-label="New password" autocomplete="new-password" required />
      <button type="submit">Change password</button>
    </form>
  );
}

export function NewUser({ onMade }: { readonly onMade: () => void }) {
  const [problem, setProblem] = useState("");
  const submit = async (event: SubmitEvent) => {
    event.preventDefault();
    const fields = new FormData(event.currentTarget as HTMLFormElement);
    const name = String(fields.get("name"));
    try {
      await etcd.call(Auth.userAdd, {
        name,
        password: String(fields.get("password")),
        options: { no_password: false },
      });
      onMade();
      go("access", { user: name });
    } catch (error) {
      setProblem(explain(error));
    }
  };
  return (
    <form class="stack narrow" onSubmit={submit}>
      <h2>New user</h2>
      <label class="field">
        <span>Name</span>
        <input name="name" autocomplete="off" required ref={takeFocus} />
      </label>
      <label class="field">
        <span>Password</span>
        <input name="password" type="password" autocomplete="new-password" required />
      </label>
      <Problem text={problem} />
      <div class="tools">
        <button type="submit" class="primary">Create the user</button>
        <a class="button" href={href("access")}>Cancel</a>
      </div>
    </form>
  );
}
