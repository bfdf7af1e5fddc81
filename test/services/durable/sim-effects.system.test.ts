/** Simulates what an application observes outside the store: actions, emits and snapshots. */

import { assign, emit, setup } from 'xstate';
import type { COMMIT, RequestOf } from '../../../actors/durable/protocol.js';
import { isMarkedKey, marked } from '../../../actors/durable/protocol.js';
import { durableScenario, type Workflow } from '../../../src/entry/durable.js';
import type { HostPorts } from '../../../src/services/durable/ports.js';
import { headerOf, stateOf } from '../../../src/services/durable/record/header.js';
import { decode } from '../../../src/services/durable/record/values.js';
import { DurableRun } from '../../../src/tools/durable-sim/scenario.js';
import type { SimProcess } from '../../../src/tools/durable-sim/sim-process.js';
import { simulate, type World } from '../../../src/tools/sim-api/index.js';
import { scaledTest, test } from '../../repeats.js';
import { checkSample, seedsUpTo } from '../../tools/sim/seed-batch.js';
import type { Untyped } from './fixtures.js';

const CLIENTS = 4;
const ROUNDS = 15;
/** Each event has a unique tag, which is easy to find in a stored record. */
const TAGS = /<\d+\.\d+>/g;

/** Clients send events to one instance, which appends their tags to its context. */
function workflowWith(action: (tag: string) => void): Workflow {
  const journal = setup({
    types: { context: {} as { tags: string } },
    actions: {
      add: assign({ tags: ({ context, event }) => context.tags + event['tag'] }),
      announce: emit(({ context }) => ({ type: 'added', tags: context.tags })),
    },
  }).createMachine({
    context: { tags: '' },
    on: {
      pure: { actions: ['add', 'announce'] },
      plain: { actions: ['add', 'announce', ({ event }) => action(event['tag'])] },
    },
  });
  return {
    machines: { journal },
    workload: ({ client, random }) => {
      for (let at = 0; at < CLIENTS; at++) {
        const script = client();
        for (let n = 0; n < ROUNDS; n++) {
          if (random() < 0.6) script.sleep(Math.floor(random() * 3) * 2_000);
          // A successful `create` subscribes, so restarted processes get subscribers too.
          if (n % 4 === 0) script.create('journal', '1');
          const type = random() < 0.5 ? 'pure' : 'plain';
          script.send('journal', '1', { type, tag: `<${at}.${n}>` });
        }
      }
    },
    finalCheck: ([it]) => it?.snapshot.context.tags.match(TAGS).length === CLIENTS * ROUNDS,
  };
}

class EffectsRun extends DurableRun {
  /** The tags in the committed state. */
  #tags = '';
  /** The encoded calls in the last lock. */
  #locked: readonly string[] = [];
  #isOverdue = false;
  /** For each stored event, how many more times its action may run. */
  readonly #runsLeft = new Map<string, number>();

  constructor(world: World, wrapPorts?: (ports: HostPorts) => HostPorts) {
    super(
      world,
      workflowWith((tag) => this.#acted(tag)),
      wrapPorts,
    );
  }

  override created({ host }: SimProcess, key: string): void {
    if (host.isClosed) return;
    const emitted = new Set<string>();
    let last = '';
    const checkCommitted = (kind: string, tags: string): void => {
      if (!this.#tags.startsWith(tags)) this.fail(kind, `${tags} is not committed`);
      this.sim.sometimes(kind);
    };
    host.subscribe(key, {
      snapshot: ({ context: { tags } }) => {
        checkCommitted('snapshot', tags);
        if (!tags.startsWith(last)) this.fail('snapshot', `${tags} arrived after ${last}`);
        last = tags;
      },
      emitted: ({ tags }) => {
        checkCommitted('emit', tags);
        if (emitted.has(tags)) this.fail('emit', `${tags} arrived twice`);
        emitted.add(tags);
      },
      failed: () => {},
    });
  }

  protected override committed(commit: RequestOf<typeof COMMIT>): void {
    super.committed(commit);
    const { pending, hold } = headerOf(commit.record);
    if (hold?.type === 'locked' && !hold.isOverdue) this.#stallSometimes(commit.host);
    if (hold?.type === 'locked' && hold.isOverdue) this.#isOverdue = true;
    else if (this.#isOverdue) {
      const isUndo = commit.idempotencyKeys.some(isMarkedKey);
      this.sim.sometimes(isUndo ? 'undo of an overdue lock' : 'commit under an overdue lock');
      this.#isOverdue = false;
    }
    this.#tags = stateOf(commit.record).match(TAGS)?.join('') ?? '';
    if (hold?.type === 'suspended') this.fail('operator', 'a send has suspended its instance');
    for (const call of this.#locked) {
      const { event, idempotencyKey } = decode(call) as Untyped;
      // The client sends an undone event again with a new key.
      if (commit.idempotencyKeys.includes(marked(idempotencyKey)))
        this.#runsLeft.set(event.tag, 1 + (this.#runsLeft.get(event.tag) ?? 0));
    }
    this.#locked = pending.flatMap((it) => (it.type === 'call' ? it.encoded : []));
    for (const tag of JSON.stringify(pending).match(TAGS) ?? []) {
      this.#runsLeft.set(tag, this.#runsLeft.get(tag) ?? 1);
    }
  }

  /** Random faults rarely hit a lock, so this one cuts its holder off for longer than a lease. */
  #stallSometimes(host: string): void {
    const process = this.processes.find((it) => it.host.name === host);
    if (process === undefined || !this.random.bernoulli(1, 10)) return;
    process.isCutOff = true;
    this.clock.after(this.random.uniform(5_000_000, 8_000_000), () => {
      process.isCutOff = false;
      process.retry();
    });
  }

  #acted(tag: string): void {
    const left = this.#runsLeft.get(tag);
    if (left === undefined) this.fail('action', `the action of ${tag} ran before its commit`);
    else if (left === 0) this.fail('action', `the action of ${tag} ran again with the same key`);
    else this.#runsLeft.set(tag, left - 1);
    this.sim.sometimes('action');
  }
}

scaledTest(
  'sim: actions and emits follow their commit at most once, and snapshots are in order',
  (t) => {
    const scenario = { ...durableScenario(workflowWith(() => {})), hasSmallLimits: true };
    checkSample(t, {
      seeds: 40,
      sample: [...seedsUpTo(8), 10, 17],
      run: (seed) => {
        const start = (world: World) => new EffectsRun(world);
        return simulate({ scenario: { ...scenario, start }, seed });
      },
      reached: [
        'action',
        'emit',
        'snapshot',
        'durable.undoneCalls',
        'undo of an overdue lock',
        'commit under an overdue lock',
      ],
    });
    t.end();
  },
);

test('sim: the checks fail if the key of an undone send is forgotten', async (t) => {
  const bug = (ports: HostPorts): HostPorts => ({
    ...ports,
    request: (shard, kind, bytes, done) => {
      const text = Buffer.from(bytes).toString('latin1');
      const unmarked = text.replaceAll(marked(''), marked('').toUpperCase());
      ports.request(shard, kind, Buffer.from(unmarked, 'latin1'), done);
    },
  });
  const start = (world: World): DurableRun => new EffectsRun(world, bug);
  const scenario = { ...durableScenario(workflowWith(() => {})), start };
  let detail: string | undefined;
  for (let seed = 1; seed <= 200 && detail === undefined; seed++) {
    detail = simulate({ scenario, seed }).violations[0]?.detail;
  }
  t.match(detail, /ran again with the same key/);
});

test('sim: a run ends although a heartbeat is in flight at every half second', async (t) => {
  const workflow = workflowWith(() => {});
  const start = (world: World): DurableRun => {
    const run = new DurableRun(world, workflow);
    const process = run.pickProcess();
    const heartbeat = (): void => {
      process.requestsInFlight++;
      run.clock.after(2_000, () => process.requestsInFlight--);
      run.clock.after(500_000, heartbeat);
    };
    run.clock.after(499_000, heartbeat);
    return run;
  };
  const calm = (world: World) => start({ ...world, isCalm: true });
  const scenario = { ...durableScenario(workflow), start: calm };
  t.same(simulate({ scenario, seed: 1 }).violations, []);
});
