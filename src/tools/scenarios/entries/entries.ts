/**
 * Scenario `entries`: the production clerks write, watch, list, transact, lock and keep keys alive
 * under all faults, while their processes crash too. In half of the seeds, the store is sharded.
 */
import type { Scenario, ScenarioRun, World } from '../../sim/scenario.js';
import { injectedBugs } from '../injected-bugs.js';
import { unanswered } from '../kv/liveness.js';
import { ENTRIES_BUGS } from './bugs.js';
import { EntriesClient } from './client.js';
import { ExpiryChecker } from './expiry-checker.js';
import { randomPlan, SECOND } from './plan.js';
import { startReplicas } from './replicas.js';
import { Timeline } from './timeline.js';
import { checkTransactions } from './transaction-model.js';
import type { EntriesWorld } from './world.js';
import { WriteChecker } from './write-checker.js';

/** The store must recover within this many election timeouts after the faults stop. */
const RECOVERY_TIMEOUTS = 60;

export const entriesScenario: Scenario = {
  name: 'entries',
  description: "The store's watches, lists, transactions and expiring keys under all faults.",
  defaultNodes: 3,
  hasSmallLimits: true,
  ...injectedBugs(ENTRIES_BUGS),
  rareStates: [
    'entries: a client shut down',
    'entries: a cursor expired',
    'entries: a former holder tried to write',
    'entries: a former owner tried to renew a key',
    'entries: a kept key ended: it was closed',
    'entries: a kept key ended: its clerk was closed',
    'entries: a kept key ended: the key was lost',
    'entries: a kept key ended: the key was not renewed in time',
    'entries: a key expired',
    'entries: a key was kept for twice its TTL',
    'entries: a leader upgraded a change log',
    'entries: a leadership was kept for twice its TTL',
    'entries: a put kept a TTL',
    'entries: a transfer met a conflict',
    'entries: a transfer succeeded',
    'entries: a watch lost the store',
    'entries: a watch resumed after synced',
    'entries: a watch resumed before synced',
    'entries: keepAlive found that its key exists',
    'entries: watches shared a probe',
  ],
  start,
};

function start(given: World): ScenarioRun {
  const { sim, random } = given;
  const bug = Object.entries(ENTRIES_BUGS).find(([name]) => given.hasBug(name))?.[1];
  const plan = randomPlan(given);
  sim.mark(JSON.stringify(plan));
  const timeline = new Timeline(sim, plan.store.shards);
  const store = startReplicas({ sim, plan, timeline, bug });
  const { names, clocks, controllers: nodes = names } = store;
  const expiries = new ExpiryChecker(sim, timeline, store);
  const world: EntriesWorld = {
    sim,
    plan,
    timeline,
    bug,
    nodes,
    expiries,
    writes: new WriteChecker(timeline),
    history: [],
    endpointCount: 0,
    shortageCount: 0,
    isHealed: false,
  };
  const clients = Array.from({ length: random.uniform(2, 3) }, (_, at) => {
    return new EntriesClient(`client${at + 1}`, world);
  });
  const unfinished = (): string | undefined =>
    unanswered(clients) ?? expiries.pending ?? clients.map(({ lag }) => lag).find(Boolean);
  return {
    faults: { actors: names, network: [...names, ...clients.map(({ name }) => name)] },
    heal: () => {
      world.isHealed = true;
      clocks.stop();
      store.operator?.stop();
    },
    livenessMicros: RECOVERY_TIMEOUTS * plan.store.options.electionMaxMicros + 90 * SECOND,
    isDone: () => unfinished() === undefined,
    describe: () => unfinished() ?? '',
    check: () => checkTransactions(world.history, timeline.values),
    counters: () => ({
      'entries.changes': timeline.shards.reduce((sum, { changes }) => sum + changes.length, 0),
      'entries.transactions': world.history.length,
      'entries.moves': store.moves ?? 0,
    }),
  };
}
