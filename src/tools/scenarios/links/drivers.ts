/** Runs the production drivers with their links, and gives them the services of a thread. */
import type { AnyMachineSnapshot } from 'xstate';
import type { StepListener } from '../../../../actors/define-actor.js';
import type { ActorPorts, Address } from '../../../../actors/ports.js';
import type { ActorBinding } from '../../../runtime/host/binding.js';
import { LINK_GAP_EVENT } from '../../../runtime/host/control-protocol.js';
import { Supervisor } from '../../../runtime/host/supervision.js';
import type { SystemFamily } from '../../../services/system/define.js';
import { StateLoader } from '../../../services/system/deploys/state-loader.js';
import { partitionBinding } from '../../../services/system/families/partition.js';
import { StoredMembers } from '../../../services/system/families/stored-members.js';
import { FATAL_WORK_CELLS } from '../../../services/system/fatal-work.js';
import type { ActorQueries, MemberQueries, PartitionHost } from '../../../services/system/host.js';
import { CREATION } from '../../../services/system/instance.js';
import {
  type LinkHost,
  type LinkMemory,
  localDriversOf,
  OWN_CELLS,
  SYSTEM_CELLS,
} from '../../../services/system/links/link-host.js';
import { machineBinding } from '../../../services/system/machine-actor.js';
import {
  memberOf,
  type SystemNames,
  threadNames,
} from '../../../services/system/messaging/addresses.js';
import type { World } from '../../sim/scenario.js';
import type { SimPortContext } from '../../sim/sim-ports.js';
import type { Simulation } from '../../sim/simulation.js';
import { earlyEviction } from '../../system-sim/families.js';
import { LINK_BUGS, type LinkBug } from './bugs.js';
import { LinkChecker } from './checker.js';
import { WatchedIncarnation } from './incarnation.js';
import { FAMILY, InjectedError, isFatal, type Note, noteMachine } from './notes.js';

const EPOCH_MS = 1_700_000_000_000;
const RESTART_MICROS = 100_000;
const PROMISE_MICROS = 3000;

/** The state of one driver that outlasts its incarnations. */
interface Slot {
  readonly memory: LinkMemory;
  readonly workMarks: Float64Array;
  members: number;
  /** The wall clock of the current incarnation. */
  unixMs(): number;
  /** The member that the driver has just created, until the step of its first note. */
  created?: Address | undefined;
  current?: WatchedIncarnation;
  queries?: ActorQueries & Partial<MemberQueries>;
}

export class Drivers {
  /** While this is set, some steps of the machine throw. */
  isBroken = false;
  /** See `IncarnationParts.crashPpm`. */
  crashPpm: number;
  readonly names: SystemNames;
  readonly checker: LinkChecker;
  readonly #sim: Simulation;
  readonly #spec: SystemFamily;
  readonly #local: LinkHost['drivers'];
  readonly #slots = new Map<Address, Slot>();
  readonly #bug: LinkBug | undefined;
  /** The wall clock of each incarnation is wrong by up to this time. */
  readonly #clockErrorMs: number;
  readonly #announcesRestarts: boolean;

  constructor({ sim, random, nodes, isCalm, hasBug }: World) {
    const machine = noteMachine(() => this.isBroken);
    const spec = { machine, persist: true, expireAfterMs: 500, membersMax: random.pick([5, 6, 6]) };
    const actors = Object.fromEntries(
      Array.from({ length: nodes }, (_, at) => [`n${at + 1}`, spec]),
    );
    const system = { actors, families: { [FAMILY]: spec } };
    this.#sim = sim;
    this.#spec = spec;
    this.names = threadNames(system, '');
    this.#local = localDriversOf(system, this.names);
    this.checker = new LinkChecker(sim, (instance) => this.driverOf(instance));
    this.#bug = Object.entries(LINK_BUGS).find(([name]) => hasBug(name))?.[1];
    this.crashPpm = isCalm ? 0 : random.pick([0, 2000, 10_000, 30_000]);
    this.#clockErrorMs = isCalm ? 0 : random.pick([0, 10_000]);
    this.#announcesRestarts = random.bernoulli(1, 2);
    const shared = new Int32Array(SYSTEM_CELLS.length);
    for (const name of this.all) {
      const own = new Float64Array(OWN_CELLS.length);
      const memory = { system: shared, own, outgoingTo: new Int32Array(this.#local.size) };
      this.#spawn(name, {
        memory,
        workMarks: new Float64Array(FATAL_WORK_CELLS),
        members: 0,
        unixMs: () => 0,
      });
    }
  }

  get all(): Address[] {
    return [...this.#local.keys()];
  }

  driverOf(instance: Address): Address {
    const member = memberOf(instance);
    return member ? this.names.partitionOf(member.family, member.key) : instance;
  }

  /** A driver that is down does not answer. */
  queriesOf(driver: Address): Slot['queries'] {
    return this.#slots.get(driver)?.queries;
  }

  /** Names a driver whose counts for `health` or for the backlog are not zero. */
  busyDriver(): Address | undefined {
    const { backlog, outgoing, held, deadLetters } = OWN_CELLS;
    for (const [name, { memory }] of this.#slots) {
      const own = [backlog, outgoing, held, deadLetters].map((cell) => memory.own[cell]);
      const counts = [...own, ...memory.outgoingTo, memory.system[SYSTEM_CELLS.backlog]];
      if (counts.some((it) => it !== 0) || !this.#sim.actor(name).isAlive) return name;
    }
    return undefined;
  }

  /** Describes an exception that the scenario has not caused. */
  unexpectedError(): string | undefined {
    for (const name of this.#slots.keys()) {
      const error = this.#sim.actor(name).lastError;
      if (error && !(error instanceof InjectedError)) return `'${name}': ${error.message}`;
    }
    return undefined;
  }

  /** Ends all drivers. Unlike the death of a thread, that also erases their shared memory. */
  restartProcess(): void {
    for (const [name, { memory, workMarks }] of this.#slots) {
      const actor = this.#sim.actor(name);
      actor.kill('process');
      for (const cells of [memory.system, memory.own, memory.outgoingTo, workMarks]) cells.fill(0);
      this.#sim.after(RESTART_MICROS, () => {
        if (!actor.isAlive) actor.start();
      });
    }
  }

  #spawn(name: Address, slot: Slot): void {
    const spec = this.#spec;
    const hostOf = (context: unknown) => this.#hostOf(slot, context as SimPortContext);
    const loader = new StateLoader(spec, {
      isDeploy: false,
      isSameCode: true,
      unixMs: () => slot.unixMs(),
    });
    const isActor = this.names.actors.has(name);
    const binding = isActor
      ? machineBinding(spec, hostOf)
      : partitionBinding(spec, hostOf, (records) => new StoredMembers(FAMILY, loader, records));
    const { definition } = binding;
    const driver = (ports: ActorPorts, onStep: StepListener) => {
      const observe: StepListener = (...step) => {
        onStep(...step);
        if (isActor) this.#observe(slot, name, ...step);
      };
      const create = definition.driver as Required<typeof definition>['driver'];
      return (slot.current as WatchedIncarnation).wrap(ports, (it) => create(it, observe));
    };
    const watched: ActorBinding = { ...binding, definition: { ...definition, driver } };
    this.#slots.set(name, slot);
    const { disk } = this.#sim.spawn(name, watched, {
      mayThrow: true,
      restartMicros: RESTART_MICROS,
    });
    disk.watch(() => slot.current?.onDurableRecord());
  }

  #observe(slot: Slot, instance: Address, ...[from, event, to]: Parameters<StepListener>): void {
    const current = slot.current as WatchedIncarnation;
    const before = from as AnyMachineSnapshot | undefined;
    const after = (to as AnyMachineSnapshot).context.count;
    current.add({ type: 'counted', instance, before: before?.context.count, after });
    slot.created = event === CREATION ? instance : undefined;
    if (!('next' in event)) return;
    const note = event as Note;
    const isIgnored = before?.status === 'done';
    current.add({ type: isIgnored ? 'ignored' : 'handled', instance, note });
    if (isIgnored || !isFatal(note)) return;
    this.checker.onFatalStep(note);
    if (note.type === 'endProcess') this.#sim.after(0, () => this.restartProcess());
    throw new InjectedError(`the note ${note.id} is fatal`);
  }

  #hostOf(slot: Slot, context: SimPortContext): PartitionHost {
    const sim = this.#sim;
    const { name } = context;
    const random = context.stream('links');
    const { checker } = this;
    const crashPpm = (): number => this.crashPpm;
    const current = new WatchedIncarnation({
      sim,
      name,
      random,
      checker,
      bug: this.#bug,
      crashPpm,
    });
    slot.current = current;
    if (this.#announcesRestarts && context.incarnation > 1) {
      for (const other of this.#slots.values()) other.queries?.onRestart(name);
    }
    const epochMs = EPOCH_MS + random.uniform(0, this.#clockErrorMs);
    slot.unixMs = () => epochMs + sim.now / 1000;
    return {
      ...SILENT_HOST,
      ...this.#memberCounter(slot),
      names: this.names,
      links: {
        drivers: this.#local,
        memory: slot.memory,
        probes: true,
        warn: (event, message) => {
          if (event === LINK_GAP_EVENT) sim.violate('links.gap', `'${name}' reports: ${message}`);
          else sim.narrate(name, message);
        },
      },
      workMarks: slot.workMarks,
      monotonicMs: () => sim.now / 1000,
      unixMs: slot.unixMs,
      evictsEarly: earlyEviction(context.stream('evictions')),
      now: () => current.now(),
      serve: (queries) => {
        slot.queries = queries;
      },
      // No observer sees the step that sends a delayed note.
      run: (instance, run, event) => {
        if (slot.created === instance && (event as Note | undefined)?.mayCreate === false) {
          sim.violate('links.once', `a note to peer('${instance}') has created that member`);
        }
        slot.created = undefined;
        const step = run();
        for (const effect of step[1]) {
          if (effect.type === 'send')
            current.add({ type: 'sent', instance, note: effect.event as Note });
        }
        return step;
      },
      observe: (member, ...step) => this.#observe(slot, member, ...step),
      invoke: (_name, _invoke, { settle }) => {
        const stop = context.after(PROMISE_MICROS, () => settle({ output: undefined }));
        return { isPromise: true, send: () => {}, stop };
      },
    };
  }

  #memberCounter(slot: Slot): Pick<PartitionHost, 'open' | 'addMember' | 'removeMember'> {
    const total = () => [...this.#slots.values()].reduce((sum, it) => sum + it.members, 0);
    return {
      open: (count) => {
        slot.members = count;
      },
      addMember: (membersMax) => total() < membersMax && ++slot.members > 0,
      removeMember: () => slot.members--,
    };
  }
}

/** The scenario has no application that would read states or reports. */
export const SILENT_HOST = {
  supervisor: undefined,
  newSupervisor: () => new Supervisor(),
  countsEveryException: false,
  isClosing: () => false,
  log: () => {},
  checkLateSend: () => {},
  publish: () => {},
  publishFailure: () => {},
  emit: () => {},
  reportException: () => {},
  reportDrop: () => {},
};
