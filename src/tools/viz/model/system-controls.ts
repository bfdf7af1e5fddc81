/** Lets the playground act on a simulated system, and read the state of its checks. */
import type { AnyEventObject, AnyMachineSnapshot } from 'xstate';
import type { Observation } from '../../../../actors/actor.js';
import type { Address, Envelope, Micros } from '../../../../actors/ports.js';
import { messageOf } from '../../../runtime/support/errors.js';
import { childTableOf, ROOT } from '../../../services/system/child-table.js';
import type { SystemDefinition } from '../../../services/system/define.js';
import {
  APPLICATION,
  memberAddress,
  memberOf,
  outgoing,
} from '../../../services/system/messaging/addresses.js';
import { encodeMessage } from '../../../services/system/messaging/messages.js';
import { requestsOf } from '../../../services/system/requests.js';
import type { Effect } from '../../../services/system/stepping/stepper.js';
import type { Scenario, ScenarioRequest, ScenarioRun } from '../../sim/scenario.js';
import type { Endpoint, Simulation } from '../../sim/simulation.js';
import { simulatedNames } from '../../system-sim/families.js';
import { isIdle } from '../../system-sim/recovery.js';
import type { SystemScenarioRun } from '../../system-sim/scenario.js';
import type { StubRun } from '../../system-sim/stubs.js';
import { childAddress, machinePathOf } from '../live/child-states.js';
import {
  CREATE_TYPE,
  eventOf,
  forChild,
  inputFor,
  inputsOf,
  shownEventOf,
} from '../live/system-requests.js';
import { type Asker, type Question, UserChoices } from './user-choices.js';

export interface CheckState {
  /** For example `invariant`, or `sometimes retries`. */
  readonly name: string;
  /** A `pending` check may still pass. `stuck` is `eventually` when nothing is left to do. */
  readonly status: 'holds' | 'pending' | 'violated' | 'stuck';
  /** Why the check does not hold. */
  readonly problem?: string | undefined;
}

export interface ControlledRun extends ScenarioRun {
  checkStates?(): CheckState[];
  /** The number of dead letters of each actor and family that has any. */
  deadLetters?(): ReadonlyMap<string, number>;
  /** The question of the latest step, if the seed had to answer it for the user. */
  unanswered?(): Question | undefined;
  hasSentEvent?(): boolean;
  /** Whether the search would have ended the run by now. */
  hasFinished?(): boolean;
}

/**
 * `scenario` must come from `system-sim/scenario.ts`. Its run stays open after it has reached its
 * goal, so that the user can still send events.
 */
export function withControls(scenario: Scenario, system: SystemDefinition): Scenario {
  return {
    ...scenario,
    start: (world): ControlledRun => {
      const choices = new UserChoices(world.sim);
      const requests = new SimulatedRequests(world.sim, system, choices);
      const run = scenario.start(world) as SystemScenarioRun;
      run.simulated.onStep = (name, step) => requests.noteStep(name, step);
      run.simulated.stubs.chooser = (call, options) =>
        requests.hasSentEvent ? choices.pick(requests.askerOf(call), options) : undefined;
      let hasFinished = false;
      return {
        ...run,
        livenessMicros: Infinity,
        isDone: () => {
          hasFinished ||= run.isDone();
          return false;
        },
        hasFinished: () => hasFinished,
        hasSentEvent: () => requests.hasSentEvent,
        ask: (request) => requests.perform(request),
        checkStates: () => checkStatesOf(world.sim, system, run),
        deadLetters: () => run.simulated.queues.deadLetters,
        unanswered: () => choices.unanswered,
      };
    },
  };
}

function checkStatesOf(
  sim: Simulation,
  system: SystemDefinition,
  run: SystemScenarioRun,
): CheckState[] {
  const { checks, linearizability, queues } = run.simulated;
  // A paused actor may have messages in its mailbox, and its timers are not scheduled.
  const isOver = isIdle(sim) && !sim.actorNames().some((name) => sim.actor(name).isPaused);
  // A long history is checked only now and then, so its end may be unchecked.
  if (isOver) linearizability?.check();
  const [violation] = sim.violations;
  const states: CheckState[] = [];
  for (const name of ['invariant', 'linearizable', 'eventually'] as const) {
    if (system[name] === undefined) continue;
    const problem = name === 'eventually' ? checks.problemOf(name) : undefined;
    // A reliable message may wait for a restart, or for the end of a cut.
    const isStuck = isOver && violation === undefined && !queues.hasMessages;
    if (violation?.invariant === name) states.push({ name, status: 'violated' });
    else if (problem === undefined) states.push({ name, status: 'holds' });
    else states.push({ name, status: isStuck ? 'stuck' : 'pending', problem });
  }
  for (const name of Object.keys(system.sometimes ?? {})) {
    states.push({
      name: `sometimes ${name}`,
      status: checks.reached.has(name) ? 'holds' : 'pending',
    });
  }
  return states;
}

/** Performs a `SystemRequest`. An impossible one throws a RangeError, and changes nothing. */
class SimulatedRequests {
  readonly #sim: Simulation;
  readonly #system: SystemDefinition;
  readonly #choices: UserChoices;
  /** The messages by their numbers. The playground's limit on events bounds them. */
  readonly #sent: Envelope[] = [];
  /** The latest snapshot of each member. */
  readonly #members = new Map<Address, AnyMachineSnapshot>();
  /** The time of the user's last event for each actor and member. */
  readonly #sentAt = new Map<Address, Micros>();
  /** That time at the first attempt of each invoke, by its idempotency key. */
  readonly #causes = new Map<string | undefined, Micros | undefined>();
  /** The first event creates it, so that a run without one is the same as in the search. */
  #application: Endpoint | undefined;

  constructor(sim: Simulation, system: SystemDefinition, choices: UserChoices) {
    this.#sim = sim;
    this.#choices = choices;
    this.#system = system;
    sim.watchSends((envelope) => this.#sent.push(envelope));
  }

  get hasSentEvent(): boolean {
    return this.#application !== undefined;
  }

  noteStep(name: Address, { after, effects }: Observation): void {
    if (memberOf(name) !== undefined) this.#members.set(name, after as AnyMachineSnapshot);
    for (const effect of effects as readonly Effect[]) {
      if (effect.type !== 'invoke' || this.#causes.has(effect.invoke.key)) continue;
      this.#causes.set(effect.invoke.key, this.#sentAt.get(name));
    }
  }

  askerOf({ name, invoke, stub }: StubRun): Asker {
    const root = this.#snapshotOf(name);
    const job = childTableOf(root)?.byNumber.get(invoke.child ?? ROOT);
    // An abandoned promise can still run, and another child may have its number by then.
    const path = root && job?.ref.id === invoke.id ? machinePathOf(root, job) : undefined;
    const { key, attempt = 1 } = invoke;
    const caller = childAddress(name, path);
    return { caller, stub: stub.name, cause: this.#causes.get(key), attempt };
  }

  #snapshotOf(name: Address): AnyMachineSnapshot | undefined {
    if (memberOf(name) !== undefined) return this.#members.get(name);
    return this.#sim.actor(name).isAlive
      ? (this.#sim.state(name) as AnyMachineSnapshot)
      : undefined;
  }

  perform(request: ScenarioRequest): void {
    if (request.type === 'send' || request.type === 'request') this.#send(request);
    else if (request.type === 'timeout') this.#fireTimer(String(request['actor']));
    else if (request.type === 'choose') this.#choices.answer(Number(request['option']));
    else if (request.type === 'duplicate') this.#duplicate(Number(request['message']));
    else throw new RangeError(`a simulated system does not support '${request.type}'`);
  }

  #send(request: ScenarioRequest): void {
    const { name } = this.#sim.actor(String(request['actor']));
    const names = simulatedNames(this.#system);
    let message: ReturnType<typeof outgoing>;
    try {
      const to = names.families.has(name) ? memberAddress(name, String(request['key'])) : name;
      const { child } = request;
      const given = request.type === 'send' ? eventOf(request) : this.#listed(request);
      const event = child === undefined ? given : forChild(this.#snapshotOf(to), child, given);
      const input = inputFor(inputsOf(requestsOf(this.#system)), name, event);
      const kind = event.type === CREATE_TYPE && to !== name ? 'create' : 'event';
      const body = encodeMessage(kind, event, { isStrict: false, mayCreate: true, input });
      message = outgoing(names, { from: APPLICATION, to }, body);
      this.#sentAt.set(to, this.#sim.now);
    } catch (cause) {
      throw new RangeError(messageOf(cause), { cause });
    }
    this.#application ??= this.#sim.endpoint(APPLICATION, () => {});
    this.#application.send(message);
  }

  /** The event itself is not in the request, because JSON may not be able to hold its fields. */
  #listed({ actor, event: type }: ScenarioRequest): AnyEventObject {
    const found = requestsOf(this.#system).find(
      (it) => it.name === actor && shownEventOf(it).type === type,
    );
    if (found === undefined) throw new RangeError(`'requests' has no '${type}' for ${actor}`);
    return shownEventOf(found);
  }

  #fireTimer(name: string): void {
    const actor = this.#sim.actor(name);
    const micros = actor.nextTimerMicros;
    if (micros === undefined) throw new RangeError(`${name} has no pending timer.`);
    actor.jumpClock(micros);
    // The recording reads the actor's clock at this event.
    this.#sim.kernel.record(name, { type: 'fault', fault: 'skips to its next timer' });
  }

  #duplicate(message: number): void {
    const envelope = this.#sent[message];
    if (envelope === undefined) throw new RangeError(`message ${message} has not been sent`);
    if (this.#sim.isReliable(envelope)) {
      throw new RangeError(
        "This message arrives exactly once. To duplicate it, add 'lossy: true'.",
      );
    }
    this.#sim.kernel.record('', { type: 'fault', fault: `message ${message} is duplicated` });
    this.#sim.resend(envelope);
  }
}
