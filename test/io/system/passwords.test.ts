import { expect, test } from "bun:test";
import { join } from "node:path";
import { bcryptVerify } from "hash-wasm";
import { utf8 } from "../../../src/base/bytes.ts";
import { passwordThreadsMax, SystemPasswords } from "../../../src/io/system/passwords.ts";
import { LINUX } from "../../runner/requirement.ts";
import { testWith } from "../../runner/test_with.ts";

const passwords = new SystemPasswords(2);

test("a hash has etcd's form, a salt of its own, and fits its password alone", async () => {
  const [first, second] = await Promise.all([passwords.hash(utf8("secret"), 4), passwords.hash(utf8("secret"), 4)]);
  expect(first).toMatch(/^\$2a\$04\$[./A-Za-z0-9]{53}$/);
  expect(second).not.toBe(first);
  expect(await passwords.verify(utf8("secret"), first)).toBe(true);
  expect(await passwords.verify(utf8("Secret"), first)).toBe(false);
});

test("hashes made by Go are accepted: of a word, of nothing, and of 72 bytes, behind which nothing counts", async () => {
  const of = (text: string, hash: string) => passwords.verify(utf8(text), hash);
  expect(await of("secret", "$2a$04$eJGdUlkb9cC0im1R45LJKesFOu2gkMDzHkqJCk7/XS.7iczl4axDK")).toBe(true);
  expect(await of("", "$2a$04$iuNUzsuMCc1wrC8adBy9yOC/W6LDwfICQzV.3NB88VOxBUxVHVwWu")).toBe(true);
  expect(await of("x", "$2a$04$iuNUzsuMCc1wrC8adBy9yOC/W6LDwfICQzV.3NB88VOxBUxVHVwWu")).toBe(false);
  expect(await of("a".repeat(72), "$2a$04$XNnLtBBHVZfMONSJyUDeJ.l.MGThvWuzvWiwgeVHSgPJSVLsrMTcK")).toBe(true);
  expect(await of("a".repeat(80), "$2a$04$XNnLtBBHVZfMONSJyUDeJ.l.MGThvWuzvWiwgeVHSgPJSVLsrMTcK")).toBe(true);
  expect(await of("a".repeat(71), "$2a$04$XNnLtBBHVZfMONSJyUDeJ.l.MGThvWuzvWiwgeVHSgPJSVLsrMTcK")).toBe(false);
});

test.each([
  ["standard bcrypt, as in etcd", "$2a$04$......................Qcfb8qSk6VosXpZVuZ4c7kTzY9WnpDi"],
  ["crypt_blowfish, as in 0.4.0", "$2a$04$......................1lD1r26tp30KhSd3ByI3reshnxIwUxm"],
])("a password of 0xff bytes matches its hash by %s", async (_, hash) => {
  expect(await passwords.verify(Uint8Array.of(0xff, 0xff, 0xff), hash)).toBe(true);
  expect(await passwords.verify(Uint8Array.of(0xff, 0xff, 0xfe), hash)).toBe(false);
});

test("a new hash of 0xff bytes is standard bcrypt, so that etcd accepts it", async () => {
  const password = new Uint8Array(72).fill(0xff);
  const hash = await passwords.hash(password, 4);
  expect(await bcryptVerify({ password, hash: hash.replace("2a", "2b") })).toBe(true);
});

test("no password fits what is no hash", async () => {
  const malformed = ["$1$04$", "$2a$03$", "$2a$32$"].map((head) => head + ".".repeat(53));
  for (const hash of ["", "secret", "$2a$04$short", ...malformed]) {
    expect(await passwords.verify(utf8("secret"), hash)).toBe(false);
  }
});

/** Prints how many of its threads have a lower priority than the process. */
const COUNT_PATIENT_THREADS = `
  import { readdirSync, readFileSync } from "node:fs";
  import { SystemPasswords } from ${JSON.stringify(join(import.meta.dir, "../../../src/io/system/passwords.ts"))};
  const passwords = new SystemPasswords(3);
  await Promise.all(Array.from({ length: 3 }, () => passwords.hash(new Uint8Array(1), 4)));
  const niceness = (id) => {
    const text = readFileSync("/proc/self/task/" + id + "/stat", "utf8");
    return Number(text.slice(text.lastIndexOf(")") + 2).split(" ")[16]);
  };
  console.log(readdirSync("/proc/self/task").filter((id) => niceness(id) > niceness(process.pid)).length);
  process.exit(0);
`;

testWith(
  [LINUX],
  "threads that hash passwords have normal priority, so that a busy host does not starve logins",
  () => {
    // A process of its own: other tests hash passwords, too.
    const { stdout, stderr } = Bun.spawnSync([process.execPath, "-e", COUNT_PATIENT_THREADS]);
    expect(String(stderr)).toBe("");
    expect(String(stdout)).toBe("0\n");
  },
);

test.each([
  [64, 256, 2],
  [64, 64, 1],
  [64, 65_536, 64],
  [2.5, 65_536, 2],
  [0.1, 65_536, 1],
])("%d cores and %d MiB allow %d threads", (cores, mebibytes, threads) => {
  expect(passwordThreadsMax(cores, mebibytes * 1024 * 1024)).toBe(threads);
});

test("every byte of a binary password counts, and a hash with invalid padding matches nothing", async () => {
  const hasher = new SystemPasswords(1);
  for (const size of [2, 71, 72]) {
    const password = new Uint8Array(size).fill(0xff, 1);
    const hash = await hasher.hash(password, 4);
    expect(await hasher.verify(password, hash)).toBe(true);
    expect(await hasher.verify(password.with(-1, 0xfe), hash)).toBe(false);
    expect(await hasher.verify(password, `${hash.slice(0, -1)}9`)).toBe(false);
  }
});
