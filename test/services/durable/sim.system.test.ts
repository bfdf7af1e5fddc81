import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { assign, enqueueActions, fromCallback, fromPromise, sendTo, setup } from 'xstate';
import { ByteReader, ByteWriter } from '../../../actors/codec/bytes.js';
import {
  COMMIT,
  DELIVER,
  decodeReply,
  encodeRequest,
  isLocked,
  isStaleRevision,
  type Operation,
  PLACEHOLDER,
  PLAIN_COMMIT,
  READ,
  type ReplyOf,
  type RequestOf,
  TRACKED_COMMIT,
  TRACKED_SYNC,
} from '../../../actors/durable/protocol.js';
import { durableScenario, instanceRef, type Workflow } from '../../../src/entry/durable.js';
import type { HostPorts } from '../../../src/services/durable/ports.js';
import { DurableRun } from '../../../src/tools/durable-sim/scenario.js';
import { SimProcess } from '../../../src/tools/durable-sim/sim-process.js';
import { type Scenario, simulate } from '../../../src/tools/sim-api/index.js';
import { repeatTest, scaledTest, test } from '../../repeats.js';
import { checkSample, recordedFirst } from '../../tools/sim/seed-batch.js';
import { DAY_MS, order } from './machines.js';

const IDS = ['a', 'b', 'c', 'd'];
const ROUNDS = 12;

/** Checks the order and the number of its events, and the time of its timers. */
const node = setup({
  types: {
    context: {} as {
      id: string;
      /** The last number from each client and each other instance. */
      last: Record<string, number>;
      sinceMs: number;
      laps: number;
      problem?: string | undefined;
    },
    input: {} as string,
  },
  actors: { work: fromPromise(async () => {}), listen: fromCallback(() => {}) },
  delays: { pause: ({ context }) => [300, 4_000, 9_000, 30 * DAY_MS][context.laps] as number },
  actions: {
    count: assign(({ context, event: { from, n } }) => ({
      last: { ...context.last, [from]: n },
      problem: n === (context.last[from] ?? 0) + 1 ? context.problem : `order: ${n} from ${from}`,
    })),
  },
}).createMachine({
  context: ({ input }) => ({ id: input, last: {}, sinceMs: 0, laps: 0 }),
  invoke: { src: 'listen' },
  on: {
    // Some steps have a plain action, so that they need a lock.
    relayed: [
      { guard: ({ event }) => event['n'] % 2 === 0, actions: ['count', () => {}] },
      { actions: 'count' },
    ],
    late: { guard: ({ context }) => context.laps === 0, actions: assign({ problem: 'overtook' }) },
    call: {
      actions: [
        'count',
        enqueueActions(({ event, enqueue }) => event['n'] % 3 === 0 && enqueue(() => {})),
        sendTo(
          ({ event }) => instanceRef('node', event['to']),
          ({ context, event }) => ({
            type: 'relayed',
            from: `${context.id} ${event['from']}`,
            n: event['n'],
          }),
        ),
      ],
    },
  },
  initial: 'waiting',
  states: {
    waiting: {
      entry: assign({ sinceMs: () => Date.now() }),
      after: {
        pause: {
          target: 'working',
          actions: assign(({ context: { sinceMs, laps, problem } }) => {
            const pauseMs = [300, 4_000, 9_000, 30 * DAY_MS][laps] as number;
            return { laps: laps + 1, problem: Date.now() - sinceMs < pauseMs ? 'early' : problem };
          }),
        },
      },
    },
    working: {
      invoke: {
        src: 'work',
        onDone: [
          { guard: ({ context }) => context.laps < 4, target: 'waiting' },
          { target: 'idle' },
        ],
      },
    },
    idle: {},
  },
});

/** Two clients call each instance, which relays every call to another instance. */
const workflow: Workflow<{ node: typeof node }> = {
  machines: { node },
  cacheSize: 2,
  stubs: { work: () => {} },
  workload: ({ client, random }) => {
    for (const [at, id] of [...IDS, ...IDS].entries()) {
      const script = client();
      // The first messages to `a` wait for its creation.
      if (id === 'a') script.sleep(6_000);
      for (const other of [id, 'd']) script.create('node', other, { input: other });
      script.sleep(300).send('node', 'd', { type: 'late' });
      for (let n = 1; n <= ROUNDS; n++) {
        if (random() < 0.6) script.sleep(Math.floor(random() * 3) * 3_000);
        script.send('node', id, { type: 'call', from: `client ${at}`, n, to: IDS[(at + 1) % 4] });
      }
    }
  },
  invariant: (all) => all.map(({ snapshot }) => snapshot.context.problem).find(Boolean),
  finalCheck: (all) =>
    all.every(({ snapshot: { value, context } }) => {
      return (
        value === 'idle' && Object.values(context.last).join() === Array(4).fill(ROUNDS).join()
      );
    }),
};

/** The machine has no `onError`, so an error that is not retried fails the run. */
const FAILING_WORK: Partial<typeof workflow> = {
  retries: { work: { maxAttempts: 1_000, backoff: { initialMs: 200, maxMs: 3_000 } } },
  stubs: {
    work: ({ random }) => {
      if (random() < 0.4) throw new Error('unavailable');
    },
  },
};

/** Random crashes rarely fall between two commits, so this run also crashes holders of locks. */
class LockCrashRun extends DurableRun {
  #crashesLeft = 6;

  /** The check of message delays does not know of these crashes. */
  protected override get handlesAllMessages(): boolean {
    return false;
  }

  protected override committed(commit: RequestOf<typeof COMMIT>): void {
    super.committed(commit);
    const at = this.processes.findIndex(({ host }) => host.name === commit.host);
    const holder = this.processes[at];
    if (!isLocked(commit.record) || !holder?.isAlive || !this.random.bernoulli(1, 4)) return;
    if (this.#crashesLeft-- <= 0) return;
    holder.kill();
    this.processes[at] = new SimProcess(this, holder.address);
  }
}

scaledTest(
  'sim: events, messages, timers and jobs keep their guarantees under faults',
  async (t) => {
    const run = (seed: number) => {
      const variant = {
        ...workflow,
        repeatActions: seed % 4 === 0,
        ...(seed % 7 < 3 && FAILING_WORK),
      };
      const scenario = { ...durableScenario(variant), hasSmallLimits: true };
      if (seed % 5 === 0) {
        scenario.start = (world) => new LockCrashRun(world, variant as unknown as Workflow);
      }
      return simulate({ scenario, seed, nodes: 1 + (seed % 3) });
    };
    const reached = [
      // These two count crashes in the actions of a call, and in those of a message.
      'durable.undoneCalls',
      'durable.operatorInterventions',
      ...['messagesAwaitedCreation', 'olderKeys', 'reusedKeys'].map((it) => `durable.${it}`),
      ...['crash', 'shutdown', 'partition', 'failover'].map((it) => `durable.faults.${it}`),
    ];
    checkSample(t, { seeds: 40, sample: [1, 5, 8], run, reached });
  },
);

test('sim: a seed replays exactly, and 30 days take few events', async (t) => {
  const scenario = durableScenario({
    machines: { order },
    stubs: { charge: () => `${Math.random()} ${new Date().toISOString()}` },
    finalCheck: (all) => all.length === 10 && all.every((it) => it.snapshot.status === 'done'),
  });
  const run = (seed: number) => simulate({ scenario, seed });
  const first = run(3);
  t.same(first.violations, []);
  t.same(run(3), first);
  t.not(run(4).traceHash, first.traceHash);
  t.ok(Number(first.counters['durable.skippedSeconds']) > (29 * DAY_MS) / 1000);
  t.ok(first.steps < 10_000, `${first.steps} events`);
});

test('sim: the mistakes in a workflow are explained', async (t) => {
  const mail = setup({ actors: { send: fromPromise(async () => {}) } }).createMachine({
    initial: 'sending',
    states: { sending: { invoke: { src: 'send' } } },
  });
  const detailOf = (rest: Omit<Workflow, 'machines'>) => {
    const scenario = durableScenario<Workflow['machines']>({ machines: { mail }, ...rest });
    return simulate({ scenario, seed: 1 }).violations[0]?.detail;
  };
  const send = (): never => {
    throw new Error('smtp');
  };
  t.match(detailOf({ stubs: { sned: send } }), "'send' has no stub ('stubs' has only 'sned')");
  t.match(detailOf({ stubs: { send: async () => {} } }), /the stub 'send' .*remove its 'async'/);
  t.match(detailOf({ stubs: { send } }), /has failed in state 'sending'.*smtp; add an 'onError'/);
  t.match(
    detailOf({ stubs: { send: () => {} }, finalCheck: () => false }),
    /finalCheck returned false for mail\/\d+ \(active in sending\)/,
  );
  for (const check of ['invariant', 'finalCheck']) {
    const detail = detailOf({ stubs: { send: () => {} }, [check]: () => new Error('unsent') });
    t.match(detail, `${check} returned Error: unsent`);
  }
});

type Bug = (ports: HostPorts, run: () => DurableRun) => Partial<HostPorts>;

/** Changes the requests of one operation, or their replies. */
function tampering<Request, Reply>(
  operation: Operation<Request, Reply>,
  change: {
    request?(request: Request, shard: number, run: DurableRun): Request;
    reply?(reply: Reply): Reply;
  },
): Bug {
  return (ports, run) => ({
    request: (shard, kind, bytes, done) => {
      if (bytes[0] !== operation.code) return ports.request(shard, kind, bytes, done);
      const reader = new ByteReader(bytes.subarray(1));
      const request = operation.request.read(reader);
      const revision = reader.isAtEnd ? undefined : reader.number();
      if (!reader.isAtEnd)
        Object.assign(request as object, { extension: operation.extension?.read(reader) });
      const tampered = change.request?.(request, shard, run()) ?? request;
      const changed = encodeRequest(operation, tampered, revision);
      ports.request(shard, kind, changed, (outcome) => {
        if (!outcome.ok || !change.reply || isStaleRevision(outcome.result)) return done(outcome);
        const writer = new ByteWriter();
        operation.reply.write(writer, change.reply(decodeReply(operation, outcome.result)));
        done({ ...outcome, result: writer.finish() });
      });
    },
  });
}

/** Changes both kinds of commit. */
function tamperingCommits(change: {
  request?<Commit extends RequestOf<typeof COMMIT>>(
    it: Commit,
    at: number,
    run: DurableRun,
  ): Commit;
  reply?(reply: ReplyOf<typeof COMMIT>): ReplyOf<typeof COMMIT>;
}): Bug {
  return (ports, run) => {
    const inner = { ...ports, ...tampering(COMMIT, change)(ports, run) };
    return tampering(TRACKED_COMMIT, change)(inner, run);
  };
}

/** The search for a rare failure first tries `knownSeed`, which has caught the bug before. */
const BUGS: readonly [what: string, caught: RegExp, bug: Bug, knownSeed?: number][] = [
  [
    'a commit skips the version check',
    /order: |finalCheck returned false/,
    tamperingCommits({
      request: (it, shard, { store }) => {
        return it.expected ? { ...it, expected: store.ask(shard, READ, it).version } : it;
      },
    }),
  ],
  [
    'idempotency keys are not stored',
    /order: \d+ from client|accepted another event/,
    tamperingCommits({ request: (it) => ({ ...it, idempotencyKeys: [] }) }),
  ],
  [
    'a key is used twice',
    /applied the send with the key 'again' twice/,
    tamperingCommits({
      request: (it) => ({ ...it, idempotencyKeys: [...it.idempotencyKeys, 'again'] }),
    }),
  ],
  [
    'the digests of events are not stored',
    /accepted another event/,
    tampering(TRACKED_COMMIT, { request: (it) => ({ ...it, extension: undefined }) }),
  ],
  [
    'a creation removes the messages that wait for it',
    /messages must wait for node\/a/,
    tamperingCommits({
      request: (it, shard, { store }) => {
        const { version, record } = store.ask(shard, READ, it);
        if (record !== PLACEHOLDER) return it;
        const { host, key } = it;
        store.ask(shard, COMMIT, { ...PLAIN_COMMIT, host, key, expected: version, record: '' });
        return { ...it, expected: 0 };
      },
    }),
  ],
  [
    'messages are delivered in reverse',
    /order: \d+ from . client/,
    tampering(DELIVER, { request: (it) => ({ ...it, messages: it.messages.toReversed() }) }),
  ],
  [
    'a timer counts from before its commit',
    /early/,
    tamperingCommits({ reply: (it) => ({ ...it, nowMicros: Math.max(0, it.nowMicros - 2e6) }) }),
  ],
  [
    'a commit ignores the deadline of a timer',
    /overtook/,
    tampering(TRACKED_COMMIT, { request: (it) => ({ ...it, beforeMicros: Infinity }) }),
    3,
  ],
  [
    'a lease never expires',
    /no process has taken over/,
    tampering(TRACKED_SYNC, { request: (it) => ({ ...it, leaseMicros: Infinity }) }),
    3,
  ],
  [
    'a host does not notice that its lease has expired',
    /two processes run the callback/,
    ({ loop }) => ({ loop: { ...loop, elapsedMs: () => loop.elapsedMs() / 10 } }),
  ],
  [
    'a host confirms a delivery only when the shard offers it again',
    /a message to node.* has waited/,
    (ports, run) => {
      const seen = new Set<string>();
      const isRepeated = (id: string): boolean => seen.size === seen.add(id).size;
      return tampering(TRACKED_SYNC, {
        request: (it, shard) => ({
          ...it,
          delivered: it.delivered.filter(({ to, next }) => isRepeated(`${shard} ${to} ${next}`)),
        }),
      })(ports, run);
    },
    2,
  ],
  [
    'notices are dropped',
    /subscriber has missed/,
    tampering(TRACKED_SYNC, { reply: (it) => ({ ...it, notices: [] }) }),
    9,
  ],
];

function scenarioWith(bug: Bug): Scenario {
  return {
    ...durableScenario(workflow),
    start: (world) => {
      const wrap = (ports: HostPorts): HostPorts => ({ ...ports, ...bug(ports, () => run) });
      const run: DurableRun = new DurableRun(world, workflow as unknown as Workflow, wrap);
      return run;
    },
  };
}

for (const [what, caught, bug, knownSeed = 1] of BUGS) {
  test(`sim: the checks fail if ${what}`, async (t) => {
    const scenario = scenarioWith(bug);
    const seeds = recordedFirst(knownSeed, 60);
    const catches = (seed: number): boolean =>
      simulate({ scenario, seed }).violations.some(({ detail }) => caught.test(detail));
    t.ok(seeds.some(catches));
  });
}

test('sim: clients repeat finished calls, which must be deduplicated without any fault', async (t) => {
  const bug = tamperingCommits({ request: (it) => ({ ...it, idempotencyKeys: [] }) });
  const { violations } = simulate({ scenario: scenarioWith(bug), seed: 1, isCalm: true });
  t.match(violations[0]?.detail, /order: \d+ from client|accepted another event/);
});

repeatTest('conclave sim MODULE: a failure prints the command that replays it', async (t) => {
  const machines = new URL('./machines.js', import.meta.url);
  const cwd = t.testdir({
    'good.mjs': `export { order } from '${machines}'; export const stubs = { charge: () => 'ok' };`,
    'bad.mjs': `export * from './good.mjs';
      export const invariant = (all) => all.some((it) => it.snapshot.matches('paid')) ? 'paid!' : true;`,
    'typo.mjs': "export * from './good.mjs'; export const invariants = () => false;",
    'ticks.mjs': `import { createMachine } from '${import.meta.resolve('xstate')}';
      const tick = { target: 'on', reenter: true, actions: () => {} };
      const on = { after: { 1: tick } };
      const states = { on, off: { type: 'final' } };
      export const clock = createMachine({ initial: 'on', states, after: { 8000: '.off' } });
      export const workload = ({ client }) => client().create('clock', '1');`,
    'empty.mjs': 'export const n = 1;',
  });
  const main = fileURLToPath(new URL('../../../src/cli/main.js', import.meta.url));
  const sim = (...args: string[]) => {
    return spawnSync(process.execPath, [main, 'sim', ...args], { cwd, encoding: 'utf8' });
  };
  t.match(sim('./good.mjs', '--seeds', '1..3'), { status: 0, stdout: /3 seeds, 0 failures/ });
  t.match(
    sim('./ticks.mjs', '--seeds', '5..8', '--nodes', '1').stdout,
    /an operator had to resume .* \d+ time/,
  );
  const failed = sim('./bad.mjs', '--seeds', '1..3');
  t.match(failed, { status: 1, stderr: /paid!; last commits: / });
  const [line = '', replay = ''] = /SEED=.* conclave sim (.*)/.exec(failed.stdout) ?? [];
  t.match(sim(...replay.split(' ')), { status: 1, stdout: line });
  t.match(sim('./typo.mjs').stderr, /exports 'invariants'; did you mean 'invariant'/);
  t.match(sim('./empty.mjs').stderr, /exports no system.*no XState machine/);
});
