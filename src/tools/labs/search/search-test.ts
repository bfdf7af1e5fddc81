/**
 * The search of each part of lab 3, as a scenario. One seed is a short run: a few rounds of faults,
 * and then a calm period in which the cluster must recover.
 */
import { type Prng, stream } from '../../../runtime/random/prng.js';
import type { Simulation } from '../../sim/index.js';
import { type LabTest, labTest, type TestName } from '../lab-test.js';
import type { RaftUnderTest } from '../raft/raft-test.js';
import { type Script, sleep } from '../script.js';
import { EXCHANGE_MILLIS, FaultInjector, type Servers } from './fault-injector.js';
import { commandStream, type Features, lateVotes } from './rounds.js';
import { longScheduleOf, pausedScheduleOf, SETTLE_MILLIS, scheduleOf } from './schedules.js';

const SEARCH = 'Search';

interface PartSearch extends Features {
  readonly hasSnapshots: boolean;
  /** The default search runs the seeds from 1 to this one. */
  readonly seeds: number;
}

const PARTS: Readonly<Record<string, PartSearch>> = {
  A: { hasCommands: false, hasRestarts: false, hasSnapshots: false, seeds: 100 },
  B: { hasCommands: true, hasRestarts: false, hasSnapshots: false, seeds: 300 },
  C: { hasCommands: true, hasRestarts: true, hasSnapshots: false, seeds: 300 },
  D: { hasCommands: true, hasRestarts: true, hasSnapshots: true, seeds: 300 },
};

/** No round starts after this time, so that a slow Raft stays within the limit of a test. */
const FAULT_MILLIS = 50_000;
/** Three times the course's limit, because among many seeds a correct Raft is sometimes unlucky. */
const RECOVERY_MILLIS = 30_000;
/** The course accepts a leader that repairs only five entries in a second. */
const LONG_RECOVERY_MILLIS = 60_000;
/** One in this many seeds has a long log. Such a run costs as much as several others. */
const LONG_LOG_ODDS = 12;
const RETRY_MILLIS = 2000;
const NO_LEADER = 'the newest term has no leader, although a majority is connected';
const TIMER_HINT = 'A request of an older term must not restart the election timer';

export function isSearch({ name }: TestName): boolean {
  return name === SEARCH;
}

export function searchSeeds({ part }: TestName, share = 1): number[] {
  return Array.from({ length: Math.round((PARTS[part]?.seeds ?? 0) * share) }, (_, at) => at + 1);
}

export function searchesOf(raft: RaftUnderTest): LabTest[] {
  return Object.entries(PARTS).map(([part, features]) =>
    labTest(
      { lab: 'raft', part, name: SEARCH },
      {
        servers: 3,
        bugs: raft.bugs,
        scenario: {
          name: `${raft.prefix}/${part}/${SEARCH}`,
          description: 'One run of the search, which is stricter than the tests of the course.',
          drawNodes: (random) => random.pick([3, 3, 3, 3, 4, 5, 5, 5]),
        },
        start: (world, options, { nodes: servers }) => {
          const random = world.sim.stream(`search.${part}`);
          const snapshotEvery = features.hasSnapshots ? random.uniform(2, 5) : 0;
          const plan = { servers, snapshotEvery, needsPersistence: features.hasRestarts };
          const bed = raft.start(world, { ...plan, isSearch: true }, options);
          const holdsVotes = raft.repliesOnce === true && part === 'A';
          const faults = new FaultInjector(bed, world.sim);
          const script = search(faults, world.sim, random, { ...features, holdsVotes });
          return { script, operations: () => bed.lab.committed };
        },
      },
    ),
  );
}

function* search(
  faults: FaultInjector,
  sim: Simulation,
  random: Prng,
  features: Features & { readonly holdsVotes: boolean },
): Script {
  const { lab, pauses } = faults;
  const all = lab.all();
  // Stories and the visualizer notice a partition only after an event.
  yield* sleep(0);
  const isLong =
    features.hasCommands && !pauses && sim.stream('search.long').bernoulli(1, LONG_LOG_ODDS);
  const shortScheduleOf = pauses ? pausedScheduleOf : scheduleOf;
  const schedule = isLong ? longScheduleOf(random, all) : shortScheduleOf(random, all, features);
  if (features.holdsVotes && random.bernoulli(1, 3)) schedule.unshift(lateVotes);
  // A run with pauses waits twice for the cluster, in `applyAccepted` and in `recover`.
  const faultMillis = pauses ? FAULT_MILLIS - RECOVERY_MILLIS : FAULT_MILLIS;
  for (const [at, round] of schedule.entries()) {
    // Each round has its own random numbers, which the removal of another round does not change.
    const seed = random.uint32();
    if (lab.world.nowMillis() < faultMillis && faults.beginRound(at + 1, seed))
      yield* round(faults, stream(seed, 'round'), features);
  }
  // In a third of the runs, a bare majority must do without the others.
  const minority = random.bernoulli(1, 3) ? random.shuffle(all).slice(lab.majority) : [];
  const lost = minority.filter(() => sim.allowsFault('crash', '', ''));
  for (const server of lost) yield* faults.crash(server);
  faults.partition(all);
  faults.runClocks(all);
  const running = all.filter((it) => !lost.includes(it));
  if (pauses !== undefined) {
    const seed = random.uint32();
    if (features.hasCommands && faults.beginRound(schedule.length + 1, seed))
      yield* lastCommands(faults, running, stream(seed, 'round'));
    // The time for the recovery starts only now.
    pauses.end();
    yield* sleep(EXCHANGE_MILLIS);
    const stall = yield* (features.hasCommands ? applyAccepted : answerGetState)(faults, running);
    if (stall !== undefined) return sim.violate('liveness', stall);
  }
  const isRepeated =
    random.bernoulli(1, 3) &&
    sim.allowsFault('repeat', '', 'requests of older terms keep arriving');
  if (isRepeated) lab.go(faults.repeatOutdated(running));
  const millis = isLong ? LONG_RECOVERY_MILLIS : RECOVERY_MILLIS;
  const problem = yield* recover(faults, running, features, millis);
  const hint = isRepeated && problem === NO_LEADER ? `. ${TIMER_HINT}` : '';
  if (problem !== undefined) sim.violate('liveness', `after ${millis / 1000} s, ${problem}${hint}`);
}

/** Goroutines still pause while the servers catch up on the repaired network. */
function* lastCommands(faults: FaultInjector, servers: Servers, random: Prng): Script {
  yield* faults.until(() => faults.leaderOf(servers) !== undefined, RETRY_MILLIS);
  const leader = faults.leaderOf(servers);
  if (leader === undefined) return;
  yield* commandStream(faults, leader, random);
  yield* sleep(SETTLE_MILLIS);
}

/**
 * While a leader keeps its term, all servers must apply the commands that it has accepted. Another
 * command would hide a lost wake-up, so this submits none. Returns the problem, if any.
 */
function* applyAccepted(faults: FaultInjector, servers: Servers): Script<string | undefined> {
  const { lab } = faults;
  const leader = faults.leaderOf(servers);
  if (leader === undefined) return undefined;
  const term = faults.termOf(leader);
  const results = faults.submitted.map((it) => (it.isSettled ? it.value : undefined));
  const index = Math.max(
    0,
    ...results.map((it) => (it?.isLeader && it.term === term ? it.index : 0)),
  );
  const behind = () => servers.filter((it) => lab.appliedAt(it) < index).map((it) => lab.name(it));
  const isDeposed = () => faults.leaderOf(servers) !== leader || faults.termOf(leader) !== term;
  if (yield* faults.until(() => behind().length === 0 || isDeposed(), RECOVERY_MILLIS))
    return undefined;
  return (
    `after ${RECOVERY_MILLIS / 1000} s without faults, ${lab.name(leader)} still leads term ` +
    `${term}, but its entry ${index} has not been applied on ${behind().join(' and ')}`
  );
}

/** Without commands, only this check finds a deadlock of a server that is in the newest term. */
function* answerGetState(faults: FaultInjector, servers: Servers): Script<string | undefined> {
  const { lab } = faults;
  const calls = servers.map((it) => lab.world.status(lab.name(it)));
  if (yield* faults.until(() => calls.every((it) => it.isSettled), RECOVERY_MILLIS))
    return undefined;
  const names = servers.filter((_, at) => !calls[at]?.isSettled).map((it) => lab.name(it));
  return `after ${RECOVERY_MILLIS / 1000} s, GetState has not returned on ${names.join(' and ')}`;
}

/** Waits for one leader, and for a new command on all servers. Returns the problem, if any. */
function* recover(
  faults: FaultInjector,
  servers: Servers,
  { hasCommands }: Features,
  millis: number,
): Script<string | undefined> {
  const { lab } = faults;
  const end = lab.world.nowMillis() + millis;
  const names = (some: Servers): string => some.map((it) => lab.name(it)).join(' and ');
  // Let the calls of the last round arrive.
  yield* sleep(2);
  const goal = hasCommands ? lab.committed + 1 : 0;
  let problem: string | undefined;
  while (lab.world.nowMillis() < end) {
    yield* faults.until(() => faults.leaderOf(servers) !== undefined, RETRY_MILLIS);
    const leader = faults.leaderOf(servers);
    problem = NO_LEADER;
    if (leader === undefined) continue;
    const term = faults.termOf(leader);
    if (hasCommands) faults.submit(leader);
    const isBehind = (it: number): boolean => faults.termOf(it) < term || lab.appliedBy(it) < goal;
    if (yield* faults.until(() => !servers.some(isBehind), RETRY_MILLIS)) return undefined;
    const lack = hasCommands ? 'no new command has been applied on' : 'that term has not reached';
    const behind = names(servers.filter(isBehind));
    problem = `${lab.name(leader)} leads term ${term}, but ${lack} ${behind}`;
  }
  return problem;
}
