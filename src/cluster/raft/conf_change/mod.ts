/**
 * Changes of the membership: from a configuration and a change to the next configuration, the simple way or through a
 * joint one (Raft's dissertation, section 4.3), and the form in which a change travels in an entry. It knows nothing of
 * logs, of progress, or of when a change comes into force. The application decides whether it wants a change.
 *
 * Invariants
 * 1. A configuration has a voter, unless it is the empty one that a group starts from.
 * 2. Learners are no voters, on either side. A voter that is to become a learner while the outgoing side still needs
 *    its vote is staged (`learnersNext`) until the joint configuration is left.
 * 3. Outside of a joint configuration nothing is staged and `autoLeave` is false.
 * 4. The simple way changes at most one voter: any two majorities, before and after, have a member in common.
 * 5. The ID lists of every returned configuration are sorted and have no duplicates.
 *
 * Read: invariants, draft, changer, restore, entry_data.
 */
export { changeConfiguration, changeSimple, enterJoint, leaveJoint } from "./changer.ts";
export { type ChangeResult, type ConfigurationChange } from "./draft.ts";
export { restoreConfiguration } from "./restore.ts";
export { decodeConfChange, isLeaveJoint } from "./entry_data.ts";
