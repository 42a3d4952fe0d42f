import { useState } from "preact/hooks";
import { Auth } from "../../../client/messages/mod.ts";
import type { EtcdError } from "../../../client/mod.ts";
import { Dialog } from "../../parts/dialog.tsx";
import { counted } from "../../parts/format.ts";
import { Icon } from "../../parts/icons.tsx";
import { notify } from "../../parts/notice.tsx";
import { PasswordOwner, Problem } from "../../parts/screen.tsx";
import { etcd, explain, logIn } from "../../session.ts";
import { type Names, ROOT } from "./permissions.ts";

const STEPS = [
  "The user root has the password that you enter here",
  "It has the role root, which has all permissions",
  "Authentication is enabled",
  "You are signed in as root",
] as const;

/**
 * The dialog that enables authentication. It always sets root's password first, because enabling authentication with an
 * unknown password would lock the operator out.
 */
export function Enabling({ names, onClose }: { readonly names: Names; readonly onClose: () => void }) {
  const [done, setDone] = useState(0);
  const [problem, setProblem] = useState("");
  const [isRunning, setRunning] = useState(false);
  const others = names.users.filter((name) => name !== ROOT).length;
  const submit = async (event: SubmitEvent) => {
    event.preventDefault();
    const password = String(new FormData(event.currentTarget as HTMLFormElement).get("password"));
    const steps = [
      () =>
        names.users.includes(ROOT)
          ? etcd.call(Auth.userChangePassword, { name: ROOT, password })
          : etcd.call(Auth.userAdd, { name: ROOT, password, options: { no_password: false } }),
      async () => {
        await etcd.call(Auth.roleAdd, { name: ROOT }).catch(unless("ROLE_NAME_ALREADY_EXISTS"));
        await etcd.call(Auth.userGrantRole, { user: ROOT, role: ROOT });
      },
      () => etcd.call(Auth.enable, {}),
      () => logIn(ROOT, password),
    ];
    setRunning(true);
    setProblem("");
    try {
      for (const [index, step] of steps.entries()) {
        if (index < done) continue;
        await step();
        setDone(index + 1);
      }
      notify("Authentication is enabled, and you are signed in as root.");
      onClose();
    } catch (error) {
      setProblem(explain(error));
      setRunning(false);
    }
  };
  return (
    <Dialog title="Enable authentication" onClose={onClose}>
      <form class="stack" onSubmit={submit}>
        <p>
          Every client will then need a user name and password, or a client certificate. {others === 0
            ? "There are no users besides root: current clients of this cluster will be rejected."
            : `${counted(others, "other user")} ${
              others === 1 ? "is" : "are"
            } defined: all other clients will be rejected.`}
        </p>
        <ol class="steps">
          {STEPS.map((step, index) => (
            <li key={step} class={index < done ? "done" : ""}>
              {index < done ? <Icon name="good" /> : <span class="tag">{index + 1}</span>}
              {step}
            </li>
          ))}
        </ol>
        <PasswordOwner name={ROOT} />
        <label class="field">
          <span>Password for root</span>
          <input name="password" type="password" autocomplete="new-password" required autofocus />
        </label>
        <Problem text={problem} />
        <div class="tools end">
          <button type="button" onClick={onClose}>Cancel</button>
          <button type="submit" class="primary" disabled={isRunning}>Enable</button>
        </div>
      </form>
    </Dialog>
  );
}

function unless(reason: string): (error: EtcdError) => void {
  return (error) => {
    if (error.reason !== reason) throw error;
  };
}
