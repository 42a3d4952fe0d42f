/**
 * The intended breaks: whatever the manual of the last release shows, and today's Keelson no longer does. Each has an
 * entry under "Breaks" in the changelog, with its gain and its upgrade step. A release empties this list.
 */

export interface Break {
  /** The bold sentence that begins its entry in the changelog. */
  readonly title: string;
  /** The names of the released reference that are gone, as manual.sweep.test.ts prints them. */
  readonly removed?: readonly string[];
  /** The upgrade step, applied to the examples of the released guides so that they work again. */
  readonly edits?: readonly Edit[];
}

/** Replaces every occurrence of `from` in a file of the last release, such as "docs/start.md". */
export interface Edit {
  readonly page: string;
  readonly from: string;
  readonly to: string;
}

export const BREAKS: readonly Break[] = [
  {
    title: "Only the cluster that owns a backup writes to it.",
    removed: ["condition BACKUP_SHARED", "condition BACKUP_UNRELATED"],
  },
  { title: "A backup without an owner needs `--timeline` if it has several histories." },
  { title: "A backup that never held a key counts as a backup." },
  { title: "A rollback from a saved snapshot needs `--force` once its revision is compacted." },
  {
    title: "A restore of several members needs `--continue-at`.",
    edits: ["docs/backup.md", "docs/disaster-recovery.md"].flatMap((page) => [
      { page, from: "TOKEN=restored-$(date +%s)", to: "REVISION=$((($(date +%s%3N) - 1735689600000) * 100))" },
      { page, from: "--initial-cluster-token $TOKEN", to: "--continue-at $REVISION" },
    ]),
  },
  { title: "A member and `recover` refuse a WAL that was cut short." },
  { title: "A member refuses a security or backup setting that `--config-file` overrides." },
  { title: "A member refuses a CRL file with a damaged PEM block." },

  { title: "A caller on loopback can no longer set up authentication." },
  {
    title:
      "An open cluster on a network address that Keelson chose needs `ALLOW_NONE_AUTHENTICATION=yes` at every start.",
  },
  { title: "A misplaced protection stops an existing member too." },
  { title: "An empty root password variable founds no cluster." },
  { title: "The cluster records what the users file has granted." },
  { title: "A users file with a doubtful new prefix is refused." },
  { title: "An OIDC person who leaves the users file keeps the access of their groups." },
];
