/**
 * Chooses the rounds of one seed. Random rounds rarely form the longer patterns that break Raft, so
 * half of the schedules contain one of those patterns.
 */
import type { Prng } from '../../../runtime/random/prng.js';
import { EXCHANGE_MILLIS, type Servers } from './fault-injector.js';
import {
  blackout,
  type Features,
  leadership,
  type Phase,
  type Round,
  rivalCandidates,
  takeover,
  turmoil,
} from './rounds.js';

/** The roles in a pattern. Either leader has a majority together with the voters. */
interface Cast {
  readonly all: Servers;
  readonly first: number;
  readonly second: number;
  readonly voters: Servers;
  /** The remaining server, if there are five. */
  readonly spare: Servers;
}

type Pattern = (cast: Cast, random: Prng) => Round[];

/** The followers learn the commit index within this time. */
export const SETTLE_MILLIS = 250;

/**
 * An entry of an old term reaches a majority, and a rival with a newer entry replaces it (Raft
 * §5.4.2).
 */
const figure8: Pattern = ({ all, first, second, voters, spare }, random) => [
  leadership(first, voters, { reach: spare, commands: random.uniform(1, 2) }),
  leadership(second, voters, { reach: [], commands: 1 }),
  leadership(
    first,
    voters,
    { reach: voters, commands: 0 },
    // An entry of the leader's own term does not help unless it reaches the majority too.
    { reach: [], commands: random.below(2), stale: 'replies' },
  ),
  leadership(second, voters, { reach: all, commands: 1 }),
];

/**
 * A bare majority commits entries and is disturbed. A server without the entries then campaigns.
 */
const bareMajority: Pattern = ({ all, first, second, voters }, random) => [
  leadership(
    first,
    voters,
    { reach: voters, commands: random.below(2), millis: 5 },
    { ...disturbance(random, voters), reach: voters, commands: random.uniform(1, 3) },
    { ...disturbance(random, voters), reach: [], commands: random.below(2) },
  ),
  leadership(second, voters, { reach: random.pick([voters, all]), commands: 1 }),
];

/** The followers crash in the step in which they acknowledge an entry, and then elect a rival. */
const crashAtReply: Pattern = ({ all, first, second, voters }, random) => [
  leadership(
    first,
    voters,
    { reach: voters, commands: 0, millis: 20 },
    { reach: voters, commands: 1, reboots: voters, failpoint: random.pick([1, 1, 2, undefined]) },
  ),
  leadership(second, voters, { reach: all, commands: 1 }),
];

/** A leader's entries are replaced. It leads again, with new entries at the same indexes. */
const comeback: Pattern = ({ first, second, voters, spare }, random) => [
  leadership(first, voters, {
    reach: spare,
    commands: random.uniform(3, 5),
    millis: SETTLE_MILLIS,
  }),
  leadership(second, voters, { reach: [first, ...voters], commands: 1, millis: SETTLE_MILLIS }),
  leadership(first, voters, { reach: voters.slice(1), commands: 1, stale: 'replies' }),
  leadership(second, [...voters.slice(0, 1), ...spare], { reach: voters, commands: 1 }),
];

/** A deposed leader with uncommitted entries falls behind, and then campaigns or catches up. */
const divergence: Pattern = ({ all, first, second, voters, spare }, random) => [
  leadership(first, voters, { reach: spare, commands: random.uniform(0, 7) }),
  leadership(second, voters, {
    reach: voters,
    commands: random.uniform(1, 5),
    millis: SETTLE_MILLIS,
  }),
  leadership(
    random.pick([first, second, ...voters.slice(0, 1)]),
    random.pick([voters, all]),
    {
      ...disturbance(random, [first]),
      reach: all,
      commands: random.below(2),
      millis: random.pick([2, 4, SETTLE_MILLIS]),
    },
    { ...disturbance(random, [first]), reach: [first, ...spare], commands: random.below(3) },
  ),
];

const PATTERNS = [figure8, bareMajority, crashAtReply, comeback, divergence, divergence];

/** The commands in each phase that builds a long log. A larger burst would cost much more. */
const BURST = 12;

/**
 * A pattern that starts from a long log, which is committed on all servers, on a bare majority, or
 * nowhere. A leader that limits its batches to 64, 100 or 128 entries then needs several of them.
 */
export function longScheduleOf(random: Prng, all: Servers): Round[] {
  const cast = castOf(random, all);
  const { first, voters, spare } = cast;
  const reach = random.pick([all, all, voters, spare]);
  const burst = { reach, commands: BURST, millis: EXCHANGE_MILLIS };
  const bursts = Array.from({ length: random.pick([6, 6, 9, 11]) }, () => burst);
  return [
    leadership(first, voters, ...bursts, { reach, commands: 0, millis: SETTLE_MILLIS }),
    ...random.pick([figure8, divergence, divergence])(cast, random),
  ];
}

export function scheduleOf(random: Prng, all: Servers, { hasCommands }: Features): Round[] {
  const randomRounds = (min: number, max: number): Round[] =>
    Array.from({ length: random.uniform(min, max) }, () => {
      if (random.bernoulli(1, hasCommands ? 4 : 2)) return rivalCandidates;
      return random.bernoulli(1, 5) ? turmoil : randomLeadership(castOf(random, all), random);
    });
  if (!hasCommands || random.bernoulli(1, 2))
    return [...randomRounds(3, 5), ...random.pick([[], [], [blackout]])];
  const { first, voters } = castOf(random, all);
  const calm = leadership(first, voters, {
    reach: all,
    commands: random.below(4),
    millis: SETTLE_MILLIS,
  });
  const pattern = random.pick(PATTERNS)(castOf(random, all), random);
  return [...random.pick([[], [calm]]), ...pattern, ...randomRounds(0, 2)];
}

/** The rounds of a run in which goroutines pause. */
export function pausedScheduleOf(random: Prng, all: Servers, features: Features): Round[] {
  if (random.bernoulli(1, 3)) return scheduleOf(random, all, features);
  const rounds = features.hasCommands ? [takeover] : [takeover, rivalCandidates];
  return Array.from({ length: random.uniform(3, 5) }, () => random.pick(rounds));
}

function castOf(random: Prng, all: Servers): Cast {
  const [first = 0, second = 0, ...others] = random.shuffle(all);
  const count = Math.floor(all.length / 2);
  return { all, first, second, voters: others.slice(0, count), spare: others.slice(count) };
}

function randomLeadership({ all, first, second, voters }: Cast, random: Prng): Round {
  const phases = Array.from({ length: random.uniform(1, 3) }, () => ({
    ...disturbance(random, random.pick([[first], voters, all])),
    reach: random.pick([[], [second], voters, voters, all]),
    commands: random.pick([0, 1, 1, 2, 4]),
    millis: random.pick([undefined, undefined, 1, 3, SETTLE_MILLIS]),
  }));
  return leadership(first, voters, ...phases);
}

function disturbance(random: Prng, victims: Servers): Partial<Phase> {
  return {
    stale: random.pick([undefined, 'replies', 'requests'] as const),
    reboots: random.pick([[], [], victims]),
    failpoint: random.pick([undefined, undefined, 1, 1, 2, 3]),
  };
}
