import { chownSync, mkdirSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { ROOT_USER } from "../../runner/mod.ts";
import { Cluster } from "../cluster/cluster.ts";
import { type Case, expectEqual } from "../context.ts";

const SERVICE_USER = 4321;

export const verifyAsRoot: Case = {
  name: "verify_as_root",
  about: "backup verify, run as root, leaves nothing in a directory that its owner cannot read or remove",
  needs: [ROOT_USER],
  async run(context) {
    const root = join(context.directory, "backups");
    const url = `file://${root}`;
    mkdirSync(root);
    const { members: [member] } = await Cluster.start(context, [{}], { flags: ["--backup-to", url] });
    await member.logs("began a new timeline");
    await member.stop("SIGTERM");
    const paths = () => readdirSync(root, { recursive: true, encoding: "utf8" }).map((name) => join(root, name));
    for (const path of paths()) chownSync(path, SERVICE_USER, SERVICE_USER);
    await context.keelson(["backup", "verify", "--from", url]);
    const owners = paths().filter((path) => /\/verified(?:\/[^/]+)?$/.test(path)).map((path) => statSync(path).uid);
    expectEqual("the owners of the record and its folder", `${SERVICE_USER},${SERVICE_USER}`, owners.join());
  },
};
