/** Replays a failing run, and explains it with a short sequence diagram and a closing sentence. */
import type { Observation } from '../../../../actors/actor.js';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Address, Micros } from '../../../../actors/ports.js';
import type { JobSnapshot } from '../../../../machines/mapreduce/invariants.js';
import type { RaftSnapshot } from '../../../../machines/raft/invariants.js';
import type { Recorder, TraceBody } from '../../../runtime/trace/record.js';
import { type Choice, millis } from '../choices.js';
import { invariantName } from '../invariants.js';
import type { Narrator, Violation } from '../kernel.js';
import { PreparedRun, type RunOptions } from '../prepared-run.js';
import type { Simulation } from '../simulation.js';
import {
  type Description,
  drawDiagram,
  fitted,
  type Row,
  rankRows,
  symbolLegend,
  WEIGHT,
} from './diagram.js';
import { type Focus, focusOf, subjectsOf } from './focus.js';
import { relevantJobRows } from './mapreduce-rows.js';
import {
  ATTEMPTS_LEGEND,
  describeCoordinatorStep,
  describeWorkerStep,
  jobText,
} from './mapreduce-step.js';
import { glossaryOf, isRaftState, paperRole, raftLegend, stateText } from './raft-state.js';
import { describeRaftStep, type RaftStep } from './raft-step.js';

const LINES_MAX = 40;
/** The story ends with the states of at most this many nodes. */
const STATES_MAX = 5;
/** A message that took longer than this is shown with its age. */
const LATE_MICROS = 20_000;
const LINKS_SHOWN = 8;
/** A longer row or violation loses its middle, because the outcome is usually at the end. */
const ROW_CHARS = 400;
const VIOLATION_CHARS = 1000;

export interface Story {
  readonly lines: readonly string[];
  readonly violation: Violation;
}

/** Returns undefined if the run does not fail. */
export function storyOf(options: RunOptions): Story | undefined {
  // The violation determines which steps matter, so a first run finds it.
  const first = new PreparedRun({ ...options, recorder: undefined, isOpen: false });
  const expected = first.runToViolation();
  if (expected === undefined) return undefined;
  const recorder = new StoryRecorder(focusOf(first.scenario.name, expected), expected.step);
  const watch = (sim: Simulation): void => recorder.watch(sim);
  const prepared = new PreparedRun({ ...options, recorder, isOpen: false, watch });
  const violation = prepared.runToViolation();
  return violation && { violation, lines: recorder.lines(violation) };
}

class StoryRecorder implements Recorder, Narrator {
  #sim!: Simulation;
  readonly #focus: Focus;
  /** The number of the event that causes the violation. */
  readonly #finalStep: number;
  readonly #rows: Row[] = [];
  /** The text of the last row, and how often it has occurred at that instant. */
  #repeated = { text: '', count: 0 };
  /** The number of steps that have no row. */
  #omitted = 0;
  #job: JobSnapshot | undefined;
  #hasWorkers = false;
  /** The descriptions of the workers' heartbeats. A heartbeat without news gets no row. */
  readonly #heartbeats = new Set<string>();
  /** The last state of each Raft node, even if it is down. */
  readonly #states = new Map<Address, RaftSnapshot>();
  readonly #sentAt = new Map<number, Micros>();
  /** For each link, the send times of the messages that arrived for the receiver's latest turn. */
  readonly #arrived = new Map<string, { readonly sentAt: Micros[]; isHandled?: true }>();
  /** When each heartbeat round was first sent, by leader, term and round. */
  readonly #roundSentAt = new Map<string, Micros>();
  #networkChanges = 0;
  #cutLinks = '';
  #isOver = false;

  constructor(focus: Focus, finalStep: number) {
    this.#focus = focus;
    this.#finalStep = finalStep;
  }

  watch(sim: Simulation): void {
    this.#sim = sim;
    sim.kernel.narrator = this;
    sim.kernel.choices.watcher = (choice) => this.#chosen(choice);
  }

  record(at: Micros, actor: Address, body: TraceBody): void {
    if (body.type === 'send') this.#sentAt.set(body.message, at);
    else if (body.type === 'deliver') {
      const link = `${body.from} ${actor}`;
      if (this.#arrived.get(link)?.isHandled) this.#arrived.delete(link);
      const { sentAt } = getOrAdd(this.#arrived, link, () => ({ sentAt: [] }));
      sentAt.push(this.#sentAt.get(body.message) ?? at);
    } else if (body.type === 'exit') {
      const state = this.#states.get(actor);
      const how = body.reason === 'stopped' ? 'stops' : 'crashes';
      const why =
        body.error === undefined ? '' : ` (${body.error.replace(/^(the disk failed):.*/s, '$1')})`;
      this.#add(
        actor,
        'X',
        `${how}${why}${state ? ` as ${this.#stateText(state)}` : ''}`,
        WEIGHT.fault,
      );
    } else if (body.type === 'restart' && this.#isFinal) {
      this.#add(actor, '*', 'reads its disk', WEIGHT.routine);
    } else if (body.type === 'resume') this.#add(actor, '*', 'resumes', WEIGHT.major);
    else if (body.type === 'fault' && body.fault === 'healed') {
      if (!this.#rows.some(({ symbol }) => symbol === '!')) return;
      this.#add('', '', 'fault injection ends, and the system must recover', WEIGHT.fault);
    } else if (body.type === 'violation') this.#isOver = true;
  }

  say(actor: Address, text: string, from?: Address): void {
    this.#add(actor, '*', text, WEIGHT.major, from);
  }

  step(actor: Address, step: Observation): void {
    const { before, event, after } = step;
    if (this.#isOver) return;
    const state = isRaftState(after) ? after : undefined;
    const symbol = state
      ? paperRole(state).charAt(0).toUpperCase() + state.context.currentTerm
      : '*';
    if (state !== undefined) this.#states.set(actor, state);
    if (before === undefined) {
      const { incarnation } = this.#sim.actor(actor);
      const text = state
        ? `restarts as ${this.#stateText(state)}`
        : `restarts as incarnation ${incarnation}`;
      if (incarnation > 1) this.#add(actor, symbol, text, WEIGHT.fault);
      return;
    }
    const { from } = event as { from?: Address };
    const row = state
      ? this.#describeRaft(actor, step as unknown as RaftStep, from)
      : this.#describeOther(step);
    if (row === undefined) this.#omitted++;
    else this.#add(actor, symbol, row.text, row.weight, row.from ?? from);
  }

  lines({ invariant, detail, atMicros }: Violation): string[] {
    const actors = this.#sim.actorNames();
    const named = [...new Set(this.#rows.map(({ actor }) => actor))].filter(Boolean).sort();
    const words = detail.split(/[^\w@-]+/);
    const suspects = named.filter((name) => words.includes(name));
    const faults = this.#rows.filter(({ symbol }) => symbol === '!').map(({ text }) => text);
    const problem = detail.replace(/; last commits: .*/s, '');
    const subjects = new Set([problem, ...faults].flatMap(subjectsOf));
    for (const name of [...named, ...this.#sim.names()]) subjects.delete(name);
    const sentence = oneLine(detail, VIOLATION_CHARS)
      .replace(/(?<=^|stopped: )[SL]\d+b?: |\.$/g, '')
      .replace(/\b(\d{4,}) µs/g, (_, micros) => `${micros / 1000} ms`);
    const end = [
      ...this.#finalStates(suspects),
      `Violation of "${invariantName(invariant)}" at ${millis(atMicros)}: ${sentence}.`,
    ].flatMap((it) => fitted(it));
    const relevant = this.#hasWorkers
      ? relevantJobRows(this.#rows, problem, this.#focus)
      : this.#rows;
    const ranked = rankRows(relevant, suspects, subjects);
    // The columns, the legend and the line breaks all depend on which rows are shown.
    for (let count = LINES_MAX; ; count--) {
      const shown = new Set(ranked.slice(0, count));
      const rows = relevant.filter((it) => shown.has(it));
      const [heading, ...diagram] = drawDiagram(rows, actors.length > 0 ? actors : named);
      const share = `(${rows.length} of ${this.#rows.length + this.#omitted} steps)`;
      const legend = this.#legend([...rows.map(({ text }) => text), ...end]);
      const lines = [...legend, ...symbolLegend(rows), `${heading}   ${share}`, ...diagram, ...end];
      if (lines.length <= LINES_MAX || count === 0) return lines;
    }
  }

  #legend(texts: readonly string[]): string[] {
    const [raft] = this.#states.values();
    return [
      ...(this.#hasWorkers ? [ATTEMPTS_LEGEND] : []),
      ...(raft ? [...raftLegend(raft.context.options, this.#focus), ...glossaryOf(texts)] : []),
    ];
  }

  #finalStates(suspects: readonly Address[]): string[] {
    if (this.#job !== undefined) return [`coordinator ends with ${jobText(this.#job.context)}`];
    if (!this.#focus.replication) return [];
    return [...this.#states]
      .sort(([a], [b]) => Number(suspects.includes(b)) - Number(suspects.includes(a)))
      .slice(0, STATES_MAX)
      .map(([name, state]) => {
        const status = this.#sim.actor(name).isAlive ? 'ends as' : 'is down, and was';
        return `${name} ${status} ${stateText(state)}`;
      })
      .sort();
  }

  #stateText(state: RaftSnapshot): string {
    return this.#focus.replication ? stateText(state) : paperRole(state);
  }

  get #isFinal(): boolean {
    return this.#sim.kernel.steps === this.#finalStep;
  }

  #describeOther(step: Observation): Description | undefined {
    const { context } = step.after as { context?: object };
    const has = (...fields: string[]): boolean => fields.every((it) => it in Object(context));
    if (has('mapsDone', 'tally')) {
      this.#job = step.after as JobSnapshot;
      const row = describeCoordinatorStep(step, this.#focus);
      if (row === undefined || step.event.type !== 'progressReported') return row;
      if (this.#heartbeats.has(row.text)) return undefined;
      this.#heartbeats.add(row.text);
      return row;
    }
    if (has('assignment', 'coordinator', 'isBeatOut')) {
      this.#hasWorkers = true;
      return describeWorkerStep(step);
    }
    const row = describeStep(step);
    const isIdleSync = step.event.type === 'persisted' && row.weight === WEIGHT.routine;
    return isIdleSync && !this.#focus.syncs && !this.#isFinal ? undefined : row;
  }

  #describeRaft(actor: Address, step: RaftStep, from: Address | undefined) {
    const { event, effects } = step;
    const keyOf = (it: { term: number; round: number }) => `${actor} ${it.term} ${it.round}`;
    const sentAt = event.type === 'appendResult' ? this.#roundSentAt.get(keyOf(event)) : undefined;
    for (const it of effects) {
      if (it.type === 'replicate') getOrAdd(this.#roundSentAt, keyOf(it), () => this.#sim.now);
    }
    const delay = this.#delayOf(`${from} ${actor}`);
    return describeRaftStep(step, {
      focus: this.#focus,
      isFinal: this.#isFinal,
      delay,
      roundSentAt: sentAt,
    });
  }

  #chosen({ kind, actor, text }: Choice): void {
    if (kind === 'fault') this.#add(actor, '!', text, WEIGHT.fault);
    else if (text !== '') this.#add(actor, '*', text, WEIGHT.major);
  }

  #add(actor: Address, symbol: string, what: string, weight: number, from?: Address): void {
    if (this.#isOver) return;
    const once = (symbol === '!' ? 'FAULT: ' : '') + oneLine(`${actor} ${what}`, ROW_CHARS);
    const last = this.#rows.at(-1);
    const isRepeat =
      once === this.#repeated.text && last?.atMicros === this.#sim.now && last.from === from;
    this.#repeated = { text: once, count: isRepeat ? this.#repeated.count + 1 : 1 };
    if (isRepeat) this.#rows.pop();
    const text = isRepeat ? `${once} (${this.#repeated.count} times)` : once;
    this.#rows.push({ atMicros: this.#sim.now, actor, from, symbol, text, weight });
  }

  /** A turn can merge several messages, so this gives the range of their send times. */
  #delayOf(link: string): string {
    const arrived = this.#arrived.get(link);
    if (arrived === undefined) return '';
    arrived.isHandled = true;
    const [first, last] = [Math.min(...arrived.sentAt), Math.max(...arrived.sentAt)];
    if (this.#sim.now - first < LATE_MICROS) return '';
    return `, sent at ${[...new Set([millis(first), millis(last)])].join(' to ')}`;
  }

  /** The network records no trace events, so this method compares its links. */
  afterEvent(): void {
    const { network } = this.#sim;
    if (network.changes === this.#networkChanges) return;
    this.#networkChanges = network.changes;
    const names = this.#sim.names();
    const cut = names.flatMap((a, at) => {
      return names.slice(at + 1).flatMap((b) => {
        if (network.isUp(a, b)) return network.isUp(b, a) ? [] : [`${b}->${a}`];
        return [network.isUp(b, a) ? `${a}->${b}` : `${a}<->${b}`];
      });
    });
    const more = cut.length > LINKS_SHOWN ? ` and ${cut.length - LINKS_SHOWN} more` : '';
    const links = cut.slice(0, LINKS_SHOWN).join(', ') + more;
    if (links === this.#cutLinks) return;
    this.#cutLinks = links;
    this.#add('', '', links === '' ? 'all links work again' : `links down: ${links}`, WEIGHT.fault);
  }
}

/** Describes a step of any statechart by its event, its new state and its effects. */
function describeStep({ before, event, after, effects }: Observation) {
  const [was, now] = [before, after].map((state) => {
    return JSON.stringify((state as { value?: unknown }).value ?? '').replaceAll('"', '');
  });
  const fields = Object.entries(event)
    .filter(([name, it]) => !['type', 'now', 'from'].includes(name) && typeof it !== 'object')
    .map(([name, it]) => `${name} ${String(it)}`);
  const results = new Set(effects.map(({ type }) => type).filter((it) => !it.endsWith('Timer')));
  if (now !== was) results.add(`enters ${now}`);
  const input =
    event.type === 'persisted'
      ? 'finishes a disk sync'
      : `gets ${event.type}(${fields.join(', ')})`;
  if (results.size === 0) return { text: input, weight: WEIGHT.routine };
  const text = `${input}: ${[...results].join(', ')}`;
  return { text, weight: now === was ? WEIGHT.minor : WEIGHT.normal };
}

function oneLine(text: string, charsMax: number): string {
  const line = text.replace(/[\s\p{Cc}]+/gu, ' ').trim();
  if (line.length <= charsMax) return line;
  return `${line.slice(0, charsMax / 2)} … ${line.slice(-charsMax / 2)}`;
}
