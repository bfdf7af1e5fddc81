/** Runs a user's state machine on simulated Raft replicas, under all faults. */

import { encode } from '../../../actors/codec/positional.js';
import { DEFAULT_RSM_OPTIONS } from '../../../actors/rsm/rsm.js';
import type { RaftSnapshot } from '../../../machines/raft/invariants.js';
import { DEFAULT_OPTIONS } from '../../../machines/raft/state.js';
import { simulatedSource, withSource } from '../../runtime/globals/sources.js';
import { type Prng, stream } from '../../runtime/random/prng.js';
import {
  decodeComparable,
  decodeStructured,
  encodeStructured,
} from '../../runtime/structured/structured.js';
import { usage } from '../../runtime/support/errors.js';
import { SEED_BYTES } from '../../services/replicated/entry-values.js';
import { PlainMachine } from '../../services/replicated/plain-machine.js';
import { CLIENT_PAUSES } from '../scenarios/kv/clients.js';
import { inMemoryReplica } from '../scenarios/memory-snapshots.js';
import { CheckedGroup } from '../scenarios/raft/checked-group.js';
import { connectClient } from '../scenarios/sim-client.js';
import type { Scenario, ScenarioRun, World } from '../sim/scenario.js';
import { inSandbox } from '../sim/user-steps.js';
import {
  type Call,
  CheckedMachine,
  type ModuleCopy,
  type SharedRun,
  START_MS,
} from './checked-machine.js';
import { TimeZone } from './time-zone.js';
import { show } from './values.js';

const SECOND = 1_000_000;
/** A run takes at most this many values from a generator. */
const VALUES_MAX = 200;
/** Among this many generated workloads, at least one operation must succeed. */
const TRIAL_SEEDS = 20;
const CLIENT = 'client';
/**
 * The replicas' zones, in order. At the start of a run, the first two differ in every field from
 * the year to the minute. They also change their clocks on different days.
 */
const ZONES = ['America/Los_Angeles', 'Pacific/Chatham', 'Europe/Berlin', 'Asia/Tokyo', 'UTC'].map(
  (name) => new TimeZone(name),
);
const WORKLOAD_ZONE = new TimeZone('UTC');
const EXAMPLE =
  'export function* operations({ integer }) { for (;;) yield { add: integer(1, 9) }; }';

type Generate = (tools: {
  random(): number;
  integer(min: number, max: number): number;
  pick<T>(items: readonly T[]): T;
}) => Iterable<unknown>;

export interface MachineModule extends ModuleCopy {
  readonly operations: Generate;
  readonly questions?: Generate | undefined;
}

/** `load` returns a fresh copy of the user's module. Throws `USAGE` if its exports are invalid. */
export function replicatedScenario(load: () => MachineModule): Scenario {
  const module = load();
  if (module.operations === undefined) {
    throw usage(`a state machine needs a generator of operations, such as: ${EXAMPLE}`);
  }
  for (const [name, value] of Object.entries(module)) {
    if (value === undefined || typeof value === 'function') continue;
    throw usage(`'${name}' must be a function, not ${typeof value}`);
  }
  assertSomeOperationSucceeds(load);
  return {
    name: 'replicated',
    description: "A user's state machine on Raft, under all faults.",
    defaultNodes: 3,
    bugs: {},
    start: (world) => start(world, load),
  };
}

/** Exceptions are results, so every seed would pass if `apply` rejected all operations. */
function assertSomeOperationSucceeds(load: () => MachineModule): void {
  let example: string | undefined;
  for (let seed = 0; seed < TRIAL_SEEDS; seed++) {
    const { create } = load();
    const machine = new PlainMachine(inSandbox({ what: 'the state machine' }, create));
    const calls = callsOf(load, stream(seed, 'calls'));
    for (const [at, { method, argument, text }] of calls.entries()) {
      if (method !== 'apply') continue;
      const context = { index: at + 1, timeMicros: 1000 * START_MS + at * SECOND, offsetMicros: 0 };
      const reply = inSandbox({ what: 'apply()' }, () => machine.apply(argument, context));
      const [isDone, value] = decodeStructured(reply) as unknown[];
      if (isDone) return;
      example ??= `${text} threw: ${value}`;
    }
  }
  throw usage(`every operation fails, so check apply() and 'operations'; ${example}`);
}

function start(
  { sim, nodes: count, random, durationMicros }: World,
  load: () => MachineModule,
): ScenarioRun {
  const calls = callsOf(load, sim.stream('calls'));
  const nodes = Array.from({ length: count }, (_, at) => `n${at + 1}`);
  const zoneOf = (node: string) => ZONES[nodes.indexOf(node) % ZONES.length] as TimeZone;
  const secrets = sim.stream('seed');
  const seed = Uint8Array.from({ length: SEED_BYTES }, () => secrets.uint32());
  const run: SharedRun = { sim, seed, calls, load, zoneOf, outcomes: [], snapshots: [] };
  const maxRaftState = random.pick([-1, 500, 5000]);
  const rsm = { ...DEFAULT_RSM_OPTIONS, epochMicros: 1000 * START_MS, maxRaftState };
  const ports = inMemoryReplica(
    rsm,
    (it) => new CheckedMachine(run, it.name, it.stream('machine')),
  );
  new CheckedGroup(sim, { voters: nodes }).spawn({
    input: { options: DEFAULT_OPTIONS, rsm },
    ports,
  });
  const settings = { nodes, ...CLIENT_PAUSES, sessionTtlMicros: rsm.sessionTtlMicros };
  const { client } = connectClient(sim, CLIENT, { settings, requestMicros: SECOND / 2 });
  // The client makes one call at a time, so the operations apply in the generator's order.
  let next = 0;
  const callNext = (): void => {
    for (; next < calls.length; next++) {
      const call = calls[next] as Call;
      const isRead = call.method === 'read';
      if (!sim.allowsOperation(call.method, CLIENT, `requests ${call.text}`)) continue;
      client.ask(isRead ? 'read' : 'once', encode(next), (outcome) => {
        sim.narrate(CLIENT, `receives ${outcome.ok ? call.reply : outcome.error}`);
        next++;
        sim.after(random.exponential(durationMicros / calls.length), callNext);
      });
      return;
    }
  };
  callNext();
  const commits = () => nodes.map((name) => sim.state<RaftSnapshot>(name)?.context.commitIndex);
  return {
    faults: { actors: nodes, network: [...nodes, CLIENT] },
    isDone: () => next === calls.length && new Set(commits()).size === 1,
    livenessMicros: 120 * SECOND + 30 * durationMicros,
    counters: () => ({ 'replicated.operations': run.outcomes.length }),
  };
}

/** Returns the operations, each followed by a read if the machine has that method. */
function callsOf(load: () => MachineModule, random: Prng): Call[] {
  const source = simulatedSource({
    startMs: START_MS,
    elapsedMicros: () => 0,
    numbers: () => random,
    bytes: () => random,
  });
  const enter = <T>(run: () => T): T => withSource(source, () => WORKLOAD_ZONE.during(run));
  const { create, operations, questions } = enter(load);
  const canRead = create().read !== undefined;
  const asked = questions && enter(() => generate('questions', questions, random));
  return enter(() => generate('operations', operations, random)).flatMap((operation) => {
    // Questions often name the same keys as operations do.
    const guesses = [
      undefined,
      operation,
      ...Object.values(typeof operation === 'object' ? (operation ?? {}) : {}),
    ];
    const apply = callOf('apply', operation);
    return canRead ? [apply, callOf('read', random.pick(asked ?? guesses))] : [apply];
  });
}

function callOf(method: Call['method'], value: unknown): Call {
  const argument = encodeArgument(value);
  const text = `${method}(${value === undefined ? '' : show(decodeComparable(argument))})`;
  return { method, text, argument };
}

function encodeArgument(value: unknown): Uint8Array {
  return encodeStructured(value, { isStrict: true });
}

function generate(name: string, generator: Generate, prng: Prng): unknown[] {
  const random = (): number => prng.uint32() / 2 ** 32;
  const tools = { random, integer: prng.uniform.bind(prng), pick: prng.pick.bind(prng) };
  const values: unknown[] = [];
  const iterable = generator(tools);
  if (typeof iterable !== 'object' || iterable?.[Symbol.iterator] === undefined) {
    throw usage(`'${name}' must be a synchronous generator or return an array, as in: ${EXAMPLE}`);
  }
  // The generator may change an object after yielding it.
  for (const value of iterable) {
    if (values.push(decodeStructured(encodeArgument(value))) === VALUES_MAX) break;
  }
  if (values.length === 0) throw usage(`'${name}' must yield at least one value`);
  return values;
}
