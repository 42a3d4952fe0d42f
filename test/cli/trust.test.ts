import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { newSecret, readCertificate } from "../../src/transport/tls/mod.ts";
import { certificatesIn } from "../../src/transport/tls/pem_files.ts";
import { runTool } from "./tool.ts";

const directory = mkdtempSync(join(tmpdir(), "keelson-cert-"));
afterAll(() => rmSync(directory, { recursive: true }));
const path = (...names: string[]) => join(directory, ...names);
for (const name of ["secret", "other"]) writeFileSync(path(name), newSecret(), { mode: 0o600 });

function keelson(...args: string[]) {
  const endpoints = args[0] === "cert" ? [`--endpoints=unixs://${path("no-member")}`] : [];
  return runTool([...args, ...endpoints], { program: "keelson", environment: { KEELSON_SECRET_FILE: path("secret") } });
}

function certificateAt(...names: string[]) {
  return readCertificate(certificatesIn(readFileSync(path(...names), "utf8"))[0]);
}

test("cert issue writes a private key for its owner only, and replaces nothing without --force", async () => {
  const issue = (...args: string[]) => keelson("cert", "issue", "--out", path("a", "b"), ...args);
  expect((await issue("billing", "--lifetime=48h")).code).toBe(0);
  expect(statSync(path("a", "b", "billing.key")).mode & 0o777).toBe(0o600);
  const first = certificateAt("a", "b", "billing.crt");
  expect(Math.round((first.notAfterMs - Date.now()) / 3_600_000)).toBe(48);

  expect((await issue("billing")).error).toContain("pass --force");
  expect((await issue("shop", "--secret-file", path("other"))).error).toContain("ca.crt: pass --force");
  expect(certificateAt("a", "b", "billing.crt")).toEqual(first);
  expect((await issue("shop")).code).toBe(0);
  expect((await issue("billing", "--force")).code).toBe(0);
  expect(certificateAt("a", "b", "billing.crt").serialNumber).not.toBe(first.serialNumber);
  expect(readdirSync(path("a", "b")).sort()).toEqual(["billing.crt", "billing.key", "ca.crt", "shop.crt", "shop.key"]);
});

test("cert issue without a cluster says that it could not ask, unless it is given the generation", async () => {
  const issue = (...args: string[]) => keelson("cert", "issue", "ann", "--force", "--out", path("offline"), ...args);
  expect(await issue()).toMatchObject({ code: 0, error: expect.stringContaining("Warning: could not ask") });
  expect(certificateAt("offline", "ann.crt").generation).toBe(0);
  expect(await issue("--next-generation")).toMatchObject({
    code: 1,
    error: expect.stringContaining("needs the cluster"),
  });
  expect(await issue("--generation=3")).toMatchObject({ code: 0, error: "" });
  expect(certificateAt("offline", "ann.crt")).toMatchObject({ commonName: "ann", generation: 3 });
  expect((await keelson("cert", "revoke", "--file", path("offline", "ca.crt"))).error).toContain("a CA's certificate");
});

test("cert issue never writes a lower generation than the certificate that it replaces has", async () => {
  const issue = (...args: string[]) => keelson("cert", "issue", "ann", "--force", "--out", path("renewal"), ...args);
  await issue("--generation=3");
  expect(await issue()).toMatchObject({ code: 0, error: expect.stringContaining("3, as the one that it replaces") });
  expect(await issue("--generation=2")).toMatchObject({ code: 1, error: expect.stringContaining("has generation 3") });
  expect(certificateAt("renewal", "ann.crt").generation).toBe(3);
});

test("cert revoke refuses a file with two client certificates", async () => {
  for (const user of ["a", "b"]) await keelson("cert", "issue", user, "--generation=0", "--out", path("two"));
  const texts = ["a", "ca", "b"].map((name) => readFileSync(path("two", `${name}.crt`), "utf8"));
  writeFileSync(path("two", "both.crt"), texts.join(""));
  expect((await keelson("cert", "revoke", "--file", path("two", "both.crt"))).error).toContain("2 client certificates");
});

test.each([
  ["../up", "_._up"],
  ["ca", "ca-user"],
  ['"root"', "_root_"],
  ["#0c04726f6f74", "#0c04726f6f74"],
  ["zoë,CN=root", "zoë,CN=root"],
])("the certificate for %s names exactly that user", async (user, file) => {
  expect((await keelson("cert", "issue", user, "--out", path("names"))).code).toBe(0);
  expect(certificateAt("names", `${file}.crt`).commonName).toBe(user);
});

test.each([
  [["cert", "issue", "x".repeat(65)], "1 to 64 characters"],
  [["cert", "issue", "a", "--lifetime=0s"], "at least 1s"],
  [["cert", "issue", "a", "--generation=-1"], "between 0 and 999999999"],
  [["cert", "issue", "a", "--cacert", path("missing")], "no such file"],
  [["cert", "revoke"], "exactly one of"],
  [["cert", "revoke", "a", "b"], "exactly one of"],
  [["cert", "revoke", "a", "--serial=1f"], "exactly one of"],
  [["cert", "revoke", ""], "the user is empty"],
  [["cert", "issue", "a", "--generation=1", "--next-generation"], "either --generation or --next-generation"],
  [["cert", "revoke", "a", "--generation=0"], "between 1 and 999999999"],
  [["cert", "revoke", "--serial=1f", "--generation=1"], "needs a user"],
  [["cert", "revoke", "--serial="], "hexadecimal"],
  [["cert", "revoke", "--serial=billing"], "hexadecimal"],
  [["cert", "revoke", "--file", path("secret")], "holds no certificate"],
  [["cert", "revoke", "--file", path("missing")], "no such file"],
  [["cert", "ca", "--secret-file", "missing"], "--secret-file missing: no such file or directory"],
  [["get", "a", "--secret-file="], "--secret-file is empty"],
  [["get", "a", "--secret-file", path("secret"), "--cert=c", "--key=k"], "--secret-file and --cert cannot"],
])("%j is refused", async (args, message) => {
  const { code, error } = await keelson(...args);
  expect(code).not.toBe(0);
  expect(error).toContain(message);
});

test("the file of --cacert may be empty only beside a secret", async () => {
  writeFileSync(path("empty.crt"), "");
  const get = [
    "get",
    "a",
    `--cacert=${path("empty.crt")}`,
    `--endpoints=unixs://${path("none")}`,
    "--dial-timeout=50ms",
  ];
  expect((await runTool(get, { program: "keelson" })).error).toContain(`no CA certificate in ${path("empty.crt")}`);
  const { error } = await keelson(...get);
  expect(error).toContain(path("none"));
  expect(error).not.toContain("empty.crt");
});
