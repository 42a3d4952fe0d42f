import type { ClientUrls } from "../../http/mod.ts";
import type { Security } from "../../transport/tls/mod.ts";

/**
 * Calls `onChanged` when a handshake finds changed TLS files, so that all threads read them. If a file breaks later, each
 * thread keeps the last good contents that it has read. A thread that had no handshake in between would otherwise accept
 * a certificate that the others know to be revoked.
 */
export function tellingOfChanges(security: Security, onChanged: () => void): ClientUrls["security"] {
  return {
    server(options) {
      const tls = security.server(options);
      const telling = <Args extends unknown[], Result>(read: (...args: Args) => Result) => (...args: Args): Result => {
        if (security.lookAtFiles()) onChanged();
        return read(...args);
      };
      return {
        ...tls,
        settings: telling(tls.settings),
        publicSettings: tls.publicSettings && telling(tls.publicSettings),
      };
    },
  };
}
