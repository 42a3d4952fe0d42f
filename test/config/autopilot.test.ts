import { expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { type Config, makeConfig, parseArguments, readEnvironment, Settings } from "../../src/config/mod.ts";
import { readFileSettings } from "../../src/config/flags/file.ts";
import { type Machine, type MembersIn, placeMember, UnplacedError } from "../../src/config/placement.ts";

const DNS: Readonly<Record<string, readonly string[]>> = {
  "db1": ["10.0.0.1"],
  "db2": ["10.0.0.2"],
  "all": ["10.0.0.1", "10.0.0.2", "fd00::2"],
  "stale.all": ["10.0.0.9"],
  "box.example": ["127.0.1.1"],
};
const MACHINE: Machine = {
  hostName: "box",
  addresses: ["127.0.0.1", "10.0.0.2", "fd00::2"],
  resolve: (host) => Promise.resolve(/^[\d.]+$|:/.test(host) ? [host] : DNS[host] ?? []),
};

async function configOf(
  args: string,
  environment: Record<string, string> = {},
  membersIn: MembersIn = () => Promise.resolve([]),
): Promise<Config> {
  const settings = new Settings();
  expect(parseArguments(args.split(" ").filter(Boolean), settings).kind).not.toBe("error");
  readEnvironment(environment, settings);
  await placeMember(settings, membersIn, () => MACHINE);
  // A reload and the start both place the member.
  await placeMember(settings, membersIn, () => MACHINE);
  return makeConfig(settings);
}

function summary(config: Config): string {
  const urls = [
    config.initialAdvertisePeerUrls,
    config.listenPeerUrls,
    config.advertiseClientUrls,
    config.listenClientUrls,
  ];
  return [config.name, config.dataDir, ...urls.map(([{ text }]) => text)].join(" ");
}

test.each([
  ["db1,DB2,db3", "db2 default.etcd http://db2:2380 http://0.0.0.0:2380 http://db2:2379 http://0.0.0.0:2379"],
  [
    "db1,db2:7001 --secret-file s",
    "db2-7001 default.etcd https://db2:7001 https://0.0.0.0:7001 https://db2:7000 https://0.0.0.0:7000",
  ],
  [
    "db1,db2 --cluster-address db2",
    "db2 db2.etcd http://db2:2380 http://10.0.0.2:2380 http://db2:2379 http://10.0.0.2:2379",
  ],
  [
    "db1,db2 --cluster-address db1",
    "db1 db1.etcd http://db1:2380 http://0.0.0.0:2380 http://db1:2379 http://0.0.0.0:2379",
  ],
  [
    "all --cluster-size 3",
    "box default.etcd http://10.0.0.2:2380 http://0.0.0.0:2380 http://10.0.0.2:2379 http://0.0.0.0:2379",
  ],
  [
    "all --cluster-size 3 --cluster-address stale.all --name p",
    "p p.etcd http://stale.all:2380 http://0.0.0.0:2380 http://stale.all:2379 http://0.0.0.0:2379",
  ],
  [
    "db1,box.example --cluster-address box.example --name p",
    "p p.etcd http://box.example:2380 http://0.0.0.0:2380 http://box.example:2379 http://0.0.0.0:2379",
  ],
  ["db1,[fd00::2]:81 --name p", "p p.etcd http://[fd00::2]:81 http://0.0.0.0:81 http://[fd00::2]:80 http://0.0.0.0:80"],
  [
    "db1,db2 --peer-cert-file c --peer-key-file k --listen-client-urls http://10.0.0.2:99",
    "db2 default.etcd https://db2:2380 https://0.0.0.0:2380 http://db2:99 http://10.0.0.2:99",
  ],
  [
    "x,y --name m --initial-advertise-peer-urls http://z:91",
    "m m.etcd http://z:91 http://0.0.0.0:91 http://z:90 http://0.0.0.0:90",
  ],
])("--cluster-peers %s gives the member its name, directory and URLs", async (args, expected) => {
  expect(summary(await configOf(`--cluster-peers ${args}`))).toBe(expected);
});

test.each([
  ["--cluster-peers=", "--cluster-peers is empty"],
  ["--cluster-size 3", "--cluster-size requires --cluster-peers"],
  ["--cluster-peers all", "requires --cluster-size or --cluster-size-file"],
  ["--cluster-peers all --cluster-size 0", "from 1 to 15"],
  ["--cluster-peers all --cluster-size 3 --cluster-size-file f", "cannot be used together"],
  ["--cluster-peers db1,db2 --cluster-size 3", "lists only 2"],
  ["--cluster-peers db1,db2,db1:2380", "lists db1:2380 twice"],
  ["--cluster-peers http://db1:2380,db2", "is not a host"],
  ["--cluster-peers db1:99999,db2", "is not a host"],
  ["--cluster-peers 0.0.0.0,db2", "is not a host"],
  ["--cluster-peers db1,db2 --cluster-address db3", "must name exactly one"],
  ["--cluster-peers db2:1001,db2:1003", "choose one with --cluster-address"],
  ["--cluster-peers db1,db2 --restore-if-empty", "requires --backup-to"],
  ["--restore-from s3://prod", "requires --cluster-peers"],
  ["--cluster-peers db1,db2 --restore-from prod", "is not a backup URL"],
  ["--cluster-peers db1,db2 --restore-from=", "--restore-from is empty"],
  ["--cluster-peers db1,db2 --restore-from s3://prod/ --backup-to s3://prod", "must differ from --backup-to"],
  ["--cluster-peers db1,db2 --initial-cluster a=http://a:1", "--cluster-peers and --initial-cluster cannot"],
  ["--cluster-peers db1,db2 --initial-cluster-state existing", "--cluster-peers and --initial-cluster-state cannot"],
  ["--cluster-peers db1,db2 --join db1:2379", "--cluster-peers and --join cannot"],
  ["--cluster-peers db1,db2 --force-new-cluster", "run keelson recover"],
  ["--cluster-peers db1,db2 --max-learners 0", "members join as learners"],
  ["--cluster-peers db1,db2 --cluster-address db2 --initial-advertise-peer-urls http://db1:2380", "contradicts"],
])("%s is refused", async (args, message) => {
  await expect(configOf(args)).rejects.toThrow(message);
});

test.each([
  ["the last of a list", "db2", "db2 http://db2:2380", "db2 default.etcd http://db2:2380"],
  [
    "the last of a list of addresses",
    "10.0.0.2",
    "10.0.0.2 http://10.0.0.2:2380",
    "10.0.0.2 default.etcd http://10.0.0.2:2380",
  ],
  ["one that has only just joined", "db2", " http://db2:2380", "db2 default.etcd http://db2:2380"],
  ["one that was founded under that name", "db2", "box http://10.0.0.2:2380", "box default.etcd http://10.0.0.2:2380"],
  [
    "one that was founded at that address",
    "10.0.0.2",
    "box http://10.0.0.2:2380",
    "box default.etcd http://10.0.0.2:2380",
  ],
  ["one on another port", "db2:81", "db2 http://db2:2380", "box default.etcd http://10.0.0.2:81"],
  ["the chart's only pod", "all --cluster-address p.all --name p", "p http://p.all:2380", "p p.etcd http://p.all:2380"],
])("with a single entry, %s keeps its name and its peer URL", async (_, args, recorded, expected) => {
  const [name, url] = recorded.split(" ");
  const membersIn = () => Promise.resolve([{ name, peerUrls: [url] }]);
  expect(summary(await configOf(`--cluster-size 1 --cluster-peers ${args}`, {}, membersIn))).toStartWith(
    `${expected} `,
  );
});

test("a machine that no peer resolves to is told apart, since DNS may be late", async () => {
  await expect(configOf("--cluster-peers db1,db3")).rejects.toBeInstanceOf(UnplacedError);
});

test("the variables begin with KEELSON_, and the configuration file takes a list", async () => {
  expect((await configOf("", { ETCD_CLUSTER_PEERS: "db1,db2" })).autopilot).toBeUndefined();
  const config = await configOf("", { KEELSON_CLUSTER_PEERS: "db1,db2,db3", KEELSON_LEADER_PRIORITY: "0" });
  expect(config.autopilot).toMatchObject({ size: 3, priority: 0 });
  const settings = new Settings();
  readFileSettings("cluster-peers: [db1, db2]\ncluster-size: 1\n", settings);
  await placeMember(settings, () => Promise.resolve([]), () => MACHINE);
  expect(makeConfig(settings)).toMatchObject({ name: "db2", autopilot: { size: 1 } });
});

const ALONE = "--cluster-peers db2 --cluster-size 1";
const DB2 = { name: "db2", peerUrls: ["http://db2:2380"] };

test.each([
  ["--cluster-size 1", [], false],
  ["--cluster-size 1", [DB2], true],
  ["--cluster-size 1", [DB2, { name: "db1", peerUrls: ["http://db1:2380"] }], true],
  ["--cluster-size 3", [DB2], false],
  ["--cluster-size-file size", [DB2], false],
])("a single entry listens on all addresses, and is a list only at size 1: %s %j", async (size, members, isListed) => {
  const args = `--cluster-peers db2 --cluster-address db2 ${size}`;
  const host = "0.0.0.0";
  const config = await configOf(args, {}, () => Promise.resolve(members));
  expect(config).toMatchObject({ autopilot: { isListed }, listenClientUrls: [{ host }], listenPeerUrls: [{ host }] });
});

test.each([
  ["default.etcd", "", "default.etcd"],
  ["db2.etcd default.etcd/member", "", "db2.etcd"],
  ["db2.etcd default.etcd/autopilot.json", "", "default.etcd"],
  ["db2.etcd/member default.etcd/autopilot.json", "", expect.stringContaining("choose one with --data-dir")],
  ["db2.etcd default.etcd/autopilot.json", "--data-dir default.etcd", "default.etcd"],
  ["db2.etcd/autopilot.json", ALONE, "db2.etcd"],
  ["db2.etcd/autopilot.json default.etcd/autopilot.json", ALONE, "default.etcd"],
  ["db2.etcd/member", ALONE, "db2.etcd"],
  ["db2.etcd/member default.etcd/member", ALONE, "db2.etcd"],
  ["db2.etcd/member default.etcd/restored", ALONE, "default.etcd"],
  ["db2.etcd/member default.etcd/restored", "", "db2.etcd"],
  ["db2.etcd", ALONE, "default.etcd"],
  ["other", ALONE, "default.etcd"],
])("a member never switches its data directory: %s %s", async (paths, flags, expected) => {
  const before = process.cwd();
  const folder = mkdtempSync(join(tmpdir(), "keelson-placement-"));
  for (const path of paths.split(" ")) mkdirSync(join(folder, path), { recursive: true });
  process.chdir(folder);
  const membersIn: MembersIn = (dataDir) => Promise.resolve(paths.includes(`${dataDir}/restored`) ? [DB2] : []);
  const args = `--cluster-address db2 ${flags === ALONE ? "" : "--cluster-peers db1,db2,db3"} ${flags}`;
  const found = await configOf(args, {}, membersIn).then(({ dataDir }) => dataDir, String);
  process.chdir(before);
  rmSync(folder, { recursive: true });
  expect(found).toEqual(expected);
});

test.each([
  ["waits while it is empty", "db1.example", false, true, undefined],
  ["follows DNS once its patience has ended", "db1.example", false, false, "db2"],
  ["does not wait if it has data", "db1.example", true, true, "db2"],
  ["waits, instead of exiting, if the name is exactly an entry", "db1", true, true, undefined],
  ["is never refused for its name", "db1", true, false, "db2"],
])("a member whose host name contradicts DNS %s", async (_, hostName, hasData, isPatient, name) => {
  const settings = new Settings();
  parseArguments(["--cluster-peers", "db1,db2"], settings);
  const membersIn = () => Promise.resolve(hasData ? [DB2] : []);
  const placed = placeMember(settings, membersIn, () => ({ ...MACHINE, hostName }), isPatient);
  if (name === undefined) return await expect(placed).rejects.toBeInstanceOf(UnplacedError);
  await placed;
  expect(settings.string("name")).toBe(name);
  expect(JSON.stringify([...settings.verdicts.messages()])).toContain("its host name suggests db1");
});

test.each(["box", "db2", "db2.example"])("the host name %s contradicts no entry", async (hostName) => {
  const settings = new Settings();
  parseArguments(["--cluster-peers", "db1,db2"], settings);
  await placeMember(settings, () => Promise.resolve([]), () => ({ ...MACHINE, hostName }), true);
  expect([settings.string("name"), ...settings.verdicts.messages()]).toEqual(["db2"]);
});
