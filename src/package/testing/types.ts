export interface ServerOptions {
  /** The number of members. Default: 1. */
  readonly members?: number;
  /** Further flags for every member, such as `["--quota-backend-bytes", "1000000"]`. */
  readonly flags?: readonly string[];
  /** Gives the members a new cluster secret, so that they serve TLS and require authentication. Default: false. */
  readonly secret?: boolean;
}

export interface TestServer extends AsyncDisposable {
  /** The client URL of the first member. It serves gRPC, Connect, gRPC-Web and the console. */
  readonly url: string;
  /** The client URLs of all members. */
  readonly urls: readonly string[];
  readonly members: readonly TestMember[];
  /** The temporary directory that holds the data directories. */
  readonly directory: string;
  /** With `secret`: the path of the secret, for `--secret-file`. */
  readonly secretFile?: string;
  /** With `secret`: the CA bundle and root's certificate in PEM, for the option `tls` of `keelson/grpc`. */
  readonly tls?: { readonly ca: string; readonly cert: string; readonly key: string };
  /** Ends all members and removes the directory. */
  stop(): Promise<void>;
}

export interface TestMember {
  readonly name: string;
  readonly url: string;
  /** Ends the member with SIGKILL. Its data stays. */
  kill(): Promise<void>;
  /** Starts it again on the same ports. Resolves when it serves clients, which takes a quorum. */
  start(): Promise<void>;
}
