/**
 * The rounds of a schedule. A round sets up the network and the clocks by itself, so the shrinker
 * can remove any round, and the others still make sense.
 */
import type { Prng } from '../../../runtime/random/prng.js';
import { type Script, sleep } from '../script.js';
import { EXCHANGE_MILLIS, type FaultInjector, type Servers } from './fault-injector.js';

/** A part of the lab is searched only with the features that it asks for. */
export interface Features {
  readonly hasCommands: boolean;
  readonly hasRestarts: boolean;
}

export type Round = (faults: FaultInjector, random: Prng, features: Features) => Script;

/** A period in which a leader reaches only some followers. */
export interface Phase {
  readonly reach: Servers;
  readonly commands: number;
  /** Ends the phase after this time. By default, it ends when the leader applies an entry. */
  readonly millis?: number | undefined;
  /** Redelivers old replies to the leader, or old requests to any server. */
  readonly stale?: 'replies' | 'requests' | undefined;
  /** These servers restart at the end of the phase. */
  readonly reboots?: Servers;
  /** Those servers crash earlier, after this many sends and writes. */
  readonly failpoint?: number | undefined;
}

/** Long enough for a few heartbeats, because a leader may send entries only with those. */
const REPLICATION_MILLIS = 450;
const STALE_MESSAGES = 8;

/**
 * The voters elect the candidate, or else one of themselves. That leader goes through the phases.
 */
export function leadership(candidate: number, voters: Servers, ...phases: readonly Phase[]): Round {
  return function* (faults, random, features) {
    const leader = yield* faults.elect(
      candidate,
      voters.filter((it) => it !== candidate),
    );
    if (leader === undefined) return;
    for (const phase of phases) {
      const reach = phase.reach.map((it) => (it === leader ? candidate : it));
      yield* lead(faults, leader, { ...phase, reach }, random, features);
    }
  };
}

function* lead(
  faults: FaultInjector,
  leader: number,
  phase: Phase,
  random: Prng,
  features: Features,
): Script {
  const { lab } = faults;
  const { reach, stale, failpoint } = phase;
  const reboots = features.hasRestarts ? (phase.reboots ?? []) : [];
  const applied = lab.appliedAt(leader);

  if (faults.allows()) faults.partition([leader, ...reach]);
  // The followers may need their timers to reply or to apply entries.
  faults.runClocks([leader], reach);
  if (failpoint !== undefined) {
    for (const server of reboots) if (faults.allows()) faults.crashAfter(server, failpoint);
  }
  for (let left = features.hasCommands ? phase.commands : 0; left > 0; left--) {
    if (faults.allows()) faults.submit(leader);
  }
  yield* sleep(1.5);
  if (faults.allows() && reach.length > 0) {
    if (phase.millis !== undefined || !features.hasCommands)
      yield* sleep(phase.millis ?? EXCHANGE_MILLIS);
    else yield* faults.until(() => lab.appliedAt(leader) > applied, REPLICATION_MILLIS);
  }
  if (stale !== undefined) {
    const messages = faults.sample(random, STALE_MESSAGES, ({ to, isReply, isToLeader }) => {
      return stale === 'replies' ? isReply && isToLeader && to === leader : !isReply;
    });
    yield* faults.redeliver(messages);
  }
  yield* faults.reboot(reboots);
}

/**
 * The votes for a candidate arrive when it campaigns again, in a term that a rival has won. Where a
 * call returns only once, a stale vote must be one that the network has held back. This round
 * must be the first.
 */
export const lateVotes: Round = function* (faults, random) {
  const [first = 0, second = 0, ...voters] = random.shuffle(faults.lab.all());
  faults.partition([first, ...voters]);
  yield* faults.campaign(first, voters, () => voters.every((it) => faults.termOf(it) > 0));
  const votes = faults.sent.filter(({ isReply, to }) => isReply && to === first);
  yield* faults.elect(second, voters);
  yield* faults.campaign(first, [], () => faults.termOf(first) >= faults.termOf(second));
  yield* faults.redeliver(votes);
};

/**
 * Two servers become candidates, usually of the same term, while the network holds their requests.
 * The voters then get the first one's requests, may restart, and get the second one's.
 */
export const rivalCandidates: Round = function* (faults, random, { hasRestarts, hasCommands }) {
  const all = faults.lab.all();
  const order = random
    .shuffle(all)
    .sort((a, b) => Number(faults.isLeader(a)) - Number(faults.isLeader(b)));
  const [first = 0, second = 0, ...voters] = order;
  const requests = [];
  for (const candidate of [first, second]) {
    const term = faults.termOf(candidate);
    const { length } = faults.sent;
    // A Raft with pre-vote needs the voters in order to become a candidate.
    faults.partition([candidate, ...voters]);
    yield* faults.campaign(candidate, voters, () => faults.termOf(candidate) > term);
    faults.partition();
    yield* sleep(EXCHANGE_MILLIS);
    requests.push(
      faults.sent
        .slice(length)
        .filter(({ from }) => from === candidate)
        .slice(1 - all.length),
    );
  }
  faults.runClocks([], all);
  if (faults.pauses !== undefined && random.bernoulli(2, 3)) {
    // The handlers of both requests may overlap, and neither candidate learns of the other's win.
    faults.partition([first, ...voters], [second, ...voters]);
    yield* faults.redeliver(requests.flat());
    faults.pauses.end();
    return yield* sleep(EXCHANGE_MILLIS);
  }
  const isSplit = random.bernoulli(1, 3);
  for (const [at, candidate] of [first, second].entries()) {
    const half = voters.filter((_, place) => place % 2 === at);
    const others = all.filter((it) => it !== candidate);
    const group = isSplit ? half : random.pick([voters, voters, others]);
    const reboots = hasRestarts && at === 0 ? random.pick([[], voters, voters, all]) : [];
    const failpoint = random.pick([Infinity, Infinity, 1, 2]);
    faults.partition([candidate, ...group]);
    for (const server of reboots) if (faults.allows()) faults.crashAfter(server, failpoint);
    yield* faults.redeliver(requests[at]?.filter(({ to }) => group.includes(to)) ?? []);
    yield* faults.until(() => faults.isLeader(candidate), EXCHANGE_MILLIS);
    if (random.bernoulli(2, 3)) {
      yield* faults.redeliver(
        faults.sample(
          random,
          STALE_MESSAGES,
          (it) => it.isReply && !it.isToLeader && it.to === candidate,
        ),
      );
    }
    // The winner's first messages reach the voters in half of the rounds.
    if (random.bernoulli(1, 2) && faults.allows()) yield* sleep(EXCHANGE_MILLIS);
    faults.partition();
    if (hasCommands && random.bernoulli(1, 2) && faults.allows()) faults.submit(candidate);
    yield* sleep(2);
    yield* faults.reboot(reboots);
  }
};

/** Submits commands so closely that the work on one overlaps with the next. */
export function* commandStream(faults: FaultInjector, leader: number, random: Prng): Script {
  for (let left = random.uniform(2, 5); left > 0; left--) {
    const millis = random.pick([1, 3, 3, 12, 12, 120]);
    if (faults.allows()) faults.submit(leader);
    yield* sleep(millis);
  }
}

/**
 * A new leader takes over and gets commands, while one server may fall behind and catch up. The
 * servers are mostly connected, so the mistake of a goroutine that resumes reaches the others.
 */
export const takeover: Round = function* (faults, random, { hasCommands, hasRestarts }) {
  const all = faults.lab.all();
  const order = random.shuffle(all);
  const candidate = order.find((it) => !faults.isLeader(it)) ?? 0;
  const others = order.filter((it) => it !== candidate);
  const leader = yield* faults.elect(candidate, others.slice(random.pick([0, 0, 1])));
  if (leader === undefined) return;
  faults.runClocks([leader], all);
  const followers = order.filter((it) => it !== leader);
  for (const absent of random.pick([[0], [1, 0], [0, 1, 0], [0, followers.length]])) {
    if (faults.allows()) faults.partition([leader, ...followers.slice(absent)]);
    yield* sleep(random.pick([1, EXCHANGE_MILLIS]));
    if (hasCommands) yield* commandStream(faults, leader, random);
  }
  if (hasRestarts && random.bernoulli(1, 6)) yield* faults.reboot(order.slice(random.below(3)));
};

/** No message arrives until every follower has timed out. */
export const blackout: Round = function* (faults, random) {
  faults.partition();
  faults.runClocks(faults.lab.all());
  yield* sleep(random.uniform(500, 2000));
};

/** All clocks run, and the network is unreliable, with random partitions, commands and restarts. */
export const turmoil: Round = function* (faults, random, { hasCommands, hasRestarts }) {
  const { lab } = faults;
  const all = lab.all();
  faults.runClocks(all);
  faults.partition(all);
  const longReordering = random.bernoulli(1, 3);
  const isUnreliable = faults.allows('the network starts to lose and delay messages');
  if (isUnreliable) lab.net.switch({ unreliable: true, longReordering });
  for (let left = random.uniform(4, 12); left > 0; left--) {
    const order = random.shuffle(all);
    const cut = random.below(order.length);
    const millis = random.pick([2, 10, 40, 150, 600]);
    const action = random.pick(['submit', 'submit', 'submit', 'partition', 'reboot', 'redeliver']);
    if (action === 'redeliver')
      yield* faults.redeliver(faults.sample(random, STALE_MESSAGES, () => true));
    else if (action === 'reboot' && hasRestarts) yield* faults.reboot(order.slice(cut));
    else if (action === 'submit' && hasCommands) {
      if (faults.allows())
        for (const server of all) if (faults.isLeader(server)) faults.submit(server);
    } else if (faults.allows()) faults.partition(order.slice(0, cut), order.slice(cut));
    if (faults.allows()) yield* sleep(millis);
  }
  if (isUnreliable) lab.net.switch({ unreliable: false, longReordering: false });
};
