import { connect } from "../../../src/client/mod.ts";
import { typeInto } from "./person.ts";
import { SCREENS } from "./screens.ts";
import { check, sees, type Trial } from "./trial.ts";

/** Three members, one of them etcd, fail one after the other. The story begins with an empty cluster. */
export async function cluster(trial: Trial): Promise<void> {
  const [east, west, old] = await trial.startMembers([
    { name: "east" },
    { name: "west" },
    { name: "old", kind: "etcd" },
  ]);
  const page = await trial.newPage();
  const home = `${east.url}/console/`;

  await trial.run("a plain etcd in the cluster is one of its members", async () => {
    await page.goto(home);
    await sees(page, "Healthy: 3 of 3 members up, tolerates 1 failure");
    await sees(page, "etcd reports no statistics here");
    check(
      await page.getByRole("row", { name: /^old [0-9a-f]+ http\S+ (?:Leader|Follower) etcd 3\.7\.5/ }).count() === 1,
      "it has no row",
    );
  });

  for (const [name, text] of Object.entries(EMPTY)) {
    await trial.run(`${name} without anything to show`, async () => {
      await page.goto(`${home}#/${name}`);
      await sees(page, text);
      await trial.look(page, `${name}-empty`);
    });
  }

  await connect(east.url).put("app/theme", "dark");
  await trial.run("where a member stops, the same place is at another", async () => {
    await page.goto(`${home}#/keys?key=app/theme`);
    await sees(page, "dark");
    await east.stop("SIGKILL");
    await sees(page, "The member that served this page is not responding.");
    await trial.look(page, "stopped");
    await page.getByRole("link", { name: "west", exact: true }).click();
    await page.waitForURL(`${west.url}/console/#/keys?key=app/theme`);
    await sees(page, "dark");
  });

  await trial.run("without a leader the page says so, and keys can still be read", async () => {
    await old.stop("SIGKILL");
    await sees(page, "The cluster has no leader, so writes are unavailable.");
    await page.reload();
    await sees(page, "dark");
    await page.getByRole("button", { name: "Edit" }).click();
    await typeInto(page.locator(".cm-content"), "light");
    await page.getByRole("button", { name: "Save" }).click();
    await sees(page, /^The cluster (?:did not respond in time|has no leader at the moment)/);
    await page.getByRole("link", { name: "Details" }).click();
    await sees(page, "Quorum lost: 1 of 3 members up, 2 needed; missing: east, old");
    await trial.look(page, "leaderless");
  });

  await trial.run("when there is a leader again, the page knows by itself", async () => {
    old.spawn();
    await sees(page, "Degraded: 2 of 3 members up, no fault tolerance");
    check(await page.getByText("The cluster has no leader").count() === 0, "the bar stays");
  });

  await trial.run("with a member down, the overview shows the members first, and every screen says so", async () => {
    await trial.look(page, "degraded");
    const table = (await page.getByRole("group", { name: "Members" }).boundingBox())!;
    const findings = (await page.getByRole("list", { name: "Findings" }).boundingBox())!;
    check(table.y < findings.y && table.y + table.height < page.viewportSize()!.height, "the members are not in view");
    for (const { name } of SCREENS.filter(({ name }) => name !== "overview")) {
      await page.goto(`${west.url}/console/#/${name}`);
      await page.locator(".bar").getByText("Degraded: 2 of 3 members up").waitFor();
      if (name === "keys") await trial.look(page, "degraded-keys");
    }
  });
}

/** The advice that each screen shows while it has no data. */
const EMPTY: Readonly<Record<string, string>> = {
  keys: "There are no keys yet",
  history: "Enter a key to see its history",
  watch: "No events yet",
  leases: "There are no leases",
  access: "There are no users yet",
  namespaces: "There are no namespaces",
  space: "No keys here",
  requests: "No slow requests",
  metrics: "Key operations",
  backups: "No member keeps a backup",
  overview: "Healthy: 3 of 3 members up, tolerates 1 failure",
};
check(SCREENS.every(({ name }) => name in EMPTY), "a screen is missing");
