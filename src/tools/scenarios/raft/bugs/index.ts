/**
 * All injected Raft bugs. Each replaces a reducer, an effect handler or a disk with a faulty one,
 * to test that the invariants catch it.
 */
import { defineRaftActor } from '../../../../../actors/raft/raft-actor.js';
import { createRaftMachine } from '../../../../../machines/raft/machine.js';
import { RAFT_REDUCERS } from '../../../../../machines/raft/reducers.js';
import type { LogFiles } from '../../../../runtime/storage/log/log-files.js';
import { ELECTION_BUGS } from './elections.js';
import { LIVENESS_BUGS } from './liveness.js';
import { MEMBERSHIP_BUGS, READ_BUGS, SNAPSHOT_BUGS } from './members-and-reads.js';
import type { Definition, RaftBugs } from './raft-bug.js';
import { RARE_BUGS } from './rare.js';
import { REPLICATION_BUGS } from './replication.js';
import { RULE_BUGS } from './rules.js';
import { SLEEP_BUGS } from './sleeping.js';
import { STORAGE_BUGS } from './storage.js';

export const RAFT_BUGS: RaftBugs = {
  ...ELECTION_BUGS,
  ...REPLICATION_BUGS,
  ...MEMBERSHIP_BUGS,
  ...SNAPSHOT_BUGS,
  ...STORAGE_BUGS,
  ...READ_BUGS,
  ...LIVENESS_BUGS,
  ...RULE_BUGS,
  ...RARE_BUGS,
  ...SLEEP_BUGS,
};

/** Returns the Raft actor with the named bug, or the correct actor if `bug` is undefined. */
export function raftDefinition(bug: string | undefined): {
  readonly definition: Definition;
  readonly files: ((right: LogFiles) => LogFiles) | undefined;
} {
  const injected = bug === undefined ? undefined : RAFT_BUGS[bug];
  const right = defineRaftActor(createRaftMachine({ ...RAFT_REDUCERS, ...injected?.reducers }));
  return { definition: injected?.definition?.(right) ?? right, files: injected?.files };
}
