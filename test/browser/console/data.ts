/** The data on which the console is tested, with ordinary and hostile names and values. */

import type { Client } from "../../../src/client/mod.ts";
import { KV } from "../../../src/client/messages/mod.ts";
import { utf8 } from "../../../src/base/bytes.ts";

/** The operations per transaction. etcd accepts at most 128. */
const BATCH = 100;
const SESSIONS = 3000;

export async function fill(etcd: Client): Promise<void> {
  await etcd.put("app/config/limits", '{"requests":{"perSecond":800,"burst":1200},"enabled":true}');
  await etcd.put("app/config/mail.yaml", "host: smtp.example\nport: 587\n");
  for (const theme of ["dark", "light"]) await etcd.put("app/config/theme", theme);
  // Names and values that would run if a page took them for markup.
  await etcd.put('app/<img src=x onerror="alert(1)">', "<script>alert(2)</script>");
  await etcd.put(`app/${"long-".repeat(80)}`, "x".repeat(5000));
  await etcd.put(new Uint8Array([0x62, 0x2f, 0xff, 0]), new Uint8Array(300).map((_, index) => index));
  for (let start = 0; start < SESSIONS; start += BATCH) {
    await etcd.call(KV.txn, {
      success: Array.from({ length: BATCH }, (_, index) => ({
        request_put: { key: utf8(`sessions/${String(start + index).padStart(6, "0")}`), value: utf8("{}") },
      })),
    });
  }
  await etcd.lock("locks/nightly");
}
