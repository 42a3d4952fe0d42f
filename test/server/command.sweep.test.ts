import { expect, test } from "bun:test";
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { CLIENT_FLAGS } from "../../src/connection/client_flags.ts";
import { findFlag } from "../../src/config/flags/mod.ts";
import { findTool } from "../../src/cli/tools.ts";
import { builtExecutable } from "../runner/executable.ts";

const KEELSON = builtExecutable();

/** Runs the command in a process of its own, called by the name `program`. */
function command(args: string[], options: { environment?: Record<string, string>; program?: string } = {}) {
  const result = spawnSync(KEELSON, args, {
    argv0: options.program,
    env: { PATH: process.env.PATH, ...options.environment },
    encoding: "utf8",
  });
  return { code: result.status, out: result.stdout, lines: result.stderr.split("\n").filter((line) => line !== "") };
}

test("the version begins with etcd's line", () => {
  const { code, out } = command(["--version"]);
  expect(code).toBe(0);
  expect(out.split("\n")[0]).toBe("etcd Version: 3.7.5");
  expect(out).toContain("\nKeelson Version: ");
});

test("help goes to standard output: the commands, and the flags of a member where they are asked for", () => {
  const { code, out, lines } = command(["-h"]);
  expect([code, lines]).toEqual([0, []]);
  expect(out).toContain("snapshot");
  for (const args of [["help", "flags"], ["-h"]]) {
    const program = args[0] === "-h" ? "/usr/bin/etcd" : "keelson";
    expect(command(args, { program })).toMatchObject({ code: 0, out: expect.stringContaining("--listen-client-urls") });
  }
});

test("an unknown flag is one clear line and exit code 2", () => {
  const { code, lines } = command(["--foo"]);
  expect(code).toBe(2);
  expect(lines[0]).toBe("flag provided but not defined: -foo");
  expect(command(["--port", "3000"]).lines[2]).toContain("--listen-client-urls http://localhost:3000");
  expect(command(["--data-dri=x"]).lines[1]).toBe("Did you mean --data-dir?");
  expect(command(["--lease-grant-timeout=5s"]).lines[1]).toContain("`lease grant TTL`");
});

test.each(["keelson", "etcd"])("%s names a typographic dash in place of a flag's hyphens", (program) => {
  expect(command(["\u2014name=a"], { program }).lines[0]).toContain("argument 1 begins with a typographic dash");
});

test("what cannot be started with is one JSON line and exit code 1", () => {
  for (
    const args of [["--name=a", "nonsense"], ["--discovery-token=x"], ["--log-format=xml"], [
      "--config-file=no-such.yaml",
    ]]
  ) {
    const { code, lines } = command(args);
    expect([code, lines.length]).toEqual([1, 1]);
    expect(JSON.parse(lines[0]).msg).toBe("failed to verify flags");
  }
});

test("a flag and a variable for one setting end it", () => {
  const { code, lines } = command(["--name=a"], { environment: { ETCD_NAME: "b" } });
  expect(code).toBe(1);
  expect(JSON.parse(lines[0])).toMatchObject({ level: "fatal", "environment-variable": "ETCD_NAME" });
});

test("a command that there is not is refused with those that may be meant", () => {
  expect(command(["gett", "a"])).toMatchObject({
    code: 1,
    lines: expect.arrayContaining(["Did you mean this?", "\tget"]),
  });
});

test("the name it is called by decides which program it is", () => {
  for (const program of ["etcd", "keelson"]) {
    const { code, lines } = command(["grpc-proxy", "start", "--resolver-ttl=5"], { program });
    expect([code, lines]).toEqual([1, ['invalid resolver-prefix ""']]);
  }
  expect(command(["version"], { program: "/usr/bin/etcdctl" }).out).toBe("etcdctl version: 3.7.5\nAPI version: 3.7\n");
  expect(command(["version"], { program: "etcdutl" }).out).toBe("etcdutl version: 3.7.5\nAPI version: 3.7\n");
  expect(command(["hashkv", "no-such-file"])).toMatchObject({
    code: 1,
    lines: ["Error: stat no-such-file: no such file or directory"],
  });
});

test("the settings are printed as a file, and nothing is started", () => {
  const { code, out, lines } = command(["config", "--name=a"], { environment: { ETCD_LOG_LEVEL: "warn" } });
  expect([code, lines]).toEqual([0, []]);
  expect(out).toMatch(/^name: "a" +# --name$/m);
  expect(out).toMatch(/^log-level: "warn" +# ETCD_LOG_LEVEL$/m);
  expect(command(["config", "--log-level=loud"]).code).toBe(1);
  const path = join(mkdtempSync(join(tmpdir(), "keelson-config-")), "a.yaml");
  writeFileSync(path, "data-dri: x\n");
  const { code: fileCode, lines: [line] } = command(["config", `--config-file=${path}`]);
  rmSync(dirname(path), { recursive: true });
  expect([fileCode, JSON.parse(line!).msg]).toEqual([0, "unrecognized keys in the configuration file"]);
});

test("config refuses the backup files that a start refuses", () => {
  const { code, lines } = command([
    "config",
    "--backup-to=file:///backups",
    `--backup-key-file=${import.meta.filename}`,
  ]);
  expect(code).toBe(1);
  expect(lines.join()).toMatch(/--backup-key-file: \S+ holds no key/);
});

test("config names no variable as the source of a derived setting", () => {
  const { out } = command(["config", "--cluster-peers=127.0.0.1,127.0.0.2,127.0.0.3", "--cluster-address=127.0.0.2"]);
  expect(out).toMatch(/^name: "127.0.0.2" +# derived$/m);
});

test("a configuration file may be UTF-16, and have invalid bytes anywhere but in a value", () => {
  const folder = mkdtempSync(join(tmpdir(), "keelson-encodings-"));
  const configOf = (bytes: Buffer) => {
    writeFileSync(join(folder, "member.yaml"), bytes);
    return command(["config", "--config-file", join(folder, "member.yaml")]);
  };
  try {
    const utf16 = () => Buffer.from("\ufeffname: m\u00e4\r\n", "utf16le");
    const latin1Comment = Buffer.concat([Buffer.from("name: m\u00e4\n# "), Buffer.of(0xe4)]);
    for (const bytes of [utf16(), utf16().swap16(), Buffer.from("\ufeffname: m\u00e4"), latin1Comment]) {
      expect(configOf(bytes).out).toContain('name: "m\u00e4"');
    }
    expect(configOf(Buffer.from("name: m\ufffd")).out).toContain('name: "m\ufffd"');
    expect(configOf(Buffer.from("\ufeff# cut\nname: m", "utf16le").subarray(0, 7))).toMatchObject({
      code: 1,
      lines: [expect.stringContaining("utf-16")],
    });
    expect(configOf(Buffer.from("name: m\u00e4", "latin1"))).toMatchObject({
      code: 1,
      lines: [expect.stringContaining("UTF-8")],
    });
  } finally {
    rmSync(folder, { recursive: true });
  }
});

test("a configuration file does not silently override --secret-file", () => {
  const { code, lines } = command(["config", "--config-file=/dev/null", "--secret-file=secret"]);
  expect(code).not.toBe(0);
  expect(lines.join()).toContain("set secret-file in the configuration file");
});

test.each([
  [[], "KEELSON_SECRET_FILE", ""],
  [[], "KEELSON_AUTH_USERS_FILE", ""],
  [[], "ETCD_AUTH_OIDC_ISSUER", ""],
  [["--backup-to=file:///tmp"], "KEELSON_BACKUP_KEY_FILE", ""],
  [["--config-file=/dev/null"], "KEELSON_SECRET_FILE", ""],
  [["--config-file=/dev/null"], "KEELSON_AUDIT_LOG", "audit.log"],
])("with the flags %j, %s=%j is refused, since it drops a protection", (flags, name, value) => {
  const { code, lines } = command(["config", ...flags], { environment: { [name]: value } });
  expect([code, lines.join()]).toEqual([1, expect.stringMatching(`${name} is .*would run without`)]);
});

test("empty settings that protect nothing, and those of etcd and of Bitnami's image, are accepted", () => {
  const names = ["KEELSON_BACKUP_TO", "KEELSON_BACKUP_KEY_FILE", "ETCD_CERT_FILE", "ETCD_ROOT_PASSWORD"];
  expect(command(["config"], { environment: Object.fromEntries(names.map((name) => [name, ""])) }).code).toBe(0);
});

test("flags of clients may stand before the command, and those that a member has are a member's", () => {
  expect(command(["--endpoints=127.0.0.1:1", "get"]).lines[0]).toContain("get command needs");
  expect(findTool("keelson", ["-w", "json", "get"])?.name).toBe("keelson");
  const shared = CLIENT_FLAGS.filter(({ name }) => findFlag(name) !== undefined && name !== "secret-file").map((
    { name },
  ) => name);
  expect(shared.map((name) => findTool("keelson", [`--${name}=1`, "get"]))).toEqual(shared.map(() => undefined));
  expect(findTool("keelson", ["--secret-file", "s", "get", "a"])?.name).toBe("keelson");
  expect(findTool("keelson", ["--secret-file=s", "--endpoints=a", "get"])?.name).toBe("keelson");
  expect(findTool("keelson", ["--secret-file", "get"])).toBeUndefined();
  expect(findTool("keelson", ["--secret-file=s", "--name", "m1"])).toBeUndefined();
});
