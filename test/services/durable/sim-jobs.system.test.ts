/** Simulates the options `retries` and `concurrency`. One process receives all the work. */
import { test } from 'tap';
import { fromPromise, setup } from 'xstate';
import { decode } from '../../../actors/codec/schema.js';
import {
  type COMMIT,
  DEQUEUE,
  encodeRequest,
  type RequestOf,
  type View,
} from '../../../actors/durable/protocol.js';
import { durableScenario, type Workflow } from '../../../src/entry/durable.js';
import {
  instanceKeyOf,
  type Job,
  type JobSupervisor,
} from '../../../src/services/durable/definition.js';
import type { HostPorts } from '../../../src/services/durable/ports.js';
import { stateOf } from '../../../src/services/durable/record/header.js';
import { storedWorkOf } from '../../../src/services/durable/xstate/record.js';
import { DurableRun } from '../../../src/tools/durable-sim/scenario.js';
import type { SimProcess } from '../../../src/tools/durable-sim/sim-process.js';
import { simulate, type World } from '../../../src/tools/sim-api/index.js';
import { checkSeeds } from '../../tools/sim/seed-batch.js';

const ORDERS = 30;
/** The delay after each failed attempt. The last would be 9 s without `maxMs`. */
const BACKOFFS_MS = [1_000, 3_000, 4_000];
const ATTEMPTS = BACKOFFS_MS.length + 1;
/** The error that is not retried. */
const FRAUD = 'fraud';

const order = setup({ actors: { charge: fromPromise(async () => {}) } }).createMachine({
  initial: 'paying',
  on: { note: { actions: () => {} } },
  states: {
    paying: { invoke: { src: 'charge', onDone: 'paid', onError: 'declined' } },
    paid: {},
    declined: {},
  },
});

const workflow: Workflow = {
  machines: { order },
  repeatActions: true,
  concurrency: { charge: 1 },
  retries: {
    charge: {
      maxAttempts: ATTEMPTS,
      backoff: { initialMs: 1_000, factor: 3, maxMs: 4_000 },
      timeoutMs: 1_000,
      isRetryable: (error) => (error as Error).message !== FRAUD,
    },
  },
  stubs: {
    charge: ({ random }) => {
      if (random() < 0.5) throw new Error(random() < 0.1 ? FRAUD : 'unavailable');
    },
  },
  finalCheck: (all) => all.length === ORDERS && all.every((it) => it.snapshot.value !== 'paying'),
  workload: ({ client, random }) => {
    for (let id = 0; id < ORDERS; id++) {
      const script = client().create('order', `${id}`);
      if (id % 3 === 0) script.sleep(10_000 * random()).send('order', `${id}`, { type: 'note' });
    }
  },
};

type Bug = (ports: HostPorts) => Partial<HostPorts>;

/** The checks apply to attempts, which are named by their instance and their number. */
class JobsChecker {
  /** The instances that have had an error which must not be retried. */
  readonly declinable = new Set<string>();
  /** The processes that have run a first attempt. */
  readonly workers = new Set<string>();
  /** When each attempt first had an error that must be retried. */
  readonly #retriedMs = new Map<string, number>();
  /** The number of each instance's latest attempt. */
  readonly attempts = new Map<string, number>();
  readonly #started = new Set<string>();
  readonly #keys = new Map<string, string>();
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  observe(ports: HostPorts): HostPorts {
    return {
      ...ports,
      request: (shard, kind, bytes, done) => {
        if (bytes[0] === DEQUEUE.code) this.#world.sim.sometimes('dequeue');
        ports.request(shard, kind, bytes, done);
      },
      startJob: (job, checkLease) => {
        this.#check(job, ports);
        return ports.startJob(job, checkLease);
      },
    };
  }

  #check(job: Job, { loop, address }: HostPorts): void {
    const { sim, isCalm } = this.#world;
    const { attempt, idempotencyKey, reject } = job;
    const key = instanceKeyOf(job);
    const name = `${key} ${attempt}`;
    if (attempt === 1) this.workers.add(address);
    else this.#checkRetry(job, loop.unixMs());
    if (isCalm && this.#started.has(name)) sim.violate('jobs', `${name} ran twice`);
    if ((this.#keys.get(key) ?? idempotencyKey) !== idempotencyKey) {
      sim.violate('jobs', `${name} has a new key`);
    }
    this.#started.add(name);
    this.attempts.set(key, Math.max(attempt, this.attempts.get(key) ?? 0));
    this.#keys.set(key, idempotencyKey);
    job.reject = (error) => {
      sim.sometimes((error as Error).name);
      const isFinal = attempt === ATTEMPTS || (error as Error).message === FRAUD;
      if (isFinal) this.declinable.add(key);
      else if (!this.#retriedMs.has(name)) this.#retriedMs.set(name, loop.unixMs());
      if (isFinal) sim.sometimes(attempt === ATTEMPTS ? 'last attempt' : FRAUD);
      reject.call(job, error);
    };
  }

  #checkRetry(job: Job, nowMs: number): void {
    const { sim } = this.#world;
    const key = instanceKeyOf(job);
    const name = `${key} ${job.attempt}`;
    const failedMs = this.#retriedMs.get(`${key} ${job.attempt - 1}`);
    const backoffMs = BACKOFFS_MS[job.attempt - 2];
    if (backoffMs === undefined) sim.violate('jobs', `${name} exceeds maxAttempts`);
    else if (failedMs === undefined) sim.violate('jobs', `${name} follows no retryable error`);
    else if (nowMs < failedMs + backoffMs) sim.violate('jobs', `${name} started early`);
  }
}

class JobsRun extends DurableRun {
  readonly #checker: JobsChecker;
  readonly #isCalm: boolean;

  constructor(world: World, bug?: Bug) {
    const checker = new JobsChecker(world);
    super(world, workflow, (given) => {
      const ports = checker.observe(given);
      return { ...ports, ...bug?.(ports) };
    });
    this.#checker = checker;
    this.#isCalm = world.isCalm === true;
  }

  override pickProcess(): SimProcess {
    return this.processes.find((it) => it.isAlive) ?? super.pickProcess();
  }

  override check(): string | undefined {
    const isShared = !this.#isCalm || this.#checker.workers.size === this.processes.length;
    return super.check() ?? (isShared ? undefined : 'a worker has had no share of the backlog');
  }

  protected override committed(commit: RequestOf<typeof COMMIT>): void {
    super.committed(commit);
    // `concurrency` or a fault may delay a retry, so only its stored timer shows a long backoff.
    const backoffMs = BACKOFFS_MS[(this.#checker.attempts.get(commit.key) ?? 0) - 1];
    const view = { record: commit.record, committedMicros: 0 } as View;
    for (const { delayMicros } of stateOf(commit.record) ? storedWorkOf(view).timers : []) {
      const delayMs = delayMicros / 1000;
      if (delayMs > (backoffMs ?? Infinity))
        this.fail('jobs', `${commit.key} waits for ${delayMs} ms`);
    }
    if (commit.state !== 'declined') return;
    if (this.#checker.declinable.has(commit.key)) this.sim.sometimes('declined');
    else this.fail('jobs', `${commit.key} received an error before its last attempt`);
  }
}

function run(seed: number, bug?: Bug) {
  const start = (world: World) => new JobsRun(world, bug);
  const isCalm = seed % 4 === 1;
  return simulate({
    scenario: { ...durableScenario(workflow), start, hasSmallLimits: !isCalm },
    seed,
    isCalm,
  });
}

test('sim: retries and backlogs keep their guarantees under faults', async (t) => {
  const reached = [
    'dequeue',
    'declined',
    'last attempt',
    FRAUD,
    'TimeoutError',
    'durable.faults.crash',
  ];
  checkSeeds(t, { seeds: Number(process.env['SEEDS'] ?? 8), run, reached });
});

function changingJobs(change: (job: Job, ports: HostPorts) => unknown): Bug {
  return (ports) => ({
    startJob: (job, checkLease) => {
      change(job, ports);
      return ports.startJob(job, checkLease);
    },
  });
}

/** `change` receives the correct delay, which is undefined if the error must not be retried. */
function retryingAfter(
  change: (delayMs: number | undefined, error: Error, attempt: number) => number | undefined,
): Bug {
  return changingJobs((job) => {
    const supervisor = job.supervisor as JobSupervisor;
    const correct = supervisor.retryDelayMs.bind(supervisor);
    supervisor.retryDelayMs = (error) => change(correct(error), error as Error, job.attempt);
  });
}

const BUGS: readonly [what: string, caught: RegExp, bug: Bug][] = [
  ['a retry has no backoff', /started early/, retryingAfter((ms) => ms && 0)],
  ['the backoff does not grow', /3 started early/, retryingAfter((ms) => ms && 1_000)],
  [
    'the backoff exceeds maxMs',
    /waits for \d+ ms/,
    retryingAfter((ms) => (ms === 4_000 ? 9_000 : ms)),
  ],
  [
    'retries never end',
    /exceeds maxAttempts/,
    retryingAfter((ms, error) => (error.message === FRAUD ? ms : (ms ?? 4_000))),
  ],
  [
    'isRetryable is ignored',
    /follows no retryable error/,
    retryingAfter((ms, _, attempt) => ms ?? BACKOFFS_MS[attempt - 1]),
  ],
  [
    'the first error reaches the machine',
    /before its last attempt/,
    retryingAfter(() => undefined),
  ],
  [
    'each attempt has its own key',
    /has a new key/,
    changingJobs((job) => Object.assign(job, { idempotencyKey: job.idempotencyKey + job.attempt })),
  ],
  [
    'a host starts an attempt twice',
    /ran twice/,
    changingJobs((job, ports) => ports.startJob(job, () => {})),
  ],
  ['a worker keeps its backlog', /no share/, () => ({ isOnlyProcess: () => true })],
  [
    'a dequeued job never reaches its worker',
    /no process has taken over/,
    (ports) => ({
      request: (shard, kind, bytes, done) => {
        if (bytes[0] !== DEQUEUE.code) return ports.request(shard, kind, bytes, done);
        const lost = {
          ...decode(DEQUEUE.request, bytes.subarray(1)),
          host: 'other',
          leaseMicros: Infinity,
        };
        ports.request(shard, kind, encodeRequest(DEQUEUE, lost), () =>
          done({ ok: false, error: 'expired', isUnknown: true }),
        );
      },
    }),
  ],
];

for (const [what, caught, bug] of BUGS) {
  test(`sim: the checks fail if ${what}`, async (t) => {
    t.match(run(1, bug).violations[0]?.detail, caught);
  });
}
