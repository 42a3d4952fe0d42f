/**
 * What a call's metadata says to the member. A client sends the same metadata with most of its calls, so it is read only
 * once. These are the client's claims: whether a token is valid is still checked for every request.
 */
import { bytesFromLatin1 } from "../../base/bytes.ts";
import { MAINTENANCE_METADATA } from "../../base/namespace_limits.ts";
import { strictText } from "../../base/text/strict_utf8.ts";
import { type Metadata, PROXY_METADATA } from "../../transport/rpc/call/mod.ts";

/** The header in which grpc-gateway forwards `Accept`. etcd also recognizes gateway calls by it. */
const GATEWAY_SIGN = "grpcgateway-accept";
const BEARER = "Bearer ";
const ANY_BEARER = /^bearer /i;

export class CallOptions {
  /** The token exactly as it was sent. */
  readonly shownToken: string | undefined;
  /** The token without the "Bearer" scheme, or "" if there is none. */
  readonly token: string;
  /** The client's API version, and whether it is valid UTF-8. */
  readonly version: string | undefined;
  readonly isVersionValid: boolean;
  readonly wantsLeader: boolean;
  readonly wantsMaintenance: boolean;
  readonly isFromGateway: boolean;
  readonly isFromProxy: boolean;

  constructor(metadata: Metadata) {
    this.shownToken = metadata.get("token") ?? metadata.get("authorization");
    this.token = withoutScheme(this.shownToken ?? "");
    this.version = metadata.get("client-api-version");
    this.isVersionValid = this.version === undefined || isUtf8(this.version);
    this.wantsLeader = metadata.get("hasleader") === "true";
    this.wantsMaintenance = metadata.get(MAINTENANCE_METADATA) === "true";
    this.isFromGateway = metadata.get(GATEWAY_SIGN) !== undefined;
    this.isFromProxy = metadata.get(PROXY_METADATA) !== undefined;
  }
}

export function optionsOf(metadata: Metadata): CallOptions {
  if (metadata.isFixed !== true) return new CallOptions(metadata);
  return (metadata.attachment ??= new CallOptions(metadata)) as CallOptions;
}

/** Returns a call's token without the "Bearer" scheme, or "" if there is none. */
export function tokenOf(call: { readonly metadata: Metadata }): string {
  return optionsOf(call.metadata).token;
}

/** Returns a call's token exactly as it was sent. */
export function shownToken(call: { readonly metadata: Metadata }): string | undefined {
  return optionsOf(call.metadata).shownToken;
}

/** Strips "Bearer " in any letter case (RFC 9110, section 11.1). The test for a space spares most tokens the regex. */
function withoutScheme(shown: string): string {
  return shown[BEARER.length - 1] === " " && ANY_BEARER.test(shown) ? shown.slice(BEARER.length).trimStart() : shown;
}

/** Metadata arrives as one UTF-16 unit per byte. */
function isUtf8(latin1Text: string): boolean {
  for (let i = 0; i < latin1Text.length; i++) {
    if (latin1Text.charCodeAt(i) >= 0x80) return strictText(bytesFromLatin1(latin1Text)) !== undefined;
  }
  return true;
}
