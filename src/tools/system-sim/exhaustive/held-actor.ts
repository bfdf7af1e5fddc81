/** One actor of a replay. Its timers and stubs wait until the path releases them. */
import type { AnyActorDefinition, Driver, StepListener } from '../../../../actors/define-actor.js';
import type { ActorPorts, Address, Input, Micros, TimersPort } from '../../../../actors/ports.js';
import type { ActorBinding, PortContext } from '../../../runtime/host/binding.js';
import type { Prng } from '../../../runtime/random/prng.js';
import type { SimPortContext } from '../../sim/sim-ports.js';
import type { Simulation } from '../../sim/simulation.js';
import type { StubStage } from '../fault-hooks.js';
import { type Sample, sampledNumber } from './samples.js';

const TIMER_PORT = 'held timer';
/** A changed random number may move a deadline by this share of the delay. */
const JITTER_SHARE = 0.001;

export interface HeldTimer {
  readonly name: string;
  readonly due: Micros;
  /** The path's time for this timer may be off by this much. */
  readonly slack: Micros;
  isReportedLate?: boolean;
}

export interface HeldStage extends StubStage {
  readonly since: Micros;
  isDone: boolean;
}

export class HeldActor implements TimersPort {
  readonly name: Address;
  /** The pending timers, in the order in which they were set. */
  readonly timers = new Map<string, HeldTimer>();
  /** All stages of the actor's stubs so far. */
  readonly stages: HeldStage[] = [];
  /** The time since which the actor's messages no longer leave, because it is about to crash. */
  crashingSince: Micros | undefined;
  readonly #sim: Simulation;
  #context: SimPortContext | undefined;
  #sample: Sample | undefined;
  #numbersInStep = 0;
  /** How often the run has used each random number. */
  readonly #uses = new Map<number, number>();
  #hasJitter = false;
  /** After the release, this cancels each timer in the simulator. */
  #cancels: Map<string, () => void> | undefined;

  constructor(sim: Simulation, name: Address) {
    this.#sim = sim;
    this.name = name;
  }

  /** Gives the actor this object as its timers, and the samples as its random numbers. */
  wrap(binding: ActorBinding): ActorBinding {
    const create = binding.definition.driver as (ports: ActorPorts, onStep: StepListener) => Driver;
    const driver = (ports: ActorPorts, onStep: StepListener): Driver => {
      const real = create({ ...ports, timers: this }, onStep);
      return {
        start: (records, now) => real.start(records, now),
        receive: (inputs, now) => real.receive(inputs.map(withTimer), now),
      };
    };
    const ports = (given: PortContext) => {
      const context = given as SimPortContext;
      this.#context = context;
      this.timers.clear();
      this.#sim.disk(this.name).setFaults(this.#cancels ? {} : { syncMicrosMin: 0 });
      const stream = (name: string): Prng => this.#steered(context.stream(name));
      return binding.ports?.({ ...context, stream } as PortContext) ?? {};
    };
    const definition = { ...binding.definition, driver } as AnyActorDefinition;
    return { ...binding, definition, ports };
  }

  set(name: string, micros: Micros): void {
    const slack = 1 + (this.#hasJitter ? JITTER_SHARE * micros : 0);
    const timer = { name, due: this.#sim.now + micros, slack };
    this.timers.set(name, timer);
    if (this.#cancels !== undefined) this.#arm(timer);
  }

  cancel(name: string): void {
    this.timers.delete(name);
    this.#cancels?.get(name)?.();
    this.#cancels?.delete(name);
  }

  fire({ name }: HeldTimer): void {
    this.cancel(name);
    this.#context?.after(0, () => this.#context?.complete(TIMER_PORT, name));
  }

  /** Sets the random numbers of the next step. Without a sample, they come from the seed. */
  steer(sample: Sample | undefined): void {
    this.#sample = sample;
    this.#numbersInStep = 0;
    this.#hasJitter = false;
  }

  /** From now on, the timers and stubs proceed by themselves. */
  release(): void {
    this.#cancels = new Map();
    this.steer(undefined);
    if (!this.#sim.actor(this.name).isAlive) return;
    for (const timer of this.timers.values()) this.#arm(timer);
    for (const stage of this.stages) if (!stage.isDone && !stage.isAbandoned()) stage.proceed();
  }

  /** Simultaneous events run in random order, so each one fires the timer that is due first. */
  #arm({ name, due }: HeldTimer): void {
    const context = this.#context as SimPortContext;
    const fireDue = (): void => {
      const timers = [...this.timers.values()].filter((it) => it.due <= this.#sim.now);
      for (const timer of timers.sort((a, b) => a.due - b.due)) {
        this.cancel(timer.name);
        context.complete(TIMER_PORT, timer.name);
      }
    };
    this.#cancels?.set(name, context.after(Math.max(1, due - this.#sim.now), fireDue));
  }

  #steered(real: Prng): Prng {
    const seeded = real.uint32.bind(real);
    real.uint32 = (): number => {
      if (this.#sample === undefined) return seeded();
      // A repeated number gets other low bits, so that no finding relies on two equal ones.
      const number = sampledNumber(this.#sample, this.#numbersInStep++);
      const uses = this.#uses.get(number) ?? 0;
      this.#uses.set(number, uses + 1);
      this.#hasJitter ||= uses > 0;
      return number + uses;
    };
    return real;
  }
}

function withTimer(input: Input): Input {
  const isTimer = input.type === 'completed' && input.port === TIMER_PORT;
  return isTimer ? { type: 'timer', timer: input.event as string } : input;
}
