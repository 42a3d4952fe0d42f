/**
 * docs/production.md, with its own files and commands. Three loopback addresses stand for its machines, a directory for
 * its bucket, and a shell function for `sudo` and systemd. The cluster is then lost, and docs/lost-site.md restores it.
 */
import { expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pageOf } from "../compatibility/manual.ts";
import { freePorts } from "../harness/free_ports.ts";
import { builtExecutable } from "../runner/executable.ts";
import { blocksOf, clusterPorts, runPage, withReplacements } from "./page.ts";

const PAGE = "docs/production.md";
const NUMBERS = [1, 2, 3];
const executable = builtExecutable();

test("the production cluster has users, a backup, an audit log and metrics, and outlives its site", async () => {
  const ports = await clusterPorts();
  const [metricsPort] = await freePorts(1);
  const root = mkdtempSync(join(tmpdir(), "keelson-production-"));
  const replacements = {
    "db1,db2,db3": NUMBERS.map((n) => `127.0.0.${n}:${ports.peerPort}`).join(),
    ...Object.fromEntries(NUMBERS.map((n) => [`//db${n}:`, `//127.0.0.${n}:`])),
    "s3://backups/prod": `file://${root}/bucket`,
    "/etc/keelson": `${root}/etc`,
    "/var/lib/keelson": `${root}/db1`,
    "0.0.0.0:2381": `127.0.0.1:${metricsPort}`,
  };
  const [configuration, users] = blocksOf(withReplacements(pageOf(PAGE, "current"), replacements), "yaml");
  const before = `cp ${root}/*.yaml .
sudo() {
  case $1 in
  install) install "\${@:4}" ;; # without the owner
  systemctl)
    for n in ${NUMBERS.join(" ")}; do
      mkdir -p ${root}/db$n
      sed "s|/db1|/db$n|; s|//127.0.0.1:|//127.0.0.$n:|" ${root}/etc/keelson.yaml > db$n.yaml
      printf "cluster-address: 127.0.0.$n\\nbackup-interval: 1s\\n" >> db$n.yaml
      '${executable}' --config-file db$n.yaml 2> db$n.log &
    done ;;
  # sudo drops the reader's endpoints, and the default one names no scheme.
  *) ETCDCTL_ENDPOINTS=127.0.0.1:${ports.clientPort} "$@" ;;
  esac
}`;
  const restore = withReplacements(pageOf("docs/lost-site.md", "current"), {
    "2379": String(ports.clientPort),
    "2380": String(ports.peerPort),
    ...replacements,
  });
  const after = `BILLING="--cacert billing/ca.crt --cert billing/billing.crt --key billing/billing.key"
test "$(echo billing/*)" = "billing/billing.crt billing/billing.key billing/ca.crt"
if keelson put other 1 $BILLING; then exit 1; fi
curl -sf http://127.0.0.3:${metricsPort}/metrics | grep '^etcd_server_has_leader 1'
kill $(jobs -p); wait
mv ${root}/db? ${root}/lost
${blocksOf(restore, "sh").join("")}
keelson get billing/currency $BILLING | grep EUR`;
  try {
    for (const name of ["etc", "bucket", "lost"]) mkdirSync(join(root, name));
    writeFileSync(join(root, "keelson.yaml"), configuration);
    writeFileSync(join(root, "users.yaml"), users);
    await runPage(PAGE, { ...ports, replacements, before, after, timeoutMs: 100_000 });
    const audited = NUMBERS.map((n) => readFileSync(join(root, `lost/db${n}/audit.log`), "utf8")).join("");
    expect(audited).toContain("billing/currency");
  } finally {
    rmSync(root, { recursive: true });
  }
});
