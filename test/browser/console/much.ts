import { statSync } from "node:fs";
import { utf8 } from "../../../src/base/bytes.ts";
import { Auth, KV, Lease } from "../../../src/client/messages/mod.ts";
import type { Client } from "../../../src/client/mod.ts";
import { connect } from "../../../src/client/grpc/mod.ts";
import { typeInto } from "./person.ts";
import { check, sees, type Trial } from "./trial.ts";

const KEYS = 100_000;
const OPERATIONS = 10_000;
const EVENTS = 10_000;
const VALUE_SIZE = 10_000_000;
/** Far fewer than the keys of one page, or the events that are kept. */
const ROWS_MAX = 200;

/** The console with far more data than a screen can show. */
export async function much(trial: Trial): Promise<void> {
  const flags = [
    ...["--max-txn-ops", String(OPERATIONS), "--max-request-bytes", String(VALUE_SIZE + 1000)],
    ...["--max-buffered-bytes", String(10 * VALUE_SIZE)],
  ];
  const [{ url }] = await trial.startMembers([{ name: "large", flags }]);
  const etcd = connect(url);
  await crowd(etcd);
  for (let start = 0; start < KEYS; start += OPERATIONS) await putMany(etcd, "sessions/", start);
  const page = await trial.newPage();
  const home = `${url}/console/`;

  const hasFewRows = async () => check(await page.locator(".row").count() < ROWS_MAX, "rows out of view are rendered");

  await trial.run("a large folder is read page by page, as it is scrolled", async () => {
    await page.goto(`${home}#/keys`);
    let size = 0;
    const session = await page.context().newCDPSession(page);
    await session.send("Network.enable");
    session.on("Network.dataReceived", ({ dataLength }) => size += dataLength);
    await page.locator(".row", { hasText: "sessions/" }).click();
    await sees(page, "0000000");
    await page.waitForFunction(() => {
      document.querySelector('[role="tree"]')!.scrollTop += 4000;
      return [...document.querySelectorAll(".row .mono")].some((row) => parseInt(row.textContent!) > 3000);
    });
    await session.detach();
    await hasFewRows();
    // Each key alone has 16 bytes.
    check(size < KEYS * 16, `the page has read ${size} bytes`);
    return `${size} bytes for 3,000 rows`;
  });

  await trial.run("a jump reaches any key of a large folder", async () => {
    await etcd.delete("sessions/0003001");
    for (const [typed, found] of [["sessions/009000", "0090000"], ["sessions/0003001", "0003002"]]) {
      await typeInto(page.getByLabel("Jump to a key"), typed);
      await page.keyboard.press("Enter");
      await page.getByRole("treeitem", { name: found, selected: true }).waitFor();
    }
    await trial.look(page, "keys-jump");
    await page.getByRole("tree").press("Home");
    await page.getByRole("treeitem", { name: /^Earlier keys are skipped/ }).click();
    await sees(page, "0000000");
  });

  await trial.run("ten thousand events at once", async () => {
    await page.goto(`${home}#/watch?prefix=events/`);
    await sees(page, "No events yet");
    for (let start = 0; start < EVENTS; start += 1000) await putMany(etcd, "events/", start, 1000);
    await sees(page, "The last 1,000 of 10,000");
    await hasFewRows();
  });

  await trial.run("a value of 10 MB", async () => {
    await etcd.put("large", new Uint8Array(VALUE_SIZE).fill(0x61));
    await page.goto(`${home}#/keys?key=large`);
    await sees(page, /This value is 10(?:\.0)? MB/);
    await page.getByRole("button", { name: "Load it" }).click();
    await sees(page, /^The first .* Download it to see the rest\.$/);
    const saved = page.waitForEvent("download");
    await page.getByRole("button", { name: "Download" }).click();
    check(statSync(await (await saved).path()).size === VALUE_SIZE, "the download is not whole");
  });

  for (const [name, hash] of Object.entries(CROWDED)) {
    await trial.run(`${name} with too much to show`, async () => {
      await page.goto(home + hash);
      await page.locator(".row, td").first().waitFor();
      await trial.look(page, `${name}-much`);
    });
  }
}

const LONG = `${"a-name-that-somebody-has-made-up-at-night-".repeat(6)}end`;

const CROWDED: Readonly<Record<string, string>> = {
  keys: `#/keys?key=crowd/${LONG}/${LONG}`,
  history: `#/history?key=crowd/changed`,
  leases: "#/leases",
  access: `#/access?user=${LONG}`,
  space: "#/space?prefix=crowd/",
};

async function crowd(etcd: Client): Promise<void> {
  await etcd.put(`crowd/${LONG}/${LONG}`, JSON.stringify({ [LONG]: Array.from({ length: 50 }, (_, index) => index) }));
  for (let change = 0; change < 300; change++) await etcd.put("crowd/changed", `${"line\n".repeat(40)}${change}`);
  for (let index = 0; index < 200; index++) await etcd.put(`crowd/folder-${index}/key`, "x".repeat(index * 20));
  for (let index = 0; index < 300; index++) await etcd.call(Lease.grant, { TTL: BigInt(1000 + 60 * index) });
  await etcd.call(Auth.userAdd, { name: LONG, options: { no_password: true } });
  for (let index = 0; index < 40; index++) {
    const name = `role-${index}`;
    await etcd.call(Auth.roleAdd, { name });
    await etcd.call(Auth.roleGrantPermission, { name, perm: { permType: 2, key: utf8(`crowd/${index}/${LONG}`) } });
    await etcd.call(Auth.userGrantRole, { user: LONG, role: name });
  }
}

export async function putMany(etcd: Client, folder: string, start: number, count = OPERATIONS): Promise<void> {
  const key = (index: number) => utf8(`${folder}${String(index).padStart(7, "0")}`);
  await etcd.call(KV.txn, {
    success: Array.from({ length: count }, (_, index) => ({ request_put: { key: key(start + index), value: key(0) } })),
  });
}
