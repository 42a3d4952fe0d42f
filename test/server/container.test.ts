import { expect, test } from "bun:test";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArguments, Settings } from "../../src/config/mod.ts";
import { defaultToDataVolume, withoutOverriddenDefaults } from "../../src/server/container.ts";
import { LINUX } from "../runner/requirement.ts";
import { testWith } from "../runner/test_with.ts";
import { builtExecutable } from "../runner/mod.ts";

const KEELSON = builtExecutable();
const DEFAULTS = ["--listen-client-urls=http://0.0.0.0:2379", "--advertise-client-urls=http://localhost:2379"];
const IMAGE = { KEELSON_IMAGE_ARGS: DEFAULTS.join(" ") };
const LISTEN = { ETCD_LISTEN_CLIENT_URLS: "http://0.0.0.0:1" };

test("only the image's own arguments yield to variables", () => {
  expect(withoutOverriddenDefaults(DEFAULTS, IMAGE)).toEqual(DEFAULTS);
  expect(withoutOverriddenDefaults(DEFAULTS, { ...IMAGE, ...LISTEN })).toEqual([]);
  expect(withoutOverriddenDefaults(DEFAULTS, { ...IMAGE, ETCD_ADVERTISE_CLIENT_URLS: "http://a:1" })).toEqual([
    DEFAULTS[0],
  ]);
  expect(withoutOverriddenDefaults(DEFAULTS, { ...IMAGE, KEELSON_CLUSTER_PEERS: "a,b,c" })).toEqual([]);
  expect(withoutOverriddenDefaults(DEFAULTS, LISTEN)).toEqual(DEFAULTS);
  expect(withoutOverriddenDefaults([DEFAULTS[0]], { ...IMAGE, ...LISTEN })).toEqual([DEFAULTS[0]]);
});

test("with a secret the image's default URLs are https", () => {
  expect(withoutOverriddenDefaults(DEFAULTS, { ...IMAGE, KEELSON_SECRET_FILE: "s" })).toEqual([
    "--listen-client-urls=https://0.0.0.0:2379",
    "--advertise-client-urls=https://localhost:2379",
  ]);
});

testWith([LINUX], "the data directory is on the image's volume if that is mounted, unless a flag names another", () => {
  const directoryWith = (volume: string | undefined, flag: string) => {
    const settings = new Settings();
    parseArguments([flag], settings);
    defaultToDataVolume(settings, { KEELSON_IMAGE_VOLUME: volume });
    return settings.string("data-dir");
  };
  expect(directoryWith("/proc", "--name=m1")).toBe("/proc/m1.etcd");
  expect(directoryWith("/proc", "--data-dir=own")).toBe("own");
  expect(directoryWith(join(tmpdir(), "not-mounted"), "--name=m1")).toBe("");
  expect(directoryWith(undefined, "--name=m1")).toBe("");
});

test("the first argument may name one of etcd's programs", async () => {
  const child = Bun.spawn([KEELSON, "/usr/local/bin/etcdutl", "version"]);
  expect(await new Response(child.stdout).text()).toStartWith("etcdutl version:");
});
