/**
 * Decides which goroutines pause in a run of the search, and when they resume. A mistake with
 * goroutines shows when the server's state changes during a pause, so most pauses wait for such a
 * change. Each round pauses at only a few sites, so that the rest of the server keeps working.
 */
import { getOrAdd } from '../../../../actors/get-or-add.js';
import { type Prng, stream } from '../../../runtime/random/prng.js';
import type { Simulation } from '../../sim/index.js';
import type { Pauses } from '../raft/raft-test.js';

/** The server has received a message, saved its state or a new snapshot, or entered a term. */
const CHANGES = ['message', 'save', 'snapshot', 'term'] as const;
type ServerChange = (typeof CHANGES)[number];

interface Pause {
  readonly server: string;
  readonly awaited: ServerChange;
  /** The number of awaited changes that have yet to happen. */
  changesLeft: number;
  /** The pause continues for this time after the last of those changes. */
  readonly extraMicros: number;
  readonly resume: () => void;
}

/** The plan for one site in one round. */
interface SitePlan {
  readonly random: Prng;
  /** One in this many goroutines pauses at the site. */
  readonly odds: number;
  pausesLeft: number;
}

/**
 * A round uses one in `siteOdds` sites. A slow service matters most on a follower that gets a
 * snapshot from a faster leader, so each server has its own plans for the service's sites.
 */
const POLICIES = {
  raft: { siteOdds: 5, changes: CHANGES },
  service: { siteOdds: 3, changes: ['message', 'snapshot', 'snapshot'] },
} as const;
/** After this many pauses in a round, goroutines pass the site. */
const SITE_PAUSES_MAX = 6;
/** A pause ends after one of these times at the latest. The longest outlasts an election. */
const LIMITS_MICROS = [5000, 150_000, 2_000_000, 2_000_000, 2_000_000];

export class GoPauses implements Pauses {
  readonly #sim: Simulation;
  readonly #pending = new Set<Pause>();
  #round: { source: string; seed: number; plans: Map<string, SitePlan> } | undefined;

  constructor(sim: Simulation) {
    this.#sim = sim;
  }

  beginRound(source: string, seed: number): void {
    this.#round = { source, seed, plans: new Map() };
  }

  end(): void {
    this.#round = undefined;
    for (const pause of this.#pending) this.#resumeAfter(0, pause);
  }

  /** Returns true if the goroutine that has reached the site must wait for `resume`. */
  request(server: string, site: string, ordinal: number, resume: () => void): boolean {
    if (this.#round === undefined) return false;
    const { source, seed, plans } = this.#round;
    const isService = site.endsWith('in the service');
    const { siteOdds, changes } = isService ? POLICIES.service : POLICIES.raft;
    // The key has no line number, so that a new comment or log statement keeps a seed's pauses.
    const key = isService ? `${server} ${site}` : site.replace(/:\d+/, ` ${ordinal}`);
    const plan = getOrAdd(plans, key, () => planOf(stream(seed, key), siteOdds));
    const { random } = plan;
    if (plan.pausesLeft === 0 || !random.bernoulli(1, plan.odds)) return false;
    plan.pausesLeft--;
    // A pause that the shrinker removes still uses its random numbers, so later ones stay the same.
    const awaited = random.pick<ServerChange>(changes);
    const changesLeft =
      awaited === 'term' || awaited === 'snapshot' ? 1 : random.pick([1, 1, 2, 4]);
    const extraMicros = random.pick([0, 0, 3000, 10_000]);
    const limit = random.pick(LIMITS_MICROS);
    const place = site.replace(/.* at | in .*/g, '').replace(/[^\w.]+/g, '-');
    if (!this.#sim.allowsFault(`${source}.${place}`, server, '')) return false;
    const pause = { server, awaited, changesLeft, extraMicros, resume };
    this.#pending.add(pause);
    this.#resumeAfter(limit, pause);
    return true;
  }

  /** Call this before a step. The returned function counts a change for the earlier pauses. */
  changeCounter(server: string): (change: ServerChange) => void {
    const earlier = [...this.#pending].filter((it) => it.server === server);
    return (change) => {
      for (const pause of earlier) {
        if (pause.awaited === change && --pause.changesLeft === 0)
          this.#resumeAfter(pause.extraMicros, pause);
      }
    };
  }

  #resumeAfter(micros: number, pause: Pause): void {
    this.#sim.after(micros, () => {
      if (this.#pending.delete(pause)) pause.resume();
    });
  }
}

function planOf(random: Prng, siteOdds: number): SitePlan {
  const pausesLeft = random.bernoulli(1, siteOdds) ? SITE_PAUSES_MAX : 0;
  return { random, odds: random.pick([1, 2, 2, 6]), pausesLeft };
}
