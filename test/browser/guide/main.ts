/**
 * `npm run test:guide`: the code of docs/browsers.md and docs/languages.md, behind load balancers, while members fail.
 * Needs root, Chromium, Go and Python.
 *
 * It runs in the nightly tier. It builds the programs of docs/browsers.md and of docs/languages.md#generated-clients
 * from their code blocks, and changes only the URL and the transport. The programs log in once to three members behind
 * the manual's HAProxy and nginx. After restarts, kills, partitions, a compaction and a hang, each map must equal the
 * store, and none may ever show a part of a transaction.
 */

import assert from "node:assert/strict";
import { Auth, KV, Lease } from "../../../src/client/messages/mod.ts";
import { until } from "../../harness/until.ts";
import { Deployment } from "../balancers/deployment.ts";
import { runIsolated } from "../balancers/isolated.ts";
import { LIBRARIES, NGINX_CHANGES } from "./build.ts";
import { PASSWORD, Site } from "./site.ts";

/** A page notices silence after 35 s, and its browser then needs a ping to give up the connection. */
const HANG_TIMEOUT_MS = 120_000;

/** They run in order, and each continues with the programs of the one before. */
const STEPS: Record<string, (site: Site) => Promise<void>> = {
  async "a wrong password is reported, and the right one shows the keys"(site) {
    for (const tab of site.tabs) {
      await tab.logIn("wrong");
      await tab.shows("invalid user ID or password");
      await tab.logIn(PASSWORD);
      await tab.page.getByLabel("Title").waitFor();
    }
    await leasesOfTabs(site);
    await site.expectCurrent();
  },

  async "a stream outlives defaultTimeoutMs"({ tabs }) {
    const counts = () => tabs.map((tab) => tab.callCount("Observe"));
    const before = counts();
    await until(() => tabs.every((tab) => tab.callCount("KeepAlive") >= 3), "15 s of renewals");
    assert.deepEqual(counts(), before);
  },

  async "a stale edit is refused, and succeeds after a new read"(site) {
    const [first, ...others] = site.tabs;
    await first.saveTitle("first");
    await first.shows("app/title=first");
    for (const tab of others) {
      await tab.saveTitle("stale");
      await tab.shows("The title was changed meanwhile.");
      await tab.saveTitle(`${tab}`);
      await first.shows(`app/title=${tab}`);
    }
    assert.equal((await site.list("app/title"))[0].version, site.tabs.length);
  },

  async "a page reads the reason of an error"(site) {
    await site.asRoot("namespace create app --prefix app/ --read-only");
    for (const tab of site.tabs) {
      await tab.saveTitle("refused");
      await tab.shows("Editing is turned off.");
      assert.equal(await tab.page.getByLabel("Title").inputValue(), "refused");
    }
    await site.asRoot("namespace delete app");
  },

  async "edits succeed while other users are added"(site) {
    await using root = site.deployment.rootAt(site.members[0]);
    let isDone = false;
    const addUsers = async () => {
      for (let i = 0; !isDone; i++) {
        await root.call(Auth.userAdd, { name: `user${i}`, options: { no_password: true } });
        await Bun.sleep(100);
      }
    };
    await Promise.all([addUsers(), editInEachTab(site).finally(() => isDone = true)]);
  },

  "maps and leases survive a rolling restart": (site) => failEachMember(site, "stopped"),
  "maps and leases survive a killed member": (site) => failEachMember(site, "killed"),
  "maps and leases survive a partition": (site) => failEachMember(site, "partitioned"),

  async "a map that has missed compacted changes is replaced"(site) {
    await site.deployment.balancers.stop();
    for (const tab of site.tabs) await tab.shows("may be out of date");
    await site.change();
    await site.change();
    await using root = site.deployment.rootAt(site.members[0]);
    await root.call(KV.compact, { revision: BigInt((await site.list("app/")).revision) });
    await site.deployment.balancers.start(NGINX_CHANGES);
    await site.expectCurrent();
    for (const { page } of site.tabs) await page.getByRole("alert").waitFor({ state: "detached" });
  },

  async "a page registers again when its lease is gone"(site) {
    await using root = site.deployment.rootAt(site.members[0]);
    for (const ID of await leasesOfTabs(site)) await root.call(Lease.revoke, { ID });
    await leasesOfTabs(site);
    await site.expectCurrent();
  },

  async "maps leave a member that hangs"(site) {
    const { deployment } = site;
    const { balancers } = deployment;
    const [victim, ...others] = site.members;
    // Noticing a hang takes long, so all of HAProxy's clients are first moved to one member.
    await balancers.setWeight(others, 0);
    for (const member of others) {
      await member.stop();
      await deployment.heal();
    }
    await site.change();
    await site.expectCurrent();
    await balancers.setWeight(others, 1);
    await deployment.inflict("frozen", victim);
    await site.change(others[0]);
    await site.expectCurrent(others[0], HANG_TIMEOUT_MS);
    await deployment.heal();
  },

  async "the first login lasts until the password changes"(site) {
    for (const tab of site.tabs) {
      await tab.page.reload();
      await tab.shows("app/title=");
      assert.equal(tab.callCount("Authenticate"), 2, "one wrong password, and one login");
    }
    await using root = site.deployment.rootAt(site.members[0]);
    await root.call(Auth.userChangePassword, { name: "ann", password: "new" });
    for (const program of site.programs) {
      await until(() => !program.isRunning, `${program} ends`);
      assert.match(program.logTail(), /unauthenticated/i);
    }
    for (const tab of site.tabs) {
      await tab.shows("Please log in again.");
      await tab.logIn("new");
      await tab.shows("app/title=");
    }
  },

  async "logging out ends the tab's token"({ tabs }) {
    for (const tab of tabs) {
      const token = await tab.page.evaluate("sessionStorage.getItem('token')");
      await tab.page.getByRole("button", { name: "Log out" }).click();
      await tab.page.getByRole("button", { name: "Log in" }).waitFor();
      const request = {
        method: "POST",
        headers: { "content-type": "application/json", authorization: token },
        body: '{"key":"YXBwL2E="}',
      };
      const read = `fetch("/etcdserverpb.KV/Range", ${JSON.stringify(request)}).then(({ status }) => status)`;
      await until(async () => await tab.page.evaluate(read) === 401, "the end of the token");
    }
  },
};

/** Each member fails once, so the fault reaches the leader and every client. The maps must recover while it lasts. */
async function failEachMember(site: Site, fault: "stopped" | "killed" | "partitioned"): Promise<void> {
  const { deployment } = site;
  const { balancers } = deployment;
  const leases = await leasesOfTabs(site);
  for (const victim of site.members) {
    const survivor = site.members.find((member) => member !== victim)!;
    await (fault === "stopped" ? victim.stop() : deployment.inflict(fault, victim));
    await site.change(survivor);
    await site.expectCurrent(survivor);
    if (fault === "partitioned") {
      await until(() => balancers.hasNoticed("HAProxy", victim), `HAProxy avoids ${victim}`);
      await editInEachTab(site);
    }
    await deployment.heal();
    await until(() => !balancers.hasNoticed("HAProxy", victim), `HAProxy uses ${victim} again`);
  }
  assert.deepEqual(await leasesOfTabs(site), leases);
}

/** More edits than there are members, and none is repeated. */
async function editInEachTab({ tabs }: Site): Promise<void> {
  for (const tab of tabs) {
    // Another tab may have changed the title, so this one only reads its revision.
    await tab.saveTitle("stale");
    for (let i = 0; i < 4; i++) {
      const title = crypto.randomUUID();
      await tab.saveTitle(title);
      await tab.shows(`app/title=${title}`);
    }
  }
}

function leasesOfTabs(site: Site): Promise<bigint[]> {
  const look = async () => {
    const entries = await site.list("app/online/");
    return entries.length === site.tabs.length && entries.map(({ lease }) => lease);
  };
  return until(look, "each tab is registered once", { pollMs: 500 });
}

await runIsolated(LIBRARIES, async (context) => {
  const site = new Site(await Deployment.startInPods(context));
  await site.start(context);
  for (const [name, step] of Object.entries(STEPS)) {
    const startMs = performance.now();
    await step(site);
    console.log(`ok     ${name} (${Math.round((performance.now() - startMs) / 1000)} s)`);
  }
});
