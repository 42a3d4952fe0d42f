import { expect, test } from "bun:test";
import { getCACertificates, setDefaultCACertificates } from "node:tls";
import { runTool } from "../cli/tool.ts";

test("without --cacert the tools trust whom this machine trusts, not whom the runtime was built to trust", async () => {
  const before = getCACertificates("default");
  try {
    const { code } = await runTool(["defrag", "--endpoints=https://127.0.0.1:1", "--command-timeout=100ms"], {
      program: "etcdctl",
      environment: {},
    });
    expect(code).toBe(1);
    expect(getCACertificates("default")).toEqual(getCACertificates("system"));
  } finally {
    setDefaultCACertificates(before);
  }
});
