/** One named actor or family of a replay. Its timers and stubs wait for the path. */
import type { AnyActorDefinition, Driver, StepListener } from '../../../../actors/define-actor.js';
import type { ActorPorts, Address, Input, Micros, TimersPort } from '../../../../actors/ports.js';
import type { ActorBinding, PortContext } from '../../../runtime/host/binding.js';
import type { Prng } from '../../../runtime/random/prng.js';
import type { PartitionHost } from '../../../services/system/host.js';
import { ATTEMPT_TIMEOUT } from '../../../services/system/stepping/stepper.js';
import type { SimPortContext } from '../../sim/sim-ports.js';
import type { Simulation } from '../../sim/simulation.js';
import type { StubStage } from '../fault-hooks.js';
import type { SystemRun } from '../system-run.js';
import { HeldMembers } from './held-members.js';
import { type Sample, Sampler } from './samples.js';

const TIMER_PORT = 'held timer';
/** A changed random number may move a deadline by this share of the delay. */
const JITTER_SHARE = 0.001;

export interface HeldTimer {
  /** The name of the actor, or the address of the member. */
  readonly instance: Address;
  readonly name: string;
  readonly due: Micros;
  /** The path's time for this timer may be off by this much. */
  readonly slack: Micros;
  /** The timeout of an attempt starts with the attempt, so `due` is only its earliest time. */
  readonly mayStartLate: boolean;
  isReportedLate?: boolean;
}

export interface HeldStage extends StubStage {
  readonly since: Micros;
  isDone: boolean;
}

export class HeldActor implements TimersPort {
  readonly name: Address;
  readonly members: HeldMembers | undefined;
  /** The pending timers, in the order in which they were set. */
  readonly timers = new Map<string, HeldTimer>();
  /** All stages of the actor's stubs so far. */
  readonly stages: HeldStage[] = [];
  /** The time since which only reliable messages leave the actor, because it is about to crash. */
  crashingSince: Micros | undefined;
  /** The time at which the current incarnation started. */
  startedAt: Micros = 0;
  readonly #sim: Simulation;
  #context: SimPortContext | undefined;
  #sampler: Sampler | undefined;
  /** How often the run has used each random number. */
  readonly #uses = new Map<number, number>();
  #hasJitter = false;
  /** After the release, this cancels each timer in the simulator. */
  #cancels: Map<string, () => void> | undefined;

  constructor(run: SystemRun, name: Address) {
    this.#sim = run.sim;
    this.name = name;
    this.members = Object.hasOwn(run.system.actors, name) ? undefined : new HeldMembers(run, this);
  }

  get isReleased(): boolean {
    return this.#cancels !== undefined;
  }

  /** Gives the actor this object as its timers, and the samples as its random numbers. */
  wrap(binding: ActorBinding): ActorBinding {
    const create = binding.definition.driver as (ports: ActorPorts, onStep: StepListener) => Driver;
    const driver = (ports: ActorPorts, onStep: StepListener): Driver => {
      const real = create({ ...ports, timers: this }, onStep);
      return {
        start: (records, now) => {
          real.start(records, now);
          this.members?.onStarted();
        },
        receive: (inputs, now) =>
          real.receive(
            inputs.map((it) => this.#withTimer(it)),
            now,
          ),
      };
    };
    const ports = (given: PortContext) => {
      const context = given as SimPortContext;
      this.#context = context;
      this.startedAt = this.#sim.now;
      this.timers.clear();
      this.#sim.disk(this.name).setFaults(this.#cancels ? {} : { syncMicrosMin: 0 });
      const stream = (name: string): Prng => this.#steered(context.stream(name));
      const own = binding.ports?.({ ...context, stream } as PortContext) ?? {};
      if (this.members === undefined) return own;
      const { host } = own as { readonly host: PartitionHost };
      return { ...own, host: this.members.wrap(host, stream('members')) };
    };
    const definition = { ...binding.definition, driver } as AnyActorDefinition;
    return { ...binding, definition, ports };
  }

  set(name: string, micros: Micros, instance = this.name): void {
    const slack = 1 + (this.#hasJitter ? JITTER_SHARE * micros : 0);
    const mayStartLate = name.startsWith(ATTEMPT_TIMEOUT);
    const timer = { instance, name, due: this.#sim.now + micros, slack, mayStartLate };
    this.timers.set(keyOfTimer(timer), timer);
    if (this.#cancels !== undefined) this.#arm(timer);
  }

  cancel(name: string, instance = this.name): void {
    const key = keyOfTimer({ instance, name });
    this.timers.delete(key);
    this.#cancels?.get(key)?.();
    this.#cancels?.delete(key);
  }

  dueOf(name: string, instance: Address): Micros | undefined {
    return this.timers.get(keyOfTimer({ instance, name }))?.due;
  }

  fire(timer: HeldTimer): void {
    this.cancel(timer.name, timer.instance);
    this.#context?.after(0, () => this.#context?.complete(TIMER_PORT, keyOfTimer(timer)));
  }

  /** Sets the next step's random numbers and choices. Without a sample, the seed decides. */
  steer(sample: Sample | undefined): void {
    this.#sampler = sample && new Sampler(sample);
    this.#hasJitter = false;
  }

  /** Calls `work` with another sample, and then continues with the current one. */
  withSample<T>(sample: Sample | undefined, work: () => T): T {
    const current = this.#sampler;
    this.#sampler = sample && new Sampler(sample);
    try {
      return work();
    } finally {
      this.#sampler = current;
    }
  }

  /** Returns the position that `choose` takes, unless the seed decides. */
  pick(count: number): number | undefined {
    return this.#sampler?.pick(count);
  }

  /** From now on, the timers and stubs proceed by themselves. */
  release(): void {
    this.#cancels = new Map();
    this.steer(undefined);
    if (!this.#sim.actor(this.name).isAlive) return;
    for (const timer of this.timers.values()) this.#arm(timer);
    for (const member of this.members?.stored.keys() ?? []) this.members?.start(member);
    for (const stage of this.stages) if (!stage.isDone && !stage.isAbandoned()) stage.proceed();
  }

  /** Simultaneous events run in random order, so each one fires the timer that is due first. */
  #arm({ instance, name, due }: HeldTimer): void {
    const context = this.#context as SimPortContext;
    const fireDue = (): void => {
      const timers = [...this.timers.values()].filter((it) => it.due <= this.#sim.now);
      for (const timer of timers.sort((a, b) => a.due - b.due)) {
        this.cancel(timer.name, timer.instance);
        context.complete(TIMER_PORT, keyOfTimer(timer));
      }
    };
    const cancel = context.after(Math.max(1, due - this.#sim.now), fireDue);
    this.#cancels?.set(keyOfTimer({ instance, name }), cancel);
  }

  #steered(real: Prng): Prng {
    const seeded = real.uint32.bind(real);
    real.uint32 = (): number => {
      if (this.#sampler === undefined) return seeded();
      // A repeated number gets other low bits, so that no finding relies on two equal ones.
      const number = this.#sampler.uint32();
      const uses = this.#uses.get(number) ?? 0;
      this.#uses.set(number, uses + 1);
      this.#hasJitter ||= uses > 0;
      return number + uses;
    };
    return real;
  }

  #withTimer(input: Input): Input {
    if (input.type !== 'completed' || input.port !== TIMER_PORT) return input;
    const [instance, name] = JSON.parse(input.event as string);
    this.members?.onTimer(instance, name);
    return { type: 'timer', timer: name };
  }
}

function keyOfTimer({ instance, name }: Pick<HeldTimer, 'instance' | 'name'>): string {
  return JSON.stringify([instance, name]);
}
