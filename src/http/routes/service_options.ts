import type { DescService } from "@bufbuild/protobuf";
import type { Method } from "../../transport/rpc/call/mod.ts";
import type { Central } from "./central/mod.ts";

/** What the routes of a protocol need to serve methods. */
export interface ServiceOptions {
  readonly methods: readonly Method[];
  readonly central: Central;
  /** The descriptors of the services to which `methods` belong. */
  readonly descriptors: readonly DescService[];
  /** Largest request message, decompressed: `--max-request-bytes` plus half a MiB. */
  readonly maxRequestSize: number;
  /** `--max-txn-ops`, from which the limits for JSON requests are derived. */
  readonly txnOperationsMax?: number;
  /** Aborted with an RpcError when the server stops; open streams end with that error. */
  readonly stopSignal: AbortSignal;
}
