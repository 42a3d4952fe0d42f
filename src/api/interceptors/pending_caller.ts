import { type Caller, ReplaceableCaller } from "../../member/mod.ts";
import { statusOfFault, type StreamCall } from "../../transport/rpc/call/mod.ts";

const UNVERIFIED: Caller = {
  proof: "none",
  credential: undefined,
  refusal: "invalid_auth_token",
  identify: () => "invalid_auth_token",
};

/** Called once the token is verified, before the stream's first message is read. If it throws, the call ends. */
export class PendingCaller extends ReplaceableCaller {
  /** Runs before the first message is read. What it throws ends the call. */
  onKnown: (() => void) | undefined = undefined;

  constructor(call: StreamCall, verified: Promise<Caller>) {
    super(UNVERIFIED);
    call.pause();
    verified.then((found) => {
      this.current = found;
      if (!call.isClosed) this.onKnown?.();
      call.resume();
    }).catch((reason) => call.abort(statusOfFault(reason)));
  }
}
