/** The warning of every command that makes a cluster from data that may be outdated: a file, or a survivor's directory. */
export const LATER_REVOCATIONS_WARNING: string =
  "the revocations of certificates in this data stay in force, but it cannot know of any that were revoked after it " +
  "was written; for those, run the command that `keelson cert revoke` printed for repeating it, which changes nothing " +
  "if the data has the revocation";
