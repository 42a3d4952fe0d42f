import { Auth } from "../../../client/messages/mod.ts";
import type { EtcdError } from "../../../client/mod.ts";
import { ask } from "../../parts/ask.tsx";
import { counted } from "../../parts/format.ts";
import { Field, PasswordOwner } from "../../parts/screen.tsx";
import type { Written } from "../../parts/write.tsx";
import { readSignal, relearnWho, writer } from "../../parts/writer.ts";
import { explain, logIn } from "../../session.ts";
import { type Names, ROOT } from "./permissions.ts";
import { newPassword } from "./new_password.ts";
import { listUsers } from "./read.ts";

export function askToEnable({ users }: Names): void {
  const others = users.filter((name) => name !== ROOT).length;
  ask({
    title: "Enable authentication",
    text: "Every client will then need a user name and password, or a client certificate. " +
      `Besides root, the cluster has ${counted(others, "user")}; all other clients will be rejected. ` +
      "The user root gets this password and all permissions.",
    action: "Enable",
    fields: (
      <>
        <Field
          label="Password for root"
          name="password"
          type="password"
          autocomplete="new-password"
          required
          autofocus
        />
        <PasswordOwner name={ROOT} />
      </>
    ),
    run: (field) => enable(newPassword(field)),
  });
}

/** Sets root's password first, because enabling authentication with an unknown one would lock the operator out. */
async function enable(password: string): Promise<Written> {
  const [root] = await listUsers({ name: ROOT }, readSignal());
  if (root?.no_password) {
    throw new Error("The user root was added with --no-password, and can never have one. Delete it, and try again.");
  }
  if (root === undefined) await writer.call(Auth.userAdd, { name: ROOT, password, options: { no_password: false } });
  else await writer.call(Auth.userChangePassword, { name: ROOT, password });
  await writer.call(Auth.roleAdd, { name: ROOT }).catch((error: EtcdError) => {
    if (error.reason !== "ROLE_NAME_ALREADY_EXISTS") throw error;
  });
  await writer.call(Auth.userGrantRole, { user: ROOT, role: ROOT });
  await writer.call(Auth.enable, {});
  try {
    // The login outlives the dialog, which the sign-in form replaces as soon as any other request is refused.
    await logIn(ROOT, password);
  } catch (error) {
    // `keelson console` refuses every login, and its message says how to continue.
    await relearnWho();
    return { text: `Authentication is enabled, but signing in as root failed. ${explain(error)}`, isPublic: true };
  }
  return { text: "Authentication is enabled, and you are signed in as root.", isPublic: true };
}
