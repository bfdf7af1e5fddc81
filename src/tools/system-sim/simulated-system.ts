/** One run of a user's system in the simulator: its actors, their stubs, and the user's checks. */
import type { AnyEventObject, AnyMachineSnapshot } from 'xstate';
import type { Observation } from '../../../actors/actor.js';
import { copyData } from '../../../actors/copy-data.js';
import type { Address } from '../../../actors/ports.js';
import type { ActorBinding } from '../../runtime/host/binding.js';
import { Supervisor } from '../../runtime/host/supervision.js';
import { usage } from '../../runtime/support/errors.js';
import type { SystemActor, SystemDefinition } from '../../services/system/define.js';
import { StateLoader } from '../../services/system/deploys/state-loader.js';
import { EXPIRY, partitionBinding } from '../../services/system/families/partition.js';
import {
  type MemberVisitor,
  StoredMembers,
} from '../../services/system/families/stored-members.js';
import type { PartitionHost } from '../../services/system/host.js';
import { machineBinding } from '../../services/system/machine-actor.js';
import type { SystemNames } from '../../services/system/messaging/addresses.js';
import type { Effect, Step } from '../../services/system/stepping/stepper.js';
import { decodeRecord, readRecord } from '../../services/system/storage/records.js';
import { decodeRow, isLinkKey, type Row, WriteReader } from '../../services/system/storage/rows.js';
import type { SimPortContext } from '../sim/sim-ports.js';
import type { Simulation } from '../sim/simulation.js';
import { Application } from './application.js';
import { Checks } from './checks.js';
import { EPOCH_MS } from './clock.js';
import { DeployLoader } from './deploy-loader.js';
import {
  actorOf,
  earlyEviction,
  hasRestartSteps,
  isFamily,
  laneOf,
  simulatedNames,
  specsOf,
} from './families.js';
import { type FaultHooks, lateAttempts } from './fault-hooks.js';
import { Linearizability } from './linearizability.js';
import { ReliableQueues } from './reliable-queues.js';
import { narrateLosses } from './story.js';
import { hasMachineStub } from './stub-call.js';
import { Stubs } from './stubs.js';
import { rejectionReporter, type SystemRun } from './system-run.js';
import { transitionsOf } from './vocabulary.js';
import { causeText, eventName, stateText, valueText } from './words.js';

/** `instance` is the name of an actor, or the address of a member. */
type StepWatcher = (instance: Address, step: Observation) => void;

export class SimulatedSystem {
  readonly application: Application;
  readonly checks: Checks;
  readonly linearizability: Linearizability | undefined;
  readonly queues: ReliableQueues;
  readonly stubs: Stubs;
  /** Lets the playground follow the steps after the start. */
  onStep: StepWatcher | undefined;
  readonly #run: SystemRun;
  readonly #sim: Simulation;
  readonly #names: SystemNames;
  readonly #faults: FaultHooks | undefined;
  readonly #watchStep: StepWatcher | undefined;
  /** The actors and members that have yet to store the steps of their restart. */
  readonly #recovering = new Set<Address>();
  /** The members of the starting family that have such steps, unless they stay idle. */
  readonly #mayRecover = new Set<Address>();
  readonly #deploy: DeployLoader | undefined;
  #hasStarted = false;
  /** A deploy has started another module. */
  #isReplaced = false;
  #storedBytes = 0;

  /** With `earlier`, this is a deploy: it crashes those actors, and continues from their disks. */
  constructor(
    run: SystemRun,
    faults?: FaultHooks,
    watchStep?: StepWatcher,
    earlier?: SimulatedSystem,
  ) {
    const { sim, system } = run;
    this.#run = run;
    this.#sim = sim;
    this.#names = simulatedNames(system);
    this.#faults = faults;
    this.#watchStep = watchStep;
    this.application = new Application(run, earlier?.application);
    this.checks = new Checks(run, (name) => this.#isDown(name), earlier?.checks);
    this.linearizability =
      system.linearizable &&
      (earlier?.linearizability?.continueIn(run) ?? new Linearizability(run, system.linearizable));
    if (earlier !== undefined) earlier.#end(system);
    this.queues = earlier?.queues.continueIn(run) ?? new ReliableQueues(run);
    this.#deploy = earlier && new DeployLoader(run, earlier.#run.system);
    // A stub may change the memory.
    const onRun = (): void => this.#check();
    this.stubs = new Stubs(run, { memory: this.checks.memory, faults, onRun });
    if (this.#names.families.size > 0) sim.splitLinks(laneOf);
    // The input may be a part of the memory, whose changes a restarted actor must not see.
    for (const [name, spec] of specsOf(system)) {
      this.#spawn(name, { ...spec, input: copyData(spec.input) });
    }
    this.#hasStarted = true;
    this.#check();
  }

  /** Grows with the time that the run has spent on large contexts. */
  get work(): number {
    return this.checks.copies.work + this.#storedBytes;
  }

  /** A hash of the transitions that the actors have taken, without any values. */
  get transitionHash(): string {
    return this.#run.transitions.digest();
  }

  /** Runs the invariant and the conditions of `sometimes` between two steps. */
  check(): void {
    this.#check();
  }

  /** Crashes all actors, for the deploy of `next`. */
  #end(next: SystemDefinition): void {
    this.#isReplaced = true;
    const { system } = this.#run;
    for (const name of specsOf(system).keys()) {
      this.#sim.kill(name);
      // On threads, an actor and a family with the same name have different logs.
      if (isFamily(system, name) !== isFamily(next, name)) this.#sim.disk(name).wipe();
    }
  }

  /** A family is down while any of its members is. */
  #isDown(name: Address): boolean {
    if (!this.#sim.actor(actorOf(name)).isAlive) return true;
    for (const it of this.#recovering) if (it === name || actorOf(it) === name) return true;
    return false;
  }

  #spawn(name: Address, spec: SystemActor): void {
    const { machine, persist } = spec;
    const isFamily = this.#names.families.has(name);
    const noteLosses = narrateLosses(this.#run, name, spec, () => this.#isReplaced);
    const onStep = (instance: Address, step: Observation): void => {
      noteLosses(instance, step);
      const transitions = transitionsOf(step.effects as Effect[], step.before, step.after);
      this.#run.transitions.foldString(`${name} ${transitions}`);
      this.#watchStep?.(instance, step);
      this.onStep?.(instance, step);
      this.#run.coverage.noteStep(step);
      this.linearizability?.onStep(instance, step, spec);
      // A crash before the first sync would repeat the first step, so the search injects none.
      if (!persist || !this.#hasStarted) {
        this.checks.show(instance, step.after as AnyMachineSnapshot);
        this.#check();
      }
      this.#faults?.onStep(name, step);
    };
    const hostOf = (context: unknown) => this.#hostOf(spec, context as SimPortContext, onStep);
    const binding: ActorBinding = isFamily
      ? partitionBinding(spec, hostOf, (records) => this.#loadMembers(name, spec, records))
      : machineBinding(spec, hostOf, (record) => this.#loadActor(name, spec, record));
    const observe = (step: Observation): void => (isFamily ? undefined : onStep(name, step));
    const queued = this.queues.wrap(name, binding);
    const wrapped = this.#faults?.wrap?.(name, queued) ?? queued;
    // With one input in each turn, each step of a persistent actor has a record of its own.
    const options = { observe, turnInputsMax: 1, mayThrow: !this.#run.isChecked };
    const { disk } = this.#sim.actorNames().includes(name)
      ? this.#sim.actor(name).startWith(wrapped, options)
      : this.#sim.spawn(name, wrapped, options);
    const onStored = ([instance, record]: Row): void => {
      // The rows of a history have no state.
      if (isLinkKey(instance)) return;
      if (record.length === 0) {
        this.#noteRemoval(instance);
        return;
      }
      this.#storedBytes += record.length;
      const { snapshot } = decodeRecord(record, machine);
      this.linearizability?.onStored(instance, snapshot);
      this.checks.show(instance, snapshot);
      // Other steps may have run since this one, while it waited for the disk.
      this.#check({ instance, snapshot });
    };
    const writes = new WriteReader(name);
    disk.watch((bytes) => {
      if (this.#isReplaced) return;
      for (const record of writes.add(bytes)) onStored(decodeRow(name, record));
    });
  }

  #loadActor(name: Address, spec: SystemActor, record: Uint8Array): Uint8Array {
    const loaded = this.#deploy?.pending.has(name)
      ? this.#deploy.actor(name, spec, record)
      : record;
    if (hasRestartSteps(spec, readRecord(loaded).timers.length)) this.#recovering.add(name);
    return loaded;
  }

  #loadMembers(name: Address, spec: SystemActor, records: Iterable<Uint8Array>): StoredMembers {
    const unixMs = (): number => EPOCH_MS + this.#sim.now / 1000;
    const loader = new StateLoader(spec, { isDeploy: false, isSameCode: true, unixMs });
    const members = new StoredMembers(name, loader, records);
    const visit: MemberVisitor = (member) => {
      const [address] = member.row;
      const timerCount = 'state' in member ? member.state.timers.length : 0;
      if (hasRestartSteps(spec, timerCount)) this.#mayRecover.add(address);
      if (!this.#hasStarted && 'state' in member) this.checks.show(address, member.state.snapshot);
    };
    this.#mayRecover.clear();
    for (const it of this.#recovering) if (actorOf(it) === name) this.#recovering.delete(it);
    if (this.#deploy?.pending.has(name)) this.#deploy.convert(name, spec, members, visit);
    else members.convertAll(visit);
    return members;
  }

  /** `stored` is the state that has just reached a disk, if that is the reason for the check. */
  #check(stored?: { instance: Address; snapshot: AnyMachineSnapshot }): void {
    if (!this.#hasStarted || this.#isReplaced || this.#sim.violations.length > 0) return;
    const problem = this.checks.problemOf('invariant');
    if (problem === undefined) {
      this.checks.updateSometimes();
      return;
    }
    if (stored !== undefined && this.#run.isChecked) {
      const text = `has stored ${stateText(stored.snapshot)}, which breaks the invariant`;
      this.#sim.narrate(stored.instance, text);
    }
    this.checks.violate('invariant', problem);
  }

  #hostOf(spec: SystemActor, context: SimPortContext, onStep: StepWatcher): PartitionHost {
    const sim = this.#sim;
    const run = this.#run;
    const withGlobals = run.globalsOf(context.name, context.stream('machine'));
    const stubRandom = context.stream('stubs');
    if (context.incarnation > 1 && !spec.persist) this.checks.forgetMembers(context.name);
    let memberCount = 0;
    return {
      ...rejectionReporter(run.tools, `seed ${sim.kernel.seed}`),
      names: this.#names,
      supervisor: undefined,
      newSupervisor: () => new Supervisor(),
      countsEveryException: false,
      monotonicMs: () => sim.now / 1000,
      unixMs: () => EPOCH_MS + sim.now / 1000,
      isClosing: () => false,
      newInvokeKey: (name) => run.newInvokeKey(name),
      newChildKey: () => run.newChildKey(),
      hasStub: (child) => hasMachineStub(run.system, child),
      onDeployed: this.#deploy && (() => this.#deploy?.pending.delete(context.name)),
      log: (name, ...values) => sim.narrate(name, `logs ${values.map(valueText).join(' ')}`),
      onMicrostep: (event, transitions) => run.coverage.noteEvent(event.type, transitions),
      run: (name, step, event) => this.#step(name, event, () => withGlobals(step)),
      invoke: (name, invoke, listener) => {
        const onCleanupError = (error: unknown): void => {
          this.#reportException(name, `the cleanup of '${invoke.id}' threw`, error);
        };
        const start = { name, spec, context, invoke, listener, random: stubRandom, onCleanupError };
        return this.stubs.start(start);
      },
      ...(this.#faults?.onAttempt && { slots: lateAttempts(this.#faults, context.name, spec) }),
      checkLateSend: (name) => {
        if (this.stubs.isRunning) return;
        const problem = `the actor '${name}' uses self.send() after its step`;
        throw usage(`${problem}, which a simulation cannot replay; use 'after', or an invoke`);
      },
      // The checks read the steps and the disk instead.
      publish: (name, state) => {
        if (state === undefined) sim.narrate(name, 'is removed');
        if (state === undefined) sim.kernel.record(name, { type: 'timerFired', timer: EXPIRY });
        if (state === undefined && !spec.persist) this.#noteRemoval(name);
        if (this.#recovering.delete(name)) this.#check();
      },
      emit: (name, payload) => this.linearizability?.onEmit(name, payload),
      reportException: (name, problem, error) => this.#reportException(name, problem, error),
      // The exception has already failed the run.
      publishFailure: () => {},
      reportDrop: (message, cause) => this.#reportDrop(context.name, message, cause),
      reportIgnored: ({ to, event }) => run.coverage.noteIgnored(to, event),
      // A person who plays the system can skip to a family's next timer.
      keepsMembersLoaded: this.#faults === undefined,
      evictsEarly: earlyEviction(context.stream('evictions')),
      open: (count, _, restarting) => {
        memberCount = count;
        for (const it of restarting) if (this.#mayRecover.has(it)) this.#recovering.add(it);
        // A restart changes the result of `isDown`, and may have removed the members.
        this.#check();
      },
      addMember: (membersMax) => {
        const isFull = memberCount >= membersMax;
        if (isFull) this.queues.noteDeadLetter(context.name, 'the family is full');
        else memberCount++;
        return !isFull;
      },
      removeMember: () => memberCount--,
      observe: (name, before, event, after, effects) => {
        const step = { now: sim.now, before, event, after, effects };
        sim.kernel.narrator?.step(name, step);
        onStep(name, step);
        if (sim.kernel.recorder === undefined) return;
        const [from = null, to] = [before, after].map((it) => Object(it).value);
        sim.kernel.record(name, { type: 'transition', event: event.type, from, to });
      },
    };
  }

  /** Calls the user's code. `event` is undefined at a start. */
  #step(name: Address, event: AnyEventObject | undefined, advance: () => Step): Step {
    const run = this.#run;
    const activity = event
      ? `the step of '${name}' for '${eventName(event.type)}'`
      : `the start of '${name}'`;
    try {
      const step = run.watched(activity, () => run.step(activity, advance));
      this.queues.noteStep(name, event, step[1]);
      return step;
    } catch (error) {
      this.#sim.narrate(name, `${event === undefined ? 'starts' : causeText(event)}: throws`);
      this.queues.noteException(name, event);
      run.violate('exception', `${name}: ${run.errorText(error)}`, [name]);
      throw error;
    }
  }

  /** Each exception that threads would report fails the run. That of a step has already done so. */
  #reportException(name: Address, problem: string, error: unknown): void {
    const run = this.#run;
    if (this.#sim.violations.length > 0 || !run.isChecked) return;
    this.#sim.narrate(name, `reports an exception: ${problem}`);
    run.violate('exception', `${name}: ${problem}: ${run.errorText(error)}`, [name]);
  }

  /** The driver has no links, so it also reports a reliable message that becomes a dead letter. */
  #reportDrop(name: Address, message: string, cause: Error | undefined): void {
    if (!this.queues.isHandling(name)) this.#sim.narrate(name, `has ${message}`);
    else if (Object(cause).code === 'NOT_FOUND') {
      this.queues.noteDeadLetter(name, 'that member does not exist');
    }
  }

  #noteRemoval(member: Address): void {
    this.checks.forgetMember(member);
    this.#check();
  }
}
