/** Generates a history of deploys from a seed, and shrinks one that fails. */
import { type Prng, stream } from '../../../../src/runtime/random/prng.js';
import {
  DELAYS_MS,
  EVENTS,
  type Focus,
  generateReleases,
  isAboutTimers,
  keyOfPart,
  MAIN_STATES,
  pick,
  type Release,
  type SentEvent,
} from './releases.js';

export const LEASE_MS = 1_000;
export const INSTANCES = ['0', '1', '2'];

/** A step has no effect if its process does not run, so the shrinker may drop any other step. */
export type Step =
  | { readonly type: 'wait'; readonly ms: number }
  /** The operator's command `instances deploys --rollback`. */
  | { readonly type: 'rollback' }
  /** A service that lacks the machine sends a message. */
  | { readonly type: 'notify'; readonly sent: SentEvent }
  | ({ readonly process: number } & ProcessStep);

type ProcessStep =
  | { readonly type: 'start'; readonly release: number; readonly role: 'worker' | 'caller' }
  | { readonly type: 'stop' }
  | { readonly type: 'crash'; readonly afterRequests: number }
  /** The process loses contact with the store for this time. */
  | { readonly type: 'pause'; readonly ms: number }
  | { readonly type: 'read' | 'watch' | 'retry' | 'skip'; readonly id: string }
  | { readonly type: 'go'; readonly id: string; readonly to: string }
  | { readonly type: 'emit'; readonly id: string; readonly sent: SentEvent };

export interface History {
  readonly focus: Focus;
  readonly releases: readonly Release[];
  readonly steps: readonly Step[];
  /** The release that replaces all processes after the last step. */
  readonly last: number;
  readonly hasPlainActions: boolean;
  /** Whether the store keeps the structure of each deploy, as it does for all but huge machines. */
  readonly storesShapes: boolean;
}

const WAITS_MS = [100, 800, 1_500, 3_000, 9_000];
const PLANS = ['canary', 'partial', 'partial', 'rolling', 'restart'] as const;
/** An instance must pass through several releases before it can confuse their timers. */
const TIMER_PLANS = ['partial', 'rolling', 'restart', 'restart'] as const;

export function generateHistory(seed: number, focus: Focus = 'general'): History {
  const random = stream(seed, 'deploy history');
  const releases = generateReleases(random, 2 + random.below(3), focus);
  const script = new Script(random, focus);
  let release = 0;
  script.start(release, 'worker');
  if (isAboutTimers(focus)) script.steps.push({ type: 'wait', ms: LEASE_MS });
  else script.work();
  for (let left = 2 + random.below(4); left > 0; left--) {
    const next = Math.min(release + 1, releases.length - 1);
    const other = random.bernoulli(2, 3) && next > release ? next : random.below(releases.length);
    const plan = pick(random, isAboutTimers(focus) ? TIMER_PLANS : PLANS);
    script[plan](other);
    if (plan === 'rolling' || plan === 'restart') release = other;
  }
  return {
    focus,
    releases,
    steps: script.steps,
    last: random.bernoulli(1, 2) ? release : random.below(releases.length),
    hasPlainActions: random.bernoulli(1, 4),
    storesShapes: random.bernoulli(4, 5),
  };
}

/** Writes the steps. Each plan leaves the order of starts, stops and calls to chance. */
class Script {
  readonly steps: Step[] = [];
  readonly #random: Prng;
  readonly #focus: Focus;
  /** The processes that may make calls. */
  #serving: number[] = [];

  constructor(random: Prng, focus: Focus) {
    this.#random = random;
    this.#focus = focus;
  }

  start(release: number, role = pick(this.#random, ['worker', 'caller'] as const)): number {
    const process = this.steps.length;
    this.steps.push({ type: 'start', process, release, role });
    this.#serving.push(process);
    return process;
  }

  /** A process of the release only connects and reads, and then exits. */
  canary(release: number): void {
    const process = this.start(release);
    this.#serving.pop();
    for (let left = this.#random.below(3); left > 0; left--) {
      const type = pick(this.#random, ['read', 'read', 'watch'] as const);
      this.steps.push({ type, process, id: pick(this.#random, INSTANCES) });
      this.work();
    }
    this.#end(process);
    this.#settle();
  }

  /** A process of the release serves next to the others for a while. */
  partial(release: number): void {
    const process = this.start(release);
    this.work(process);
    this.work();
    if (this.#random.bernoulli(1, 4)) return;
    this.#end(process);
    this.#settle();
  }

  rolling(release: number): void {
    const old = [...this.#serving];
    this.start(release);
    this.work();
    this.start(release, 'worker');
    for (const process of old) {
      this.#end(process);
      this.work();
    }
  }

  restart(release: number): void {
    for (const process of [...this.#serving]) this.#end(process);
    if (this.#random.bernoulli(1, 2)) this.#wait();
    this.start(release, 'worker');
    this.#settle();
  }

  work(only?: number): void {
    const random = this.#random;
    for (let left = 1 + random.below(4); left > 0; left--) {
      const call = { process: only ?? pick(random, this.#serving), id: pick(random, INSTANCES) };
      const type = pick(random, 'emit emit emit emit go go read wait wait rare'.split(' '));
      if (type === 'emit' && this.#focus === 'service') {
        const sent = { ...this.#event(call.id), to: call.id, delayMs: undefined };
        this.steps.push({ type: 'notify', sent });
      } else if (type === 'emit') this.steps.push({ type, ...call, sent: this.#event(call.id) });
      else if (type === 'go') this.steps.push({ type, ...call, to: pick(random, MAIN_STATES) });
      else if (type === 'read') this.steps.push({ type, ...call });
      else if (type === 'wait') this.#wait();
      else if (random.bernoulli(1, 3)) {
        this.steps.push({ type: 'pause', process: call.process, ms: pick(random, WAITS_MS) });
      } else this.steps.push({ type: pick(random, ['retry', 'skip'] as const), ...call });
    }
  }

  #event(from: string): SentEvent {
    const random = this.#random;
    const to = pick(random, ['self', 'self', 'child', ...INSTANCES.filter((it) => it !== from)]);
    const isDelayed = !INSTANCES.includes(to) || random.bernoulli(1, 3);
    const delayMs = isDelayed ? pick(random, [...DELAYS_MS, 16_000]) : undefined;
    return { id: this.steps.length, name: pick(random, EVENTS), to, delayMs };
  }

  #end(process: number): void {
    const random = this.#random;
    this.#serving = this.#serving.filter((it) => it !== process);
    if (random.bernoulli(1, 2)) this.steps.push({ type: 'stop', process });
    else this.steps.push({ type: 'crash', process, afterRequests: pick(random, [0, 0, 1, 2, 5]) });
  }

  #settle(): void {
    const type = pick(this.#random, ['rollback', 'wait', 'none'] as const);
    if (type === 'rollback') this.steps.push({ type });
    else if (type === 'wait') this.steps.push({ type, ms: 9 * LEASE_MS });
    this.work();
  }

  #wait(): void {
    this.steps.push({ type: 'wait', ms: pick(this.#random, WAITS_MS) });
  }
}

/** Drops steps and parts for as long as the history still fails. */
export async function shrink(
  failing: History,
  fails: (history: History) => Promise<boolean>,
): Promise<History> {
  let history = failing;
  for (let before: History | undefined; before !== history;) {
    before = history;
    for (const simplify of simplificationsOf(before)) {
      const simpler = simplify(history);
      if (await fails(simpler)) history = simpler;
    }
  }
  return history;
}

function* simplificationsOf(history: History): Generator<(it: History) => History> {
  for (const step of history.steps.toReversed()) {
    yield (it) => ({ ...it, steps: it.steps.filter((other) => other !== step) });
  }
  for (const key of new Set(history.releases.flatMap(({ parts }) => parts.map(keyOfPart)))) {
    const without = (release: Release): Release => {
      return { ...release, parts: release.parts.filter((part) => keyOfPart(part) !== key) };
    };
    yield (it) => ({ ...it, releases: it.releases.map(without) });
  }
  if (history.hasPlainActions) yield (it) => ({ ...it, hasPlainActions: false });
  if (!history.storesShapes) yield (it) => ({ ...it, storesShapes: true });
}

/** One line for each release that runs, and for each step. */
export function describeHistory({ releases, steps, ...options }: History): string {
  const used = [0, options.last, ...steps.map((it) => (it.type === 'start' ? it.release : 0))];
  const lines = releases.flatMap((it, at) => (used.includes(at) ? { release: at, ...it } : []));
  return [...lines, ...steps, options]
    .map((it) => JSON.stringify(it).replace(/"(\w+)"/g, '$1'))
    .join('\n');
}
