import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { Lease } from "../../../src/client/messages/mod.ts";
import { connect } from "../../../src/client/grpc/mod.ts";
import { check, sees, type Trial } from "./trial.ts";

/** A screen draws no conclusion from a part of its data. */
export async function truth(trial: Trial): Promise<void> {
  const parent = join(trial.newDirectory(), "missing");
  const [member] = await trial.startMembers([{ name: "truth", flags: ["--max-request-bytes=4000000"] }]);
  // An empty member would wait for the missing directory, so the backup begins with the second start.
  await member.stop();
  member.spawn("--backup-to", `file://${join(parent, "backup")}`);
  await member.ready();
  const { url } = member;
  using etcd = connect(url);
  const page = await trial.newPage();
  const open = (place: string) => page.goto(`${url}/console/#/${place}`);

  await trial.run("History finds a change anywhere in a value, or says how much it has compared", async () => {
    const fields = Object.fromEntries(Array.from({ length: 6000 }, (_, index) => [`f${index}`, 0]));
    const zeros = new Uint8Array(100_000);
    const huge = "x".repeat(2_000_000);
    const cases = [
      [JSON.stringify(fields), JSON.stringify({ ...fields, f5990: 1 }), '"f5990": 1'],
      [zeros, zeros.with(90_000, 7), "00015f90  07"],
      ['{"a":1}', '{"a": 1}', '{"a":1}'],
      [`${huge}a`, `${huge}b`, "The values differ, but only after their first"],
    ] as const;
    for (const [index, [before, after, shown]] of cases.entries()) {
      for (const value of [before, after]) await etcd.put(`value${index}`, value);
      await open(`history?key=value${index}`);
      await sees(page, shown);
      await trial.look(page, `history-${index}`);
    }
  });

  await trial.run("Backups says that a missing directory stores nothing", async () => {
    await open("backups");
    await sees(page, /^Nothing is being stored: \d+ attempts? ha(?:s|ve) failed/);
    await trial.look(page, "backups-failing");
  });

  await trial.run("Backups says so when uploads begin to fail", async () => {
    mkdirSync(join(parent, "backup"), { recursive: true });
    await sees(page, /^Every change is stored/);
    rmSync(parent, { recursive: true });
    await etcd.put("unstored", "");
    await sees(page, /^Changes of the last \d+ seconds are not stored: \d+ attempts have failed/);
  });

  await trial.run("Leases says where its list is cut, and finds a lease and a lock behind that", async () => {
    const grant = (index: number) => etcd.call(Lease.grant, { ID: BigInt(index + 1), TTL: 3600n });
    for (let start = 0; start < 1100; start += 100) {
      await Promise.all(Array.from({ length: 100 }, (_, index) => grant(start + index)));
    }
    await etcd.put("lock/44c", "", { lease: 0x44cn });
    await open("leases?lease=44c");
    await sees(page, "1,000 of 1,100 leases");
    await sees(page, "left of 1 hour");
    await trial.look(page, "leases-paged");
    await page.getByRole("link", { name: "Next page" }).click();
    await sees(page, "100 of 1,100 leases");
    await open("leases?view=locks");
    await page.getByRole("option", { name: "lock 1 client" }).waitFor();
  });

  await trial.run("a member that lacks the list of leases is named as the cause", async () => {
    await page.route(/ListLeases$/, (route) => route.continue({ url: `${route.request().url()}OfALaterRelease` }));
    await open("leases?lease=44c");
    await sees(page, "the endpoint is not Keelson");
    await sees(page, "left of 1 hour");
    check(await page.getByText("There are no leases").count() === 0, "it claims that there are none");
  });
}
