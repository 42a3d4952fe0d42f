import type { DescService } from "@bufbuild/protobuf";
import type { Method } from "../../transport/rpc/call/mod.ts";

/** What the routes of a protocol need to serve methods. */
export interface ServiceOptions {
  readonly methods: readonly Method[];
  /** Of the services that the methods belong to. */
  readonly descriptors: readonly DescService[];
  /** Largest request message, decompressed: `--max-request-bytes` and half a MiB. */
  readonly maxRequestSize: number;
  /** `--max-txn-ops`, which the limits for JSON follow. */
  readonly txnOperationsMax?: number;
  /** Aborted with an RpcError when the server stops; open streams end with that error. */
  readonly stopSignal: AbortSignal;
}
