/**
 * Injected bugs and scenarios of earlier releases that no longer exist. Their names are still
 * accepted: a retired bug injects nothing, and a retired scenario checks nothing.
 */
import type { Scenario } from '../scenario.js';

/** The reason why each bug was retired. Only a bug that cannot harm a user belongs here. */
export const RETIRED_BUGS: Readonly<Record<string, string>> = {
  // Raft.
  'timer-for-each-heartbeat': 'it only sets a timer more often, with the same deadline',
  'S45-nobody-in-reserve': 'it only turns thrifty replication off, which is a supported setting',
  'B19-probe-waits-for-a-beat': 'the follower still catches up, one heartbeat later per probe',
  'B9-looks-from-the-start': 'the leader only resends data that the follower already has',

  // Stores.
  'I2-refused-twice': 'a client ignores the second reply to a request',
  'I14-taken-as-refused': 'a client treats every command that it has sent as possibly executed',
  'leader-hint-ignored': 'the client still finds the leader by trying the other nodes',
  'load-of-another-leader': 'a wrong load report can only cause or delay a shard move',
  'move-unpaced': 'it only copies a shard faster than its rate limit',
  'whole-of-two-times': 'it needs a log of an older cluster version, which a unit test covers',
};

/** `drills` ran all component fuzzers, and a name such as `drills/node` ran one of them. */
const FUZZERS =
  'charts node mailbox records snapshots pipeline job worker tables sessions slices single ' +
  'controller group copy move mover load client clocks service traffic';

export const RETIRED_SCENARIOS: readonly Scenario[] = [
  'drills',
  ...FUZZERS.split(' ').map((name) => `drills/${name}`),
].map((name) => ({
  name,
  description: "Retired. Use 'swarm', which tests the same components in whole clusters.",
  defaultNodes: 1,
  bugs: {},
  start: () => ({
    faults: { actors: [], servers: [], network: [], classes: [] },
    livenessMicros: 0,
    isDone: () => true,
  }),
}));

/** Returns a warning for the user if the scenario or the bug is retired. */
export function retirementNotice(
  scenario: Scenario | undefined,
  bug: string | undefined,
): string | undefined {
  if (scenario !== undefined && RETIRED_SCENARIOS.includes(scenario)) {
    return (
      `nothing was tested, because the scenario '${scenario.name}' is retired; ` +
      "run 'conclave sim --scenario swarm --seeds 1..100' instead"
    );
  }
  if (bug === undefined || Object.hasOwn(scenario?.bugs ?? {}, bug)) return undefined;
  if (!Object.hasOwn(RETIRED_BUGS, bug)) return undefined;
  return `the bug '${bug}' is retired and is not injected: ${RETIRED_BUGS[bug]}`;
}
