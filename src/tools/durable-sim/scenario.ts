/** Runs a user's workflow in the simulator, on real hosts that crash and lose their connections. */
import type { AnyMachineSnapshot } from 'xstate';
import {
  type COMMIT,
  HANDED_OVER,
  idOf,
  machineOf,
  READ,
  type RequestOf,
  shardOf,
  TRACKED_POLL,
  WATCH,
} from '../../../actors/durable/protocol.js';
import type { Prng } from '../../runtime/random/prng.js';
import { usage } from '../../runtime/support/errors.js';
import { checkOptions, type NamesOf } from '../../runtime/support/misspelt.js';
import type { Definition } from '../../services/durable/definition.js';
import {
  ATTEMPTS_MAX,
  MACHINE_OPTIONS,
  type Machines,
  settingsOf,
} from '../../services/durable/options.js';
import {
  HEARTBEATS_PER_LEASE,
  type HostPorts,
  type HostSettings,
} from '../../services/durable/ports.js';
import { headerOf, stateOf } from '../../services/durable/record/header.js';
import { encode, flattener } from '../../services/durable/record/values.js';
import type { ActorTree } from '../../services/durable/xstate/actor-tree.js';
import { loadTree } from '../../services/durable/xstate/record.js';
import { showState } from '../replicated-sim/values.js';
import type { Scenario, ScenarioRun, World } from '../sim/scenario.js';
import type { Simulation } from '../sim/simulation.js';
import { actionStubsOf } from '../sim/user-steps.js';
import { hasBackpressure } from './backpressure.js';
import { type ClientWorld, SimClient } from './sim-client.js';
import { SimProcess } from './sim-process.js';
import { SimStore } from './sim-store.js';
import { commitFingerprint, type Fingerprint, finalFingerprint, problemOf } from './user-checks.js';
import { VirtualClock } from './virtual-clock.js';
import { defaultWorkload, type Stub, type Workflow } from './workflow.js';

const SECOND = 1_000_000;
const SHARDS = 3;
/** The mean time between two faults. */
const FAULT_MICROS = 2.5 * SECOND;
/** The time that slow requests may add to the wait of a message. */
const NETWORK_SLACK_MICROS = 2.5 * SECOND;
/** The mean time until an operator continues a suspended instance. */
const OPERATOR_MS = 1_000;
/**
 * How often the simulator checks whether it can skip time. With a round number, every check could
 * coincide with a heartbeat in flight, and the run would never count as idle.
 */
const IDLE_CHECK_MICROS = 487_000;
/** A workflow with endless timers stops after this much unskipped time or this many commits. */
const RECOVERY_MICROS = 900 * SECOND;
const RECOVERY_COMMITS = 10_000;
/** Time is never skipped beyond 100 years, which keeps it a safe integer. */
const SKIPPED_MICROS_MAX = 100 * 365 * 86_400 * SECOND;
/** A failure shows this many of the last commits. */
const HISTORY_LENGTH = 5;
const DEFAULT_WORKLOAD_HINT =
  " (the default workload sends inputs and events without data; define 'workload' to add data)";

const { onError: _onError, migrate: _migrate, ...SHARED_OPTIONS } = MACHINE_OPTIONS;
export const WORKFLOW_FIELDS: NamesOf<Workflow> = {
  ...SHARED_OPTIONS,
  stubs: 0,
  workload: 0,
  invariant: 0,
  finalCheck: 0,
};

/**
 * Turns a workflow into a scenario for `simulate()`. If the stubs or checks keep state, pass a
 * function that creates the workflow, so that each run starts afresh. The option `nodes` of
 * `simulate()` is the number of processes.
 *
 * @example
 * const scenario = durableScenario({ machines: { order }, stubs: { charge: () => 'receipt' } });
 * console.log(simulate({ scenario, seed: 1 }).violations);
 */
export function durableScenario<M extends Machines>(
  workflow: Workflow<M> | (() => Workflow<M>),
): Scenario {
  const create = (): Workflow => {
    return (typeof workflow === 'function' ? workflow() : workflow) as unknown as Workflow;
  };
  checkWorkflow(create());
  return {
    name: 'durable',
    description: 'Durable statecharts under crashes, partitions, failovers and shard moves.',
    defaultNodes: 3,
    bugs: {},
    needsWholeSources: true,
    start: (world) => new DurableRun(world, create()),
  };
}

function checkWorkflow(workflow: Workflow): void {
  checkOptions('a workflow', workflow, WORKFLOW_FIELDS);
  settingsOf(workflow ?? {});
  const { workload, invariant, finalCheck, stubs } = workflow;
  for (const [name, value] of Object.entries({ ...stubs, workload, invariant, finalCheck })) {
    if (value === undefined || typeof value === 'function') continue;
    throw usage(`the workflow's '${name}' must be a function, not ${typeof value}`);
  }
}

export class DurableRun implements ScenarioRun, ClientWorld {
  /** The processes are not actors of the simulator, so this class injects the faults itself. */
  readonly faults = { actors: [], servers: [], network: [], classes: [] };
  readonly livenessMicros = 4 * RECOVERY_MICROS;
  readonly sim: Simulation;
  readonly random: Prng;
  readonly clock: VirtualClock;
  readonly store: SimStore;
  /** A process reads its settings when it starts, so a change acts as a rolling deploy. */
  settings: HostSettings;
  readonly deployedSettings = new Map<string, HostSettings>();
  readonly stubs: Readonly<Record<string, Stub>>;
  readonly wrapPorts: (ports: HostPorts) => HostPorts;
  readonly sendCounts = new Map<string, number>();
  readonly #faultMicros: number;
  readonly #workflow: Workflow;
  protected readonly processes: SimProcess[];
  readonly #clients: SimClient[] = [];
  /** The committed state of each instance. */
  readonly #instances = new Map<string, ActorTree>();
  /** The last snapshot that a subscriber of each of some instances has received. */
  readonly #seen = new Map<string, AnyMachineSnapshot>();
  readonly #history: string[] = [];
  /** The faults that have begun and not ended, and how many of them stop the store. */
  #activeFaults = 0;
  #outages = 0;
  #commits = 0;
  /** When the last commit happened, or the last fault ended. */
  #changedMicros = 0;
  #healed: { readonly atMicros: number; readonly commits: number } | undefined;
  #isSettled = false;
  /** By this time, all leases and claims from before the last fault have expired. */
  #recoveredMicros = 0;

  constructor(world: World, workflow: Workflow, wrapPorts = (ports: HostPorts) => ports) {
    this.sim = world.sim;
    this.random = world.random;
    const actions = actionStubsOf(Object.values(workflow.machines), workflow.stubs);
    this.clock = new VirtualClock(world.sim, world.sim.stream('workflow'), actions);
    // The simulator causes the crashes itself, so they must not exhaust any attempts.
    this.settings = { ...settingsOf(workflow), maxAttempts: ATTEMPTS_MAX };
    this.stubs = workflow.stubs ?? {};
    this.wrapPorts = wrapPorts;
    this.#workflow = workflow;
    // Some seeds have long periods without faults, in which messages must be prompt.
    this.#faultMicros = FAULT_MICROS * world.sim.stream('plan.faults').pick([1, 1, 1, 10]);
    this.store = new SimStore({
      shards: SHARDS,
      reports: {
        fail: (invariant, detail) => this.fail(invariant, detail),
        sometimes: (name) => this.sim.sometimes(name),
      },
      nowMicros: () => this.clock.nowMicros,
      notify: (name, shard) => this.processes.find((it) => it.host.name === name)?.notify(shard),
      committed: (commit) => this.committed(commit),
    });
    this.processes = Array.from({ length: world.nodes }, (_, at) => new SimProcess(this, `p${at}`));
    const client = (): SimClient => {
      this.#clients.push(new SimClient(this, `client-${this.#clients.length}`));
      return this.#clients.at(-1) as SimClient;
    };
    const tools = { client, random: this.clock.random };
    const workload = workflow.workload ?? ((it) => defaultWorkload(workflow.machines, it));
    this.clock.enter(() => workload(tools));
    if (!world.isCalm) this.#scheduleFault();
    this.#watchIdleness();
  }

  get isStoreDown(): boolean {
    return this.#outages > 0;
  }

  pickProcess(): SimProcess {
    return this.random.pick(this.processes);
  }

  isRunning(idempotencyKey: string): boolean {
    return this.processes.some(({ jobs }) => jobs.has(idempotencyKey));
  }

  fail(invariant: string, detail: string): void {
    const history = this.#history.length > 0 ? `; last commits: ${this.#history.join(', ')}` : '';
    const lacksData = invariant === 'durable.error' && this.#workflow.workload === undefined;
    this.sim.violate(invariant, detail + (lacksData ? DEFAULT_WORKLOAD_HINT : '') + history);
  }

  /** Subscribes to some instances, so that the run also covers notices. */
  created(process: SimProcess, key: string): void {
    if (process.host.isClosed || process.host.freeCapacity === 0 || this.random.bernoulli(1, 2))
      return;
    const forget = (): void => void this.#seen.delete(key);
    const snapshot = (it: AnyMachineSnapshot): void => void this.#seen.set(key, it);
    process.host.subscribe(key, { snapshot, emitted: () => {}, failed: forget });
    process.deathListeners.add(forget);
  }

  heal(): void {
    this.#healed = { atMicros: this.sim.now, commits: this.#commits };
  }

  isDone(): boolean {
    if (this.#healed === undefined || this.#isSettled) return this.#isSettled;
    const isEndless =
      this.sim.now - this.#healed.atMicros > RECOVERY_MICROS ||
      this.#commits - this.#healed.commits > RECOVERY_COMMITS;
    return isEndless && !this.#workflow.finalCheck && this.#clients.every(({ isDone }) => isDone);
  }

  describe(): string {
    const waiting = this.#clients.filter(({ isDone }) => !isDone).length;
    if (waiting > 0) return `${waiting} clients have not finished their calls`;
    return `finalCheck cannot run, because the instances stay busy: ${this.#history.join(', ')}`;
  }

  check(): string | undefined {
    if (!this.#isSettled) return undefined;
    for (const [key, tree] of this.#instances) {
      const lost = tree.jobs.find((job) => job.isPromise || !this.isRunning(job.idempotencyKey));
      if (lost !== undefined) return `no process has taken over the job '${lost.src}' of ${key}`;
      const seen = this.#seen.get(key);
      if (seen !== undefined && digestOf(seen, tree) !== digestOf(tree.snapshot, tree)) {
        return `a subscriber has missed the last state of ${key}`;
      }
    }
    return this.clock.enter(() => this.#runCheck('finalCheck', finalFingerprint));
  }

  counters(): Readonly<Record<string, number>> {
    const skipped = Math.floor(this.clock.skippedMicros / SECOND);
    return { 'durable.commits': this.#commits, 'durable.skippedSeconds': skipped };
  }

  protected committed({ key, record, state }: RequestOf<typeof COMMIT>): void {
    if (headerOf(record).hold?.type === 'suspended') this.#resume(key, record);
    if (headerOf(record).hold?.type === 'locked' || stateOf(record) === '') return;
    const text = `${key} → ${state.replaceAll('\n', '+') || '(root)'}`;
    this.#commits++;
    this.#changedMicros = this.sim.now;
    this.sim.mark(text);
    this.sim.kernel.hash.foldString(text);
    if (this.#history.push(text) > HISTORY_LENGTH) this.#history.shift();
    const definition = this.settings.definitions.get(machineOf(key)) as Definition;
    const before = this.#instances.get(key)?.snapshot;
    this.#instances.set(key, loadTree({ key, definition, post: () => {} }, record, 0));
    const after = this.#instances.get(key)?.snapshot.context;
    this.sim.kernel.narrator?.say(
      'store',
      `commits ${text}, ${showState('context', after, before?.context)}`,
    );
    const problem = this.#runCheck('invariant', commitFingerprint(key, before));
    if (problem !== undefined) this.fail('durable.invariant', problem);
  }

  /** Acts as the operator of an instance that a crash has suspended between two commits. */
  #resume(key: string, record: string): void {
    this.sim.sometimes('durable.operatorInterventions');
    const operator = new SimClient(this, 'operator');
    this.#clients.push(operator.sleep(this.random.exponential(OPERATOR_MS)).resume(key, record));
  }

  #runCheck(name: 'invariant' | 'finalCheck', fingerprint: Fingerprint): string | undefined {
    const check = this.#workflow[name];
    if (check === undefined) return undefined;
    const instances = [...this.#instances].map(([key, { snapshot }]) => {
      return { machine: machineOf(key), id: idOf(key), snapshot };
    });
    const problem = problemOf(name, check, instances);
    if (problem === undefined) return undefined;
    this.sim.kernel.fingerprint ??= () => this.clock.enter(() => fingerprint(check, instances));
    return problem;
  }

  #scheduleFault(): void {
    this.clock.after(Math.ceil(this.random.exponential(this.#faultMicros)), () => {
      if (this.#healed !== undefined) return;
      this.#scheduleFault();
      const kind = this.random.pick(['crash', 'shutdown', 'partition', 'failover'] as const);
      const end = kind === 'failover' ? this.#failOver() : this.#disturbProcess(kind);
      if (end === undefined) return;
      this.sim.sometimes(`durable.faults.${kind}`);
      this.sim.mark(kind);
      this.#activeFaults++;
      // One fault in three lasts longer than a lease.
      const leases = this.random.bernoulli(1, 3) ? 2 : 0.3;
      const longestMicros = Math.ceil(1000 * this.settings.leaseMs * leases);
      this.clock.after(this.random.uniform(Math.floor(longestMicros / 2), longestMicros), () => {
        this.#activeFaults--;
        this.#recoveredMicros = this.clock.nowMicros + 1000 * this.settings.leaseMs;
        this.#changedMicros = this.sim.now;
        end();
      });
    });
  }

  /** Stops the store and moves a shard. Returns the function that ends the fault. */
  #failOver(): (() => void) | undefined {
    const shard = this.random.below(SHARDS);
    const text = `loses its leader, and shard ${shard} moves`;
    if (!this.sim.allowsFault('failover', 'store', text)) return undefined;
    this.#outages++;
    this.store.move(shard);
    return () => {
      this.sim.narrate('store', 'has a new leader');
      this.#outages--;
      for (const process of this.processes) process.retry();
    };
  }

  /** Returns the function that ends the fault, or undefined if the process already has a fault. */
  #disturbProcess(kind: 'crash' | 'shutdown' | 'partition'): (() => void) | undefined {
    const at = this.random.below(this.processes.length);
    const process = this.processes[at] as SimProcess;
    if (!process.isAlive || process.isCutOff || process.isClosing) return undefined;
    const text = { crash: 'crashes', shutdown: 'shuts down', partition: 'is cut off' }[kind];
    if (!this.sim.allowsFault(kind, process.address, text)) return undefined;
    if (kind === 'partition') {
      process.isCutOff = true;
      return () => {
        this.sim.narrate(process.address, 'reconnects');
        process.isCutOff = false;
        process.retry();
      };
    }
    const stop = (): void => {
      if (!process.isAlive) return;
      if (kind === 'shutdown') process.host.close(() => {});
      process.kill();
      // A machine that loses power closes no connection, and a server's report may be lost.
      const notified = this.processes.filter((_, other) => (other + this.#commits) % 2 === 0);
      for (const { host } of notified) host.departures.add(process.address);
    };
    // Like `close()`, a shutdown waits for the running promises. The end of the fault is its limit.
    process.isClosing = true;
    if (kind === 'shutdown') process.host.pool.drain(() => this.clock.after(0, stop));
    else stop();
    return () => {
      stop();
      this.sim.narrate(process.address, 'restarts');
      this.processes[at] = new SimProcess(this, `p${at}`);
    };
  }

  #watchIdleness(): void {
    this.clock.after(IDLE_CHECK_MICROS, () => {
      this.#watchIdleness();
      const isBusy = this.processes.some(({ requestsInFlight }) => requestsInFlight > 0);
      if (!isBusy && this.#activeFaults === 0) this.#skipIdleTime();
      if (this.#activeFaults === 0) this.#checkMessages();
    });
  }

  /** Whether the live processes can handle every message. During a rollback, they cannot. */
  protected get handlesAllMessages(): boolean {
    return true;
  }

  /** Without faults, the next heartbeat at the latest must move a waiting message. */
  #checkMessages(): void {
    const { oldest } = this.store.messages;
    if (oldest === undefined) return;
    this.#isSettled = false;
    if (!this.handlesAllMessages || hasBackpressure())
      this.#recoveredMicros = this.clock.nowMicros + 1000 * this.settings.leaseMs;
    const waited = this.clock.nowMicros - Math.max(oldest.sinceMicros, this.#recoveredMicros);
    const limit = (1000 * this.settings.leaseMs) / HEARTBEATS_PER_LEASE + NETWORK_SLACK_MICROS;
    if (waited <= limit) return;
    const problem = `a message to ${oldest.key} has waited for ${waited} µs without faults`;
    this.fail('durable.messageDelay', `${problem}, but the limit is ${limit} µs`);
  }

  /** Skips to just before the next deadline. Only the last heartbeat until then runs. */
  #skipIdleTime(): void {
    const leaseMicros = 1000 * this.settings.leaseMs;
    const heartbeatMicros = leaseMicros / HEARTBEATS_PER_LEASE;
    // A poll also reports the end of each lease. Only the leases of dead processes should count.
    this.#renewLeases(Infinity);
    const machines = [...this.settings.definitions.keys()].flatMap((it) => [it, HANDED_OVER + it]);
    const request = { host: '', machines };
    const polls = Array.from({ length: SHARDS }, (_, at) =>
      this.store.ask(at, TRACKED_POLL, request),
    );
    const idleMicros = Math.min(this.clock.idleMicros, ...polls.map((it) => it.dueInMicros));
    const skipMicros = Math.floor(idleMicros - 1.5 * heartbeatMicros);
    const isEnd = this.clock.skippedMicros + skipMicros > SKIPPED_MICROS_MAX;
    if (!isEnd && skipMicros > 0) this.clock.skip(skipMicros);
    this.#renewLeases(leaseMicros);
    const isQuiet = this.sim.now - this.#changedMicros > 3 * heartbeatMicros;
    // A call that was made at this instant has neither an alarm nor a request in flight yet.
    const hasCalls = this.processes.some((it) => it.isAlive && it.host.usage.pendingCalls > 0);
    this.#isSettled = isEnd && isQuiet && !hasCalls && this.#healed !== undefined;
    const { expireAfterMs, expireFailedAfterMs } = this.settings;
    if (expireAfterMs.size + expireFailedAfterMs.size > 0) this.#forgetExpired();
  }

  #renewLeases(leaseMicros: number): void {
    for (const { host } of this.processes) {
      const request = { host: host.name, leaseMicros, key: '', isOn: false };
      for (let shard = 0; shard < SHARDS; shard++) this.store.ask(shard, WATCH, request);
    }
  }

  #forgetExpired(): void {
    for (const key of this.#instances.keys()) {
      const { record } = this.store.ask(shardOf(key, SHARDS), READ, { host: '', key });
      if (stateOf(record) === '') this.#instances.delete(key);
    }
  }
}

function digestOf(state: AnyMachineSnapshot, { constants }: ActorTree): string {
  const dataOf = ({ value, context }: AnyMachineSnapshot): unknown => [value, context];
  return encode(flattener({ constants, dataOf }, (it) => it)(state));
}
