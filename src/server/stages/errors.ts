/** Errors on their way between threads. A worker message keeps neither the class of an error nor its fields. */

import { DiskError } from "../../io/disk.ts";
import { TlsError } from "../../io/net.ts";

export type SentError =
  | Pick<TlsError, "code" | "message" | "certificate" | "alert"> & { readonly kind: "tls" }
  | Pick<DiskError, "code" | "message" | "path"> & { readonly kind: "disk" }
  | { readonly kind: "other"; readonly code: string | undefined; readonly message: string };

export function sentError(error: Error & { readonly code?: string }): SentError {
  const { message } = error;
  if (error instanceof DiskError) return { kind: "disk", code: error.code, message, path: error.path };
  if (!(error instanceof TlsError)) return { kind: "other", code: error.code, message };
  return { kind: "tls", code: error.code, message, certificate: error.certificate, alert: error.alert };
}

export function receivedError(sent: SentError): Error {
  const { code, message } = sent;
  switch (sent.kind) {
    case "tls":
      return new TlsError(sent.code, message, { certificate: sent.certificate, alert: sent.alert });
    case "disk":
      return Object.assign(new DiskError(sent.code, "", sent.path), { message });
    case "other":
      return Object.assign(new Error(message), { code });
  }
}
