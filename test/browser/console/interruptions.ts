import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Auth, Maintenance } from "../../../src/client/messages/mod.ts";
import { connect } from "../../../src/client/mod.ts";
import { THREE } from "../../interop/cluster/cluster.ts";
import { guard, signIn } from "./hostile.ts";
import { typeInto } from "./person.ts";
import { check, pause, sees, type Trial } from "./trial.ts";

/** A login ends, a tab is left open, or the quorum is lost in the middle of a change. */
export async function interruptions(trial: Trial): Promise<void> {
  const key = join(trial.newDirectory(), "key");
  writeFileSync(key, "k".repeat(32));
  const flags = ["--auth-token", `jwt,sign-method=HS256,priv-key=${key}`];
  const [{ url }] = await trial.startMembers([{ name: "jwt", flags }]);
  using etcd = await guard(url);
  const page = await trial.newPage();
  const tenant = await trial.newPage();
  const button = (name: string) => page.getByRole("button", { name, exact: true }).last();
  const askToDeleteRole = async (url: string, role: string) => {
    await page.goto(`${url}/console/#/access?role=${role}`);
    await sees(page, /^\d+ users?$/);
    await button("Delete the role").click();
    await page.getByRole("dialog").waitFor();
  };

  await trial.run("an idle Access screen proposes nothing", async () => {
    for (const [tab, user] of [[page, "root"], [tenant, "alice"]] as const) {
      await signIn(tab, url, user);
      await tab.goto(`${url}/console/#/access?user=alice`);
      await sees(tab, "Read keys that begin with app/");
    }
    await pause(page);
    const index = async () => (await etcd.call(Maintenance.status, {})).raftIndex;
    const before = await index();
    await page.waitForTimeout(11_000);
    check(await index() === before, "the Raft log has grown");
  });

  await trial.run("a change that ends logins by JWT leads to the sign-in form, which names nothing", async () => {
    await askToDeleteRole(url, "alice");
    await button("Delete the role").click();
    for (const tab of [page, tenant]) await tab.getByRole("button", { name: "Sign in" }).waitFor();
    await sees(page, "The last change was made.");
    check(await page.getByText("alice").count() === 0, "the role is named");
    for (const label of ["User", "Password"]) await typeInto(page.getByLabel(label), "root");
    await button("Sign in").click();
    await button("Sign out").waitFor();
    check(await button("Dismiss").count() === 0, "a notice has outlived its session");
  });

  await trial.run("no notice or dialog reaches the next user after a login has ended", async () => {
    await etcd.put("private", "");
    await page.goto(`${url}/console/#/keys?key=private`);
    await button("Delete").click();
    await button("Delete the key").click();
    await button("Undo").waitFor();
    await page.goto(`${url}/console/#/access?user=alice`);
    await button("Delete the user").click();
    await pause(page);
    await page.context().clearCookies();
    await button("Delete the user").click();
    await button("Sign in").waitFor();
    check(await page.getByText("private").count() === 0, "the sign-in page names the key");
    for (const label of ["User", "Password"]) await typeInto(page.getByLabel(label, { exact: true }), "alice");
    await button("Sign in").click();
    await button("Sign out").waitFor();
    check(await page.locator(".notice button, dialog").count() === 0, "a notice or a dialog is left");
  });

  await trial.run("a change that is canceled without a quorum is not made when the quorum returns", async () => {
    const [first, second, third] = await trial.startMembers(THREE);
    using etcd = connect(first.url);
    await etcd.call(Auth.roleAdd, { name: "kept" });
    await askToDeleteRole(first.url, "kept");
    for (const member of [second, third]) await member.stop("SIGKILL");
    await button("Delete the role").click();
    await page.locator("dialog [aria-busy=true]").waitFor();
    await button("Cancel").click();
    await sees(page, /^Canceled\.$/);
    second.spawn();
    await sees(page, "Degraded: 2 of 3 members up");
    await sees(page, "No permissions.");
    await pause(page);
    check((await etcd.call(Auth.roleList, {})).roles.includes("kept"), "the role was deleted");
  });
}
