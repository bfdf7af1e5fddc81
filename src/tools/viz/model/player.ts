/**
 * Plays back a simulated run. The simulation only moves forward, but the view can show any moment
 * so far. An action in the past forks the run: the simulation is repeated up to that moment from
 * its seed and earlier actions, and all later events are discarded.
 */

import type { Micros } from '../../../../actors/ports.js';
import { plural } from '../../../runtime/support/counts.js';
import type { TraceHeader } from '../../../runtime/trace/record.js';
import { reliableNamesOf } from '../../../services/system/messaging/link-kind.js';
import { labOf } from '../../labs/course.js';
import type { LabTest } from '../../labs/lab-test.js';
import type { PicturedRun } from '../../sim/pictures.js';
import {
  type DrivenRun,
  type Histories,
  type SessionOptions,
  type SimAction,
  SimulationSession,
} from '../../sim-api/index.js';
import { USER_SYSTEM } from './describer.js';
import type { Mark, MarkKind } from './marks.js';
import { type ActionType, Playback } from './playback.js';
import {
  isOwnScenario,
  isSystemScenario,
  loadedRaft,
  loadedSystem,
  SYSTEM,
  scenarioOf,
  testOf,
} from './scenarios.js';
import type { ControlledRun } from './system-controls.js';
import { isAnswer, type Question, withQuestion } from './user-choices.js';

/** The options that define a run, apart from the user's actions. */
export type Setup = Pick<
  SessionOptions,
  'seed' | 'nodes' | 'bug' | 'settings' | 'isCalm' | 'durationMicros' | 'order' | 'keep' | 'variant'
> & { readonly scenario: string };

/** The run that the visualizer shows by default. */
export const DEFAULT_SETUP: Setup = { scenario: 'raft-lab', seed: '7', nodes: 5, isCalm: true };

/** Like `DEFAULT_SETUP`, but on the user's own Raft or system if the page has one. */
export function initialSetup(): Setup {
  if (loadedSystem()) return { scenario: SYSTEM.calm, seed: DEFAULT_SETUP.seed, isCalm: true };
  const own = loadedRaft()?.freeRun;
  return own ? { ...DEFAULT_SETUP, scenario: own.name, nodes: own.defaultNodes } : DEFAULT_SETUP;
}

export const NEVER_LOST = "This message arrives exactly once. To drop it, add 'lossy: true'.";

const AFTER_VIOLATION =
  'The run has stopped at a violation. Step back to before it, or start a new run.';

/** A run stops at this many events, to bound the browser's memory use. */
const EVENTS_MAX = 600_000;
/** A longer wait is a deadline for a person, and not the timeout of a protocol. */
const PROTOCOL_WAIT_MICROS = 60_000_000;
/** The number of simulator steps between two calls of `isLate`. */
const SLICE_EVENTS = 200;
/** How much simulated time a jump or a step may run in search of its next mark or event. */
const JUMP_MICROS = 120_000_000;

export class Player extends Playback {
  readonly setup: Setup;
  /** The lab test that this run executes, if any. */
  readonly test: LabTest | undefined;
  #session: SimulationSession;
  /** The position at which each action was applied. */
  #actionPositions: number[] = [];
  #question: Question | undefined;

  /**
   * If `driven` is given, replays its actions and seeks to its end. Throws the same errors as the
   * `SimulationSession` constructor.
   */
  constructor(setup: Setup, driven?: DrivenRun) {
    super();
    this.setup = setup;
    this.test = testOf(setup.scenario);
    if (isSystemScenario(setup.scenario)) {
      this.recording.describer = USER_SYSTEM;
      const reliable = reliableNamesOf(loadedSystem()?.definition ?? { actors: {} });
      for (const name of reliable) this.recording.flights.reliableActors.add(name);
    }
    this.#session = this.#open();
    if (driven !== undefined) this.#drive(driven);
    this.toEnd();
  }

  get session(): SimulationSession {
    return this.#session;
  }

  override get endTime(): Micros {
    return this.#session.now;
  }

  override get nextAt(): Micros | undefined {
    return super.nextAt ?? (this.isOver ? undefined : this.#nextStepAt());
  }

  override get isOver(): boolean {
    return this.hasStopped || this.#hasFinished;
  }

  /** Like `isOver`, but false for a user's system that an action can continue. */
  get hasStopped(): boolean {
    return this.#session.phase === 'over' || this.recording.length >= EVENTS_MAX;
  }

  /** The call of `choose` for which the run waits at its end. */
  get question(): Question | undefined {
    return this.#question;
  }

  /** While the user plays the application, no long wait passes by itself. */
  override get unattendedMicros(): Micros {
    if (this.#controls.hasSentEvent?.()) return 0;
    // With random faults, the search plays the application.
    if (this.setup.scenario !== SYSTEM.calm) return Infinity;
    return loadedSystem()?.definition.requests === undefined ? PROTOCOL_WAIT_MICROS : 0;
  }

  get #controls(): ControlledRun {
    return this.#session.run;
  }

  get #hasFinished(): boolean {
    return this.#controls.hasFinished?.() === true && this.#session.actions.length === 0;
  }

  /** Explains why the run cannot continue. Undefined if it can. */
  get endReason(): string | undefined {
    if (!this.isOver) return undefined;
    if (this.#session.phase === 'over' || this.#hasFinished) {
      const hasPassed = this.test !== undefined && this.#session.violations.length === 0;
      return hasPassed ? 'The test passed.' : 'The run is over: its scenario has finished.';
    }
    const limit = EVENTS_MAX.toLocaleString('en-US');
    return `The run stopped at the limit of ${limit} events, to bound the browser’s memory use.`;
  }

  override get title(): string {
    const { scenario, seed, isCalm, bug, keep } = this.setup;
    const faults = isCalm === true ? '' : ` · ${keep === undefined ? 'faults on' : 'shrunk'}`;
    if (isSystemScenario(scenario)) return `${loadedSystem()?.name} · seed ${seed}${faults}`;
    const extra = bug === undefined ? '' : ' · injected bug';
    if (this.test) return `Lab ${labOf(this.test).id} · ${this.test.name} · seed ${seed}${extra}`;
    const name = isOwnScenario(scenario) ? loadedRaft()?.name : scenario;
    const size = plural(this.#session.nodes, scenario.startsWith('shards') ? 'group' : 'node');
    return `${name} · seed ${seed} · ${size}${faults}${extra}`;
  }

  override get header(): TraceHeader {
    return this.#session.header;
  }

  override get histories(): Histories | undefined {
    return this.#session.run.histories?.();
  }

  override refusalOf(action: ActionType): string | undefined {
    if (this.test) return 'The test’s script controls this run.';
    const isRefused = action === 'ask' && this.#session.run.ask === undefined;
    return isRefused ? 'This scenario does not accept requests.' : undefined;
  }

  /**
   * Advances playback by `micros`. Stops early, between two events, if `isLate` (called
   * periodically) or `shouldStop` (called after each simulator step) returns true.
   */
  override advance(micros: Micros, isLate?: () => boolean, shouldStop?: () => boolean): void {
    const until = Math.round(this.time + micros);
    // A paced run advances from event to event, so it also runs the events that are due now.
    if (until < this.#session.now || (until === this.#session.now && !this.isPaced)) {
      this.seek(until);
      return;
    }
    this.toEnd();
    this.#runUntil(until, isLate, shouldStop);
    this.toEnd();
  }

  override stepForward(): boolean {
    // After its job has ended, a scenario's own timers run forever without an event.
    const limit = this.isPaced ? Infinity : this.#session.now + JUMP_MICROS;
    while (this.position >= this.recording.length && this.#session.now < limit)
      if (!this.extend()) break;
    return super.stepForward();
  }

  /** Jumps to the next mark of this kind, running the simulation further if necessary. */
  override jumpForward(kind: MarkKind): Mark | undefined {
    // A run of the search ends after a number of steps, however long its timeouts are.
    const endsByItself = () =>
      this.setup.scenario === SYSTEM.search && !this.#controls.hasFinished?.();
    const limit = this.#session.now + JUMP_MICROS;
    const { marks } = this.recording;
    let searched = this.position;
    while (marks.after(searched, kind) === undefined) {
      if (this.#session.now >= limit && !endsByItself()) break;
      searched = this.recording.length;
      if (!this.extend()) break;
    }
    return super.jumpForward(kind);
  }

  /** Applies an action at the moment shown, which becomes the end of the run. */
  override act(action: SimAction): void {
    const { flights } = this.recording;
    const dropped = action.type === 'dropMessage' && flights.find(action.message, this.position);
    if (dropped && flights.isReliable(dropped)) throw new RangeError(NEVER_LOST);
    if (!this.isAtEnd) this.fork();
    if (this.isPaced && this.hasStopped) {
      throw new RangeError(this.#session.violations.length > 0 ? AFTER_VIOLATION : this.endReason);
    }
    if (!isAnswer(action)) this.#discardAnswers();
    this.#act(isAnswer(action) ? withQuestion(action, this.#question) : action);
    this.#question = undefined;
    this.toEnd();
  }

  /** Discards everything after the moment shown, by repeating the simulation up to it. */
  fork(): void {
    const { recording, time, position } = this;
    const step = recording.stepOf(position);
    const actions = this.#session.actions.filter((_, at) => {
      return (this.#actionPositions[at] as number) < position;
    });
    // The events of a discarded action count toward the simulator step before that action.
    const discardedFrom = this.#actionPositions[actions.length] ?? recording.length;
    this.#rewind(actions, step, Math.min(recording.endOfStep(step), discardedFrom));
    // Run the simulator steps up to the time shown. They record no trace events.
    if (time > this.#session.now) this.#session.runUntil(time - 1);
    if (time > this.#session.now) this.#session.goTo(this.#session.steps, time);
    this.#recordUntraced();
    this.toEnd();
  }

  /** Replaces the run with another one of the same setup, and seeks to its end. */
  restore(driven: DrivenRun): void {
    this.seekPosition(0);
    this.fork();
    this.#drive(driven);
    this.toEnd();
  }

  /** Runs the simulation a little further, for a step or a jump. Returns false if it cannot. */
  protected extend(): boolean {
    return !this.isOver && this.#stepOrAsk();
  }

  /**
   * Discards the answers for the next step, because another action can cancel that step. A reload
   * would otherwise give those answers to a later question.
   */
  #discardAnswers(): void {
    const { actions, steps, now } = this.#session;
    const first = actions.findIndex(({ step, action }) => step === steps && isAnswer(action));
    if (first < 0) return;
    this.#rewind(actions.slice(0, first), steps, this.#actionPositions[first] as number);
    this.#session.goTo(steps, now);
    this.toEnd();
  }

  /** Repeats the simulation with these actions up to `step`, and keeps `length` recorded events. */
  #rewind(actions: DrivenRun['actions'], step: number, length: number): void {
    const { recording } = this;
    recording.isMuted = true;
    this.#session = this.#open();
    for (const placed of actions) {
      this.#session.goTo(placed.step, placed.at);
      this.#session.act(placed.action);
    }
    this.#session.goTo(step, this.#session.now);
    recording.truncate(length);
    this.#actionPositions.length = actions.length;
    this.#question = undefined;
    recording.isMuted = false;
  }

  #open(): SimulationSession {
    const { recording } = this;
    const watch: SessionOptions['watch'] = (sim) => recording.watch(sim);
    const name = this.setup.scenario;
    const scenario = this.test || isOwnScenario(name) ? scenarioOf(name) : name;
    const session = new SimulationSession({ ...this.setup, scenario, recorder: recording, watch });
    this.#recordUntraced(session);
    return session;
  }

  #drive({ actions, end }: DrivenRun): void {
    for (const placed of actions) {
      this.#goTo(placed.step, placed.at);
      this.#act(placed.action);
    }
    this.#goTo(end.step, end.at);
  }

  #goTo(step: number, at: Micros): void {
    while (this.#session.steps < step && this.#step());
    // The release that made a link may have needed fewer steps to reach the same time.
    while (!this.hasStopped && (this.#session.nextAt() ?? at) < at && this.#step());
    this.#session.goTo(step, at);
  }

  #act(action: SimAction): void {
    const before = this.recording.length;
    this.#session.act(action);
    this.#actionPositions.push(before);
    this.#recordUntraced();
  }

  /** Undefined if the simulation has nothing to do, or waits for the user's answer. */
  #nextStepAt(): Micros | undefined {
    const at = this.#session.nextAt();
    return at === Infinity || this.#question !== undefined ? undefined : at;
  }

  /** Takes a step. If a stub needs the user's choice in that step, stops just before it instead. */
  #stepOrAsk(): boolean {
    const { steps, actions } = this.#session;
    const { length } = this.recording;
    const goesOn = this.#step();
    const question = this.#session.steps > steps ? this.#controls.unanswered?.() : undefined;
    if (question === undefined) return goesOn;
    const { now } = this.#session;
    this.#rewind(actions, steps, length);
    this.#session.goTo(steps, now);
    this.#question = question;
    this.toEnd();
    return false;
  }

  #step(): boolean {
    // A step without an event would end the run, but a restart can still wake an idle system.
    if (this.isPaced && this.#nextStepAt() === undefined) return false;
    const goesOn = this.#session.step();
    this.#recordUntraced();
    return goesOn;
  }

  /** Records the state that changes without a trace event: link faults, checks, data and shards. */
  #recordUntraced(session = this.#session): void {
    const { checks, isMuted } = this.recording;
    const controls: ControlledRun | undefined = isMuted ? undefined : session.run;
    const states = controls?.checkStates?.();
    if (states && JSON.stringify(states) !== JSON.stringify(checks.last)) {
      checks.set(this.recording.length, states);
    }
    const letters = controls?.deadLetters?.();
    if (letters?.size) this.recording.deadLetters.set(this.recording.length, new Map(letters));
    this.recording.recordLinks();
    this.recording.noteData(session.run.data?.());
    this.recording.notePicture((session.run as PicturedRun).picture?.());
    const shards = session.run.shards?.();
    if (shards !== undefined) this.recording.noteShards(shards);
  }

  #runUntil(until: Micros, isLate?: () => boolean, shouldStop?: () => boolean): void {
    const session = this.#session;
    if (shouldStop?.()) return;
    for (let left = SLICE_EVENTS; !this.isOver && this.#question === undefined; left--) {
      const next = session.nextAt();
      if (next === undefined || next > until) {
        session.runUntil(until);
        return;
      }
      this.#stepOrAsk();
      this.show(this.recording.length, this.time);
      if (shouldStop?.()) return;
      if (left > 0) continue;
      if (isLate?.()) return;
      left = SLICE_EVENTS;
    }
  }
}
