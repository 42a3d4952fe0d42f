import type { Route } from "playwright-core";
import { Auth, KV, Lease } from "../../../src/client/messages/mod.ts";
import { connect } from "../../../src/client/mod.ts";
import { Traffic, typeInto } from "./person.ts";
import { check, pause, sees, type Trial } from "./trial.ts";

const DOUBT = "The change may still have been made.";

/** Requests and responses are lost, late or doubled, while other clients write. */
export async function outcomes(trial: Trial): Promise<void> {
  const [{ url }] = await trial.startMembers([{ name: "outcomes" }]);
  using etcd = connect(url);
  await using traffic = new Traffic(etcd, () => "busy");
  const page = await trial.newPage();
  const open = async (place: string) => {
    await page.goto("about:blank");
    await page.goto(`${url}/console/#/${place}`);
  };
  const press = async (name: string) => {
    await pause(page);
    await page.getByRole("button", { name, exact: true }).last().click();
  };
  const holds = async (key: string, text: string | undefined) => {
    const stored = (await etcd.get(key))?.text();
    check(stored === text, `${key} holds ${stored}`);
  };
  const undo = async () => {
    await press("Undo");
    await sees(page, "Undid the change");
  };
  const edit = async (key: string) => {
    await etcd.put(key, "old");
    await open(`keys?key=${key}`);
    await press("Edit");
    await typeInto(page.locator(".cm-content"), "mine");
  };
  const savedText = (revision: number | bigint) => `Saved as revision ${revision.toLocaleString("en")}:`;

  /** Hands the next request that changes the store to `handle`. */
  const intercept = async (handle: (route: Route) => Promise<unknown>, path = /Txn$/) => {
    await page.unrouteAll();
    let isHandled = false;
    await page.route(path, (route) => {
      // A transaction without comparisons only reads. Field 1, which begins the message, has the comparisons.
      const isRead = route.request().url().endsWith("Txn") && route.request().postDataBuffer()![0] !== 0x0a;
      if (isHandled || isRead) return route.fallback();
      isHandled = true;
      return handle(route);
    });
  };
  const loseResponse = (meanwhile?: () => Promise<unknown>, path?: RegExp) =>
    intercept((route) => route.fetch().then(meanwhile).then(() => route.abort()), path);
  /** Fails the next write in the browser. The returned function delivers it to the member after all. */
  const holdRequest = async (meanwhile?: () => Promise<unknown>) => {
    const held = Promise.withResolvers<Route>();
    await intercept(async (route) => {
      held.resolve(route);
      await meanwhile?.();
      await route.abort();
    });
    return async () => check((await page.request.fetch((await held.promise).request())).ok(), "it was not delivered");
  };

  await trial.run("a save and its Undo are reported although their responses are lost", async () => {
    await edit("save");
    await loseResponse();
    await press("Save");
    await sees(page, "Saved as revision");
    await sees(page, savedText((await etcd.get("save"))!.modRevision));
    await loseResponse();
    await undo();
    await holds("save", "old");
  });

  await trial.run("a save that the browser sends twice is no conflict", async () => {
    await edit("twice");
    await intercept((route) => route.fetch().then(() => route.continue()));
    await press("Save");
    await sees(page, "Saved as revision");
  });

  await trial.run("a lost save is found behind another client's later write, which Undo leaves alone", async () => {
    await edit("overtaken");
    let revision = 0;
    await loseResponse(async () => {
      revision = (await etcd.get("overtaken"))!.modRevision;
      for (const value of ["later", "theirs"]) await etcd.put("overtaken", value);
    });
    await press("Save");
    await sees(page, "Saved as revision");
    await sees(page, savedText(revision));
    await press("Undo");
    await sees(page, "nothing was undone");
    await holds("overtaken", "theirs");
  });

  await trial.run("a lost save that another client has preceded is a conflict", async () => {
    await edit("preceded");
    await holdRequest(() => etcd.put("preceded", "theirs").then(() => etcd.put("preceded", "mine")));
    await press("Save");
    await sees(page, "Another client saved this key");
  });

  await trial.run("a save whose history is compacted stays in doubt", async () => {
    await edit("compacted");
    await loseResponse(async () => etcd.call(KV.compact, { revision: BigInt(await etcd.put("compacted", "theirs")) }));
    await press("Save");
    await sees(page, DOUBT);
  });

  await trial.run("a new key with a TTL is created once", async () => {
    await open("keys?new=1");
    await typeInto(page.getByLabel("Name"), "leased");
    await typeInto(page.getByLabel(/^TTL/), "1h");
    const deliver = await holdRequest();
    await press("Save");
    await sees(page, DOUBT);
    await deliver();
    await press("Save");
    await sees(page, "Created leased.");
    const { leases } = await etcd.call(Lease.leases, {});
    check(leases.length === 1 && leases[0].ID === (await etcd.get("leased"))!.lease, "the leases are wrong");
    await undo();
    await holds("leased", undefined);
  });

  await trial.run("a save after an unconfirmed one with another value is a conflict with that", async () => {
    await edit("edited");
    const deliver = await holdRequest();
    await press("Save");
    await sees(page, DOUBT);
    await deliver();
    await typeInto(page.locator(".cm-content"), "second");
    await press("Save");
    await sees(page, "Your earlier attempt was saved after all");
    await sees(page, "Your value, which Save writes");
    await holds("edited", "mine");
    await press("Save");
    await sees(page, "Saved as revision");
    await holds("edited", "second");
  });

  await trial.run("an unconfirmed creation lets neither its own form nor a later one overwrite the key", async () => {
    const create = async (key: string, value: string) => {
      await typeInto(page.getByLabel("Name"), key);
      await typeInto(page.locator(".cm-content"), value);
      await press("Save");
    };
    await open("keys?new=1");
    for (const key of ["same", "later"]) {
      const deliver = await holdRequest();
      await create(key, "first");
      await sees(page, DOUBT);
      await deliver();
    }
    await create("same", "other");
    await sees(page, "Your earlier attempt was saved after all");
    await press("Cancel");
    await press("Discard");
    await page.goto(`${url}/console/#/keys?new=1`);
    await create("later", "other");
    await sees(page, "This key already exists.");
    for (const key of ["same", "later"]) await holds(key, "first");
    await press("Cancel");
    await press("Discard");
  });

  await trial.run("Undo is offered again after an unknown outcome, and finds its first attempt", async () => {
    await edit("again");
    await press("Save");
    await sees(page, "Saved as revision");
    const deliver = await holdRequest();
    await press("Undo");
    await sees(page, DOUBT);
    await deliver();
    await undo();
    await holds("again", "old");
  });

  await trial.run("after a compaction, Undo restores a key, and is not offered again for a folder", async () => {
    const compact = async () => etcd.call(KV.compact, { revision: BigInt(await etcd.put("tick", "")) });
    await etcd.put("gone/a", "value");
    await open("keys?key=gone/a");
    await press("Delete");
    await press("Delete the key");
    await sees(page, "Deleted gone/a");
    await compact();
    await undo();
    await holds("gone/a", "value");
    await open("keys?folder=gone/");
    await press("Delete folder");
    await press("Delete 1 key");
    await sees(page, "Deleted 1 key");
    await compact();
    await press("Undo");
    await sees(page, "has been compacted");
    check(await page.getByRole("button", { name: "Undo" }).count() === 0, "Undo is offered again");
  });

  await trial.run("Undo leaves a key alone that has the saved revision but another value", async () => {
    await edit("reused");
    await press("Save");
    await sees(page, "Saved as revision");
    // The responses are those of a member that has reused the revision for another value.
    await page.route(/KV\/Range$/, async (route) => {
      const response = await route.fetch();
      const body = await response.body();
      if (body.includes("mine")) body.write("else", body.indexOf("mine"));
      await route.fulfill({ response, body });
    });
    await press("Undo");
    await sees(page, "nothing was undone");
    await page.unrouteAll({ behavior: "wait" });
    await holds("reused", "mine");
  });

  const writes = [{
    name: "a deletion",
    place: "keys?key=NAME/a",
    begin: () => press("Delete"),
    action: "Delete the key",
    notice: "Deleted NAME/a",
  }, {
    name: "a folder's deletion",
    place: "keys?folder=NAME/",
    begin: () => press("Delete folder"),
    action: "Delete 2 keys",
    notice: "Deleted 2 keys below NAME/",
  }, {
    name: "a rename",
    place: "keys?key=NAME/a",
    begin: () => press("Rename").then(() => page.getByLabel("New name").pressSequentially("x")),
    action: "Rename",
    notice: "Renamed NAME/a to",
  }];
  for (const [index, { name, place, begin, action, notice }] of writes.entries()) {
    for (const fate of ["lost", "late"]) {
      await trial.run(`${name} that is ${fate} gets its notice and its Undo`, async () => {
        const folder = fate + index;
        for (const key of ["a", "b"]) await etcd.put(`${folder}/${key}`, key);
        await open(place.replace("NAME", folder));
        await begin();
        const meanwhile = () => etcd.put(`${folder}/theirs`, "").then(() => traffic.writes(3));
        if (fate === "lost") await loseResponse(meanwhile);
        else {
          const deliver = await holdRequest();
          await press(action);
          await sees(page, DOUBT);
          await traffic.writes(3);
          await deliver();
          await meanwhile();
        }
        await press(action);
        await sees(page, notice.replace("NAME", folder));
        await holds(`${folder}/a`, undefined);
        await loseResponse();
        await undo();
        for (const key of ["a", "b"]) await holds(`${folder}/${key}`, key);
      });
    }
  }

  await trial.run("a folder that another client has emptied is not reported as deleted", async () => {
    await etcd.put("emptied/a", "");
    await open("keys?folder=emptied/");
    await press("Delete folder");
    await sees(page, "1 key below it");
    await etcd.delete("emptied/a");
    await loseResponse();
    await press("Delete 1 key");
    await sees(page, "The folder has no keys any more");
  });

  await trial.run("a restored value is reported although the response is lost", async () => {
    const revision = await etcd.put("restored", "first");
    await etcd.put("restored", "second");
    await open(`history?key=restored&revision=${revision}`);
    await loseResponse();
    await press("Restore this value");
    await sees(page, "Restored restored from revision");
    await undo();
    await holds("restored", "second");
  });

  await trial.run("a rollback whose response is lost blames no other client", async () => {
    const revision = await etcd.put("back/a", "first");
    await etcd.put("back/a", "second");
    await open("keys?folder=back/&rollback=1");
    await page.getByLabel("Select the state by").selectOption("revision");
    await typeInto(page.getByLabel("Revision", { exact: true }), String(revision));
    await press("Preview");
    await page.getByRole("button", { name: /^Roll back/ }).click();
    await typeInto(page.getByLabel(/to confirm/), "back/");
    await loseResponse();
    await press("Change 1 key");
    await sees(page, /^Rolled back to revision/);
    await holds("back/a", "first");
  });

  await trial.run("a revocation whose response is lost offers Undo", async () => {
    await etcd.call(Lease.grant, { ID: 2n, TTL: 600n });
    await etcd.put("held", "value", { lease: 2n });
    await open("leases?lease=2");
    await press("Revoke");
    await loseResponse(() => traffic.writes(2), /LeaseRevoke$/);
    await press("Revoke, and delete 1 key");
    await sees(page, "and deleted held");
    await press("Undo");
    await press("Restore 1 key");
    await sees(page, "Restored 1 key");
    await holds("held", "value");
  });

  await trial.run("a revocation is reported although the holder's last write hides its revision", async () => {
    await etcd.call(Lease.grant, { ID: 3n, TTL: 600n });
    await etcd.put("beat", "1", { lease: 3n });
    await open("leases?lease=3");
    await press("Revoke");
    await intercept(async (route) => {
      await etcd.put("beat", "2", { lease: 3n });
      await route.fetch();
      await route.abort();
    }, /LeaseRevoke$/);
    await press("Revoke, and delete 1 key");
    await sees(page, "and deleted beat");
  });

  await trial.run("the refusal of a repeated change of users does not deny the first attempt", async () => {
    await open("access?new=1");
    await typeInto(page.getByLabel("Name"), "ann");
    await typeInto(page.getByLabel("Password"), "secret");
    await loseResponse(undefined, /UserAdd$/);
    await page.keyboard.press("Enter");
    await sees(page, DOUBT);
    await pause(page);
    await page.keyboard.press("Enter");
    await sees(page, `already exists. ${DOUBT}`);
    check((await etcd.call(Auth.userList, {})).users.includes("ann"), "the user is missing");
  });
}
