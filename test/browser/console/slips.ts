import { Auth, Namespaces } from "../../../src/client/messages/mod.ts";
import { connect } from "../../../src/client/mod.ts";
import { check, pause, sees, type Trial } from "./trial.ts";

/** A missing slash, a selection that is dragged too far, and a screen that another client has outdated. */
export async function slips(trial: Trial): Promise<void> {
  const [{ url }] = await trial.startMembers([{ name: "slips" }]);
  using etcd = connect(url);
  const page = await trial.newPage(), text = new TextEncoder();

  await trial.run("a grant that covers several empty tenants must be confirmed", async () => {
    for (const name of ["team1", "team10"]) {
      await etcd.call(Namespaces.create, { name: text.encode(name), prefix: text.encode(`/${name}/`) });
    }
    await etcd.call(Auth.roleAdd, { name: "team" });
    await page.goto(`${url}/console/#/access?role=team`);
    await page.getByLabel("Key", { exact: true }).fill("/team1");
    await page.keyboard.press("Enter");
    await sees(page, "The prefix /team1 covers 2 tenants");
    check((await etcd.call(Auth.roleGet, { role: "team" })).perm.length === 0, "the permission was granted");
    await page.keyboard.press("Escape");
  });

  await trial.run("Refresh shows a role that another client has added", async () => {
    await etcd.call(Auth.roleAdd, { name: "newcomer" });
    await page.getByRole("button", { name: "Refresh" }).click();
    await sees(page, "newcomer");
  });

  await trial.run("a dialog closes on a click on its backdrop, but not when a drag ends there", async () => {
    await etcd.put("key", "value");
    await page.goto(`${url}/console/#/keys?key=key`);
    await page.getByRole("button", { name: "Rename" }).click();
    const { x, y } = (await page.getByLabel("New name").boundingBox())!;
    await page.mouse.move(x + 150, y + 10);
    await page.mouse.down();
    await page.mouse.move(5, y + 10, { steps: 4 });
    await page.mouse.up();
    await pause(page);
    check(await page.getByRole("dialog").count() === 1, "the drag closed the dialog");
    await page.mouse.click(5, 5);
    await page.getByRole("dialog").waitFor({ state: "detached" });
  });
}
