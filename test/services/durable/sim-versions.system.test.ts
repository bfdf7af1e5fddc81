/** Simulates two and three versions of a machine side by side, under faults. */
import { type AnyStateMachine, assign, createMachine, fromPromise, sendTo } from 'xstate';
import { decode } from '../../../actors/codec/schema.js';
import {
  ANNOUNCE,
  type COMMIT,
  encodeRequest,
  READ_DEPLOYS,
  type RequestOf,
  type View,
} from '../../../actors/durable/protocol.js';
import {
  durableScenario,
  instanceRef,
  type Migrate,
  type Workflow,
} from '../../../src/entry/durable.js';
import { SET_ASIDE } from '../../../src/services/durable/definition.js';
import { OwnDeploys } from '../../../src/services/durable/link/own-deploys.js';
import { ATTEMPTS_MAX, settingsOf } from '../../../src/services/durable/options.js';
import type { HostPorts, HostSettings } from '../../../src/services/durable/ports.js';
import { stateOf } from '../../../src/services/durable/record/header.js';
import { storedWorkOf } from '../../../src/services/durable/xstate/record.js';
import { DurableRun } from '../../../src/tools/durable-sim/scenario.js';
import { SimProcess } from '../../../src/tools/durable-sim/sim-process.js';
import { simulate, type World } from '../../../src/tools/sim-api/index.js';
import { scaledTest, seedsFrom, test } from '../../repeats.js';

const ACCOUNTS = 4;
const ROUNDS = 12;
const SEEDS = seedsFrom(1, { system: 1, extended: 4 });
/** The longest time between two restarts of a deploy. */
const RESTART_MS = 8_000;
const ROLLBACK_MS = 60_000;
const OFFER_MS = 40_000;

type Feature = 'cents' | 'refunds' | 'expiry';
type Counters = Record<'balance' | 'unit' | 'sent' | 'refunded' | 'audits' | 'audited', number>;

const add = (name: keyof Counters, amount = 1) =>
  assign(({ context }) => ({ [name]: context[name] + amount }));

/** `cents` needs `version` and `migrate`. The other features come without either. */
function account(features: readonly Feature[]): AnyStateMachine {
  const unit = features.includes('cents') ? 100 : 1;
  const peer = ({ event }: { event: { to: string } }) => instanceRef('account', event.to);
  const refunds = features.includes('refunds') && {
    cancel: {
      actions: [add('sent'), sendTo(peer as never, { type: 'refund' } as never, { delay: 3_000 })],
    },
    refund: { actions: add('refunded') },
  };
  const onDone = { target: 'idle', actions: add('audited') };
  const config = {
    ...(unit === 100 && { version: '2' }),
    context: { balance: 0, unit, sent: 0, refunded: 0, audits: 0, audited: 0 },
    on: { deposit: { actions: [add('balance', unit), () => {}] }, ...refunds },
    type: 'parallel',
    states: {
      audit: {
        initial: 'idle',
        states: {
          idle: { on: { audit: { target: 'running', actions: add('audits') } } },
          running: { invoke: { src: 'audit', onDone } },
        },
      },
      offer: {
        initial: 'open',
        states: {
          open: features.includes('expiry') ? { after: { [OFFER_MS]: 'expired' } } : {},
          expired: {},
        },
      },
    },
  };
  return createMachine(config as never, { actors: { audit: fromPromise(async () => {}) } });
}

const toCents: Migrate = ({ version, value, context }) => {
  if (version !== undefined) return undefined;
  return { value, context: { ...context, balance: 100 * context.balance, unit: 100 } };
};

const workflow: Workflow = {
  machines: { account: account([]) },
  stubs: { audit: () => {} },
  workload: ({ client, random }) => {
    for (let id = 0; id < ACCOUNTS; id++) {
      const script = client().create('account', `${id}`).sleep(20_000);
      for (let left = ROUNDS; left > 0; left--) {
        const to = `${Math.floor(random() * ACCOUNTS)}`;
        for (const type of ['deposit', 'cancel', 'audit']) {
          script.sleep(4_000 * random()).send('account', `${id}`, { type, to });
        }
      }
    }
  },
  finalCheck: (instances) => {
    const all: Counters[] = instances.map(({ snapshot }) => snapshot.context);
    const sum = (name: keyof Counters): number => all.reduce((total, it) => total + it[name], 0);
    if (all.some((it) => it.balance !== ROUNDS * it.unit)) return 'a deposit has the wrong unit';
    if (sum('sent') !== sum('refunded')) return 'a refund was lost';
    return sum('audits') === sum('audited') || 'the result of an audit was lost';
  },
};

interface Plan {
  /** The features of each deploy after the first. A deploy without features is a rollback. */
  readonly deploys: readonly (readonly Feature[])[];
  /** The violation that the checkers must find if the deploys have no order. */
  readonly withoutOrder: RegExp;
}

const PLANS: Readonly<Record<string, Plan>> = {
  'a migration': { deploys: [['cents']], withoutOrder: /wrong unit/ },
  'a new message': { deploys: [['refunds']], withoutOrder: /refund was lost/ },
  'a new timer': { deploys: [['expiry']], withoutOrder: /cancelled the timer/ },
  'three versions': {
    deploys: [
      ['cents', 'refunds'],
      ['cents', 'refunds', 'expiry'],
    ],
    withoutOrder: /wrong unit|refund was lost|cancelled the timer/,
  },
  'a rollback': { deploys: [['refunds'], [], ['refunds']], withoutOrder: /refund was lost/ },
};

/** Replaces the processes one by one. A crashed process restarts with the deploy that it had. */
class VersionsRun extends DurableRun {
  /** The instances that have had the timer of their offer. */
  readonly #timed = new Set<string>();
  readonly #setAside = new Set<string>();
  readonly #features = new Map<string, readonly Feature[]>();
  readonly #hasRollback: boolean;
  /** An injected bug also keeps the senders from knowing the handlers of their messages. */
  readonly #hasBug: boolean;

  constructor(world: World, { deploys }: Plan, wrapPorts?: (ports: HostPorts) => HostPorts) {
    super(world, workflow, wrapPorts);
    this.#hasBug = wrapPorts !== undefined;
    this.#hasRollback = deploys.some((it) => it.length === 0);
    for (const { address } of this.processes) this.deployedSettings.set(address, this.settings);
    // The checkers read every record with the last machine, which can load all of them.
    this.settings = settingsFor(deploys.at(-1) as readonly Feature[]);
    const previousMs = this.processes.map(() => 0);
    let startMs = 25_000;
    for (const features of deploys) {
      for (const at of this.processes.keys()) {
        const atMs = startMs + at * RESTART_MS + this.random.below(RESTART_MS);
        previousMs[at] = Math.max(atMs, 1 + (previousMs[at] as number));
        this.clock.alarm(previousMs[at], () => this.#replace(at, features));
      }
      // Without a rollback, the next deploy begins before this one has reached every process.
      startMs += features.length === 0 ? ROLLBACK_MS : this.#hasRollback ? 30_000 : RESTART_MS;
    }
  }

  protected override get handlesAllMessages(): boolean {
    return !this.#hasRollback || [...this.#features.values()].every((it) => it.length > 0);
  }

  /** The subscribers of outdated processes may fail. */
  override created(): void {}

  protected override committed(commit: RequestOf<typeof COMMIT>): void {
    const { key, record, state } = commit;
    if (!state.includes(SET_ASIDE)) this.#setAside.delete(key);
    else if (this.#setAside.size < this.#setAside.add(key).size) this.#deliverLater(key);
    if (stateOf(record) !== '' && state.includes('offer.open')) {
      const { timers } = storedWorkOf({ record, committedMicros: 0 } as View);
      if (timers.some((it) => it.delayMicros === 1000 * OFFER_MS)) this.#timed.add(key);
      else if (this.#timed.has(key)) this.fail('deploy', `a commit cancelled the timer of ${key}`);
    }
    super.committed(commit);
  }

  /** Acts as the operator, whose `retry()` is refused until the handler is deployed again. */
  #deliverLater(key: string): void {
    this.clock.alarm(RESTART_MS, () => {
      if (!this.#setAside.has(key)) return;
      this.pickProcess().host.call(key, { type: 'retry' }, () => {});
      this.#deliverLater(key);
    });
  }

  /** Deploys are ordered by their first start, so the last one waits for the one before it. */
  #isAnnounced({ address, host }: SimProcess): boolean {
    if (this.#hasBug) return true;
    const settings = this.deployedSettings.get(address) as HostSettings;
    const deploys = new OwnDeploys(host.ports, settings).announcements('later');
    const request = { host: '', leaseMicros: 0, revision: 0, deploys };
    return host.links.every((_, shard) => {
      return this.store.ask(shard, READ_DEPLOYS, request).standings.every((it) => it.isKnown);
    });
  }

  #replace(at: number, features: readonly Feature[]): void {
    const old = this.processes[at] as SimProcess;
    if (features.includes('expiry') && !this.#isAnnounced(old)) {
      this.clock.alarm(RESTART_MS / 8, () => this.#replace(at, features));
      return;
    }
    this.#features.set(old.address, features);
    const settings = settingsFor(features);
    for (const it of this.#hasBug ? settings.definitions.values() : []) {
      Object.assign(it, { peers: new Map() });
    }
    this.deployedSettings.set(old.address, settings);
    // A process that is down or closing restarts with the new settings when its fault ends.
    if (!old.isAlive || old.isClosing) return;
    old.kill();
    this.processes[at] = new SimProcess(this, old.address);
  }
}

function settingsFor(features: readonly Feature[]): HostSettings {
  const migrate = features.includes('cents') ? { account: toCents } : {};
  const machines = { account: account(features) };
  return settingsOf({ machines, migrate, maxAttempts: ATTEMPTS_MAX });
}

function violationsOf(plan: Plan, seed: number, wrapPorts?: (ports: HostPorts) => HostPorts) {
  const start = (world: World) => new VersionsRun(world, plan, wrapPorts);
  const scenario = { ...durableScenario(workflow), start, hasSmallLimits: true };
  return simulate({ scenario, seed, durationMicros: 120_000_000 }).violations;
}

/** An injected bug: the hosts name no deploys, so the shards keep no order. */
function unordered(ports: HostPorts): HostPorts {
  const request: HostPorts['request'] = (shard, kind, bytes, done) => {
    const operation = [ANNOUNCE, READ_DEPLOYS].find(({ code }) => code === bytes[0]);
    if (operation === undefined) return ports.request(shard, kind, bytes, done);
    const empty = { ...decode(operation.request, bytes.subarray(1)), deploys: [] };
    ports.request(shard, kind, encodeRequest(operation, empty), done);
  };
  return { ...ports, request };
}

for (const [name, plan] of Object.entries(PLANS)) {
  scaledTest(`sim: no step has the effect of an outdated machine, in ${name}`, async (t) => {
    for (const seed of SEEDS) t.same(violationsOf(plan, seed), [], `seed ${seed}`);
  });

  test(`sim: the checkers fail if the deploys have no order, in ${name}`, async (t) => {
    const isCaught = (seed: number): boolean =>
      violationsOf(plan, seed, unordered).some(({ detail }) => plan.withoutOrder.test(detail));
    t.ok(Array.from({ length: 20 }, (_, at) => at + 1).some(isCaught));
  });
}
