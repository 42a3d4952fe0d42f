import { Auth } from "../../../client/messages/mod.ts";
import { ask } from "../../parts/ask.tsx";
import { argument, type Commands, gateway, keelson, typescript } from "../../parts/command.tsx";
import { Tag } from "../../parts/icons.tsx";
import { withVisibleBlanks } from "../../../base/text/key_text.ts";
import { Rows } from "../../parts/rows.tsx";
import { Choice, Empty, Head, Problem } from "../../parts/screen.tsx";
import { useLoaded } from "../../parts/use_loaded.ts";
import { relearnWho, writer } from "../../parts/writer.ts";
import { go, href, route } from "../../route.ts";
import { etcd, mayAdminister, mayWrite, who, writeCount } from "../../session.ts";
import { askToEnable } from "./enabling.tsx";
import { type Names, ROOT } from "./permissions.ts";
import { NewRole, RoleView } from "./role_view.tsx";
import { NewUser, UserView } from "./user_view.tsx";

/** Lists users and roles. A user without the root role gets only their own name and roles. */
async function readNames(signal: AbortSignal): Promise<Names> {
  const { is_admin: isAdmin, user, roles: ownRoles } = who.value!;
  if (!isAdmin) return { users: [user], roles: ownRoles };
  const [{ users }, { roles }] = await Promise.all([
    etcd.call(Auth.userList, {}, { signal }),
    etcd.call(Auth.roleList, {}, { signal }),
  ]);
  return { users: [...users].sort(), roles: [...roles].sort() };
}

const VIEWS = ["Users", "Roles"] as const;

export function Access() {
  const { get } = route.value;
  const user = get("user");
  const role = get("role");
  const isNew = get("new") !== "";
  const view = role !== "" || get("view") === "roles" ? VIEWS[1] : VIEWS[0];
  const isRoles = view === VIEWS[1];
  const back = href("access", { view: isRoles ? "roles" : "" });
  const { value: names, problem } = useLoaded(readNames, [who.value!.is_admin, who.value!.roles.join()]);
  const mayChange = mayAdminister.value;
  const isEnabled = who.value!.is_access_control_enabled;
  const shown = (isRoles ? names?.roles : names?.users) ?? [];
  const isChosen = user !== "" || role !== "" || isNew;
  return (
    <>
      <Head
        title="Access"
        sub={isEnabled
          ? <Tag kind="good" text="Authentication is enabled" />
          : <Tag kind="warn" text="Authentication is disabled" />}
        commands={commandsOf(user, role, isRoles)}
      >
        <button type="button" onClick={() => writeCount.value++}>Refresh</button>
        {!isEnabled && !mayWrite.value && names !== undefined && (
          <span class="quiet">
            To enable it, run {!names.users.includes(ROOT) && (
              <>
                <code>{keelson()} user add {ROOT}</code>, then{" "}
              </>
            )}
            <code>{keelson()} auth enable</code>.
          </span>
        )}
        {mayChange && (isEnabled
          ? <button type="button" onClick={askToDisable}>Disable authentication</button>
          : names && <button type="button" onClick={() => askToEnable(names)}>Enable authentication</button>)}
      </Head>
      <div class={`split${isChosen ? " chosen" : ""}`}>
        <section class="list" aria-label={view}>
          <div class="tools">
            <Choice
              label="What is shown"
              names={VIEWS}
              chosen={view}
              onChoose={(chosen) => go("access", { view: chosen === VIEWS[1] ? "roles" : "" })}
            />
            {mayChange && (
              <a class="button push" href={href("access", { view: isRoles ? "roles" : "", new: "1" })}>
                {isRoles ? "New role" : "New user"}
              </a>
            )}
          </div>
          <Problem text={problem} />
          {names !== undefined && shown.length === 0
            ? (
              <Empty title={isRoles ? "There are no roles yet" : "There are no users yet"}>
                <p>
                  {isRoles
                    ? "A role grants read or write access to keys. Create one, then grant it to users."
                    : "Create a role, then its users, then enable authentication."}
                </p>
              </Empty>
            )
            : (
              <Rows
                label={view}
                head={<span>Name</span>}
                rows={shown}
                chosen={shown.indexOf(isRoles ? role : user)}
                nameOf={(name) => name}
                onChoose={(name) => go("access", isRoles ? { role: name } : { user: name })}
                draw={(name) => <span class="cut">{withVisibleBlanks(name)}</span>}
              />
            )}
        </section>
        <section class="detail" aria-label="Selection">
          {isChosen && <a class="button back" href={back}>All {isRoles ? "roles" : "users"}</a>}
          {isNew
            ? isRoles ? <NewRole /> : <NewUser />
            : user !== ""
            ? <UserView key={user} name={user} allRoles={names?.roles ?? []} mayChange={mayChange} />
            : role !== ""
            ? <RoleView key={role} name={role} mayChange={mayChange} />
            : shown.length > 0 && <Empty title={`Select a ${isRoles ? "role" : "user"} to see its permissions`} />}
        </section>
      </div>
    </>
  );
}

function askToDisable(): void {
  ask({
    title: "Disable authentication?",
    text: "Any client that can reach a member will be able to read and write all keys. Users and roles are kept.",
    action: "Disable",
    run: async () => {
      await writer.call(Auth.disable, {});
      await relearnWho();
      return { text: "Authentication is disabled.", isPublic: true };
    },
  });
}

function commandsOf(user: string, role: string, isRoles: boolean): Commands {
  if (user !== "") {
    return {
      keelson: `${keelson()} user get ${argument(user, "--detail")}`,
      curl: gateway("auth/user/get", { name: user }),
      typescript: typescript(
        `const { roles } = await etcd.call(Auth.userGet, { name: ${JSON.stringify(user)} });`,
        "Auth",
      ),
    };
  }
  if (role !== "") {
    return {
      keelson: `${keelson()} role get ${argument(role)}`,
      curl: gateway("auth/role/get", { role }),
      typescript: typescript(
        `const { perm } = await etcd.call(Auth.roleGet, { role: ${JSON.stringify(role)} });`,
        "Auth",
      ),
    };
  }
  const kind = isRoles ? "role" : "user";
  return {
    keelson: `${keelson()} ${kind} list`,
    curl: gateway(`auth/${kind}/list`, {}),
    typescript: typescript(`const { ${kind}s } = await etcd.call(Auth.${kind}List, {});`, "Auth"),
  };
}
