/** Replays a failing run, and explains it with a short sequence diagram and a closing sentence. */
import type { Observation } from '../../../../actors/actor.js';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Address, Micros } from '../../../../actors/ports.js';
import type { JobSnapshot } from '../../../../machines/mapreduce/invariants.js';
import type { Recorder, TraceBody } from '../../../runtime/trace/record.js';
import { type Choice, millis } from '../choices.js';
import { invariantName } from '../invariants.js';
import type { Narrator, Violation } from '../kernel.js';
import { PreparedRun, type ResolvedOptions } from '../prepared-run.js';
import type { Simulation } from '../simulation.js';
import {
  type Description,
  drawDiagram,
  fitted,
  LINE_CHARS,
  type Row,
  rankRows,
  symbolLegend,
  WEIGHT,
} from './diagram.js';
import { type Focus, focusOf, subjectsOf } from './focus.js';
import { ALL_LINKS_WORK, linksText } from './links.js';
import { relevantJobRows } from './mapreduce-rows.js';
import {
  ATTEMPTS_LEGEND,
  describeCoordinatorStep,
  describeWorkerStep,
  jobText,
} from './mapreduce-step.js';
import { glossaryOf, isRaftState, paperRole, raftLegend, stateText } from './raft-state.js';
import { describeRaftStep, type RaftStep } from './raft-step.js';
import { foldStall } from './stall.js';

const LINES_MAX = 40;
/** A story with essential rows has at least this many others. */
const CONTEXT_ROWS = 6;
/** The story ends with the states of at most this many nodes. */
const STATES_MAX = 5;
/** A message that took longer than this is shown with its age. */
const LATE_MICROS = 20_000;
/** A longer row or violation loses its middle, because the outcome is usually at the end. */
const ROW_CHARS = 400;
const VIOLATION_CHARS = 1000;
/** The break before a detail's last line, if that is indented code. A story does not wrap it. */
const SUGGESTED_CODE = /(?<=:)\n {2}(?=\S.*$)/;
/** A transcript has every step, and does not depend on a violation. */
const NO_FINAL_STEP = -1;

export interface Story {
  readonly lines: readonly string[];
  /** The same story without the diagram and without line breaks, for a narrow screen. */
  readonly sentences: readonly string[];
  /** The number of rows in the diagram, which does not depend on the width of the lines. */
  readonly rows: number;
  readonly violation: Violation;
}

/** Describes the nodes of a scenario whose states this folder does not know. */
export interface NodeDescriber {
  /** `end` has the lines below the rows. */
  legend(rows: readonly Row[], end?: readonly string[]): string[];
  /** Returns the symbol in the node's column. */
  symbolOf(state: unknown): string;
  /** An empty text means that the node has no state to show. */
  stateText(state: unknown): string;
  /** Returns the words after a verb such as "crashes". Default: "as" and the state's text. */
  statePhrase?(state: unknown): string;
  /** Returns the simulator's actor that runs a node. Default: the actor with the node's name. */
  actorOf?(node: Address): Address;
  /** The senders that are not actors, but get a column. */
  readonly callers?: readonly Address[];
  /** Default: the event's field `from`. */
  senderOf?(event: Observation['event']): Address | undefined;
  /** Rewords the simulator's description of a fault. */
  faultText(text: string): string;
  /** `delay` is empty, or says when a late message was sent. */
  describe(step: Observation, delay: string): Description;
}

export interface StoryStyle {
  readonly describer?: NodeDescriber | undefined;
  /**
   * Describes cut links as a partition where they form one, shows fewer similar rows, and shows the
   * repeating exchange of a stall once.
   */
  readonly isTerse?: boolean;
  /** Default: `LINES_MAX`. */
  readonly linesMax?: number;
  /** Default: `LINE_CHARS`. A narrower story has the same rows, on more than `linesMax` lines. */
  readonly lineChars?: number | undefined;
  /** The width of all the nodes' columns together. */
  readonly columnsChars?: number;
  /** Default: `ROW_CHARS`. */
  readonly rowCharsMax?: number;
  /** Default: `CONTEXT_ROWS`. */
  readonly contextRows?: number;
  /** Returns the rows that the story may show. `causes` are those of `Narrator.blame`. */
  readonly select?: (
    rows: readonly Row[],
    violation: Violation,
    causes?: readonly Address[],
  ) => readonly Row[];
  /** Replaces the words that introduce the violation in the last sentence. */
  readonly headline?: (violation: Violation) => string;
}

/** Returns every step of a run, whether it fails or not. */
export function transcriptOf(options: ResolvedOptions, style: StoryStyle): string[] {
  const recorder = new StoryRecorder(
    { syncs: true, heartbeats: true, replication: true },
    NO_FINAL_STEP,
    style,
  );
  const watch = (sim: Simulation): void => recorder.watch(sim);
  new PreparedRun({ ...options, recorder, isOpen: false, watch }).runToViolation();
  return recorder.transcript();
}

/** Returns undefined if the run does not fail. */
export function storyOf(options: ResolvedOptions, style: StoryStyle = {}): Story | undefined {
  // The violation determines which steps matter, so a first run finds it.
  const first = new PreparedRun({ ...options, recorder: undefined, isOpen: false });
  const expected = first.runToViolation();
  if (expected === undefined) return undefined;
  const recorder = new StoryRecorder(focusOf(first.scenario.name, expected), expected.step, style);
  const watch = (sim: Simulation): void => recorder.watch(sim);
  const prepared = new PreparedRun({ ...options, recorder, isOpen: false, watch });
  const violation = prepared.runToViolation();
  return violation && { violation, ...recorder.story(violation) };
}

class StoryRecorder implements Recorder, Narrator {
  #sim!: Simulation;
  readonly #focus: Focus;
  /** The number of the event that causes the violation. */
  readonly #finalStep: number;
  readonly #style: StoryStyle;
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
  readonly #states = new Map<Address, unknown>();
  readonly #sentAt = new Map<number, Micros>();
  /** For each link, the send times of the messages that arrived for the receiver's latest turn. */
  readonly #arrived = new Map<string, { readonly sentAt: Micros[]; isHandled?: true }>();
  /** When each heartbeat round was first sent, by leader, term and round. */
  readonly #roundSentAt = new Map<string, Micros>();
  #networkChanges = 0;
  #links = ALL_LINKS_WORK;
  /** Whether a message was lost since the links last changed. */
  #hasDropped = false;
  /** Whether a node's step causes the violation. Otherwise a wait has run out. */
  #hasFinalStep = false;
  #causes: readonly Address[] | undefined;
  #isOver = false;

  constructor(focus: Focus, finalStep: number, style: StoryStyle) {
    this.#style = style;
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
    else if (body.type === 'drop') this.#hasDropped = true;
    else if (body.type === 'deliver') {
      const link = `${body.from} ${actor}`;
      if (this.#arrived.get(link)?.isHandled) this.#arrived.delete(link);
      const { sentAt } = getOrAdd(this.#arrived, link, () => ({ sentAt: [] }));
      sentAt.push(this.#sentAt.get(body.message) ?? at);
    } else if (body.type === 'exit') {
      // The messages in the mailbox are lost.
      for (const name of this.#sim.names()) this.#arrived.delete(`${name} ${actor}`);
      const state = this.#states.get(actor);
      const how = body.reason === 'stopped' ? 'stops' : 'crashes';
      const why =
        body.error === undefined ? '' : ` (${body.error.replace(/^(the disk failed):.*/s, '$1')})`;
      this.#add(
        actor,
        'X',
        `${how}${why}${state ? ` ${this.#statePhrase(state)}` : ''}`,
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

  stateReplaced(actor: Address, state: unknown): void {
    if (!this.#isOver) this.#states.set(actor, state);
  }

  blame(actors: readonly Address[]): void {
    this.#causes = actors;
  }

  step(actor: Address, step: Observation): void {
    const { before, event, after } = step;
    if (this.#isOver) return;
    if (this.#isFinal) this.#hasFinalStep = true;
    if (this.#style.describer !== undefined) {
      this.#describedStep(actor, step, this.#style.describer);
      return;
    }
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

  #describedStep(actor: Address, step: Observation, describer: NodeDescriber): void {
    const { senderOf = (event) => (event as { from?: Address }).from } = describer;
    const from = senderOf(step.event);
    // These nodes handle one message in each step, in the order of arrival.
    const link = `${from && this.#actorOf(from)} ${this.#actorOf(actor)}`;
    const sentAt = this.#arrived.get(link)?.sentAt.shift() ?? this.#sim.now;
    const delay = this.#sim.now - sentAt < LATE_MICROS ? '' : `, sent at ${millis(sentAt)}`;
    const { text, weight, isIdle, flow } = describer.describe(step, delay);
    if (describer.stateText(step.after) !== '') this.#states.set(actor, step.after);
    if (isIdle && this.#finalStep !== NO_FINAL_STEP && !this.#isFinal) this.#omitted++;
    else this.#add(actor, describer.symbolOf(step.after), text, weight, from, { flow, sentAt });
  }

  #actorOf(node: Address): Address {
    return this.#style.describer?.actorOf?.(node) ?? node;
  }

  /** The callers, and the simulator's actors, each followed by the other nodes that it runs. */
  #nodes(): Address[] {
    const nodes = [...new Set(this.#rows.map(({ actor }) => actor))];
    const callers = this.#style.describer?.callers ?? [];
    return [...callers, ...this.#sim.actorNames()].flatMap((actor) => {
      return [actor, ...nodes.filter((it) => it !== actor && this.#actorOf(it) === actor)];
    });
  }

  transcript(): string[] {
    return drawDiagram(this.#rows, this.#nodes(), undefined, this.#style.lineChars);
  }

  story(violation: Violation): Omit<Story, 'violation'> {
    const { invariant, detail, atMicros } = violation;
    const { linesMax = LINES_MAX, lineChars = LINE_CHARS, describer } = this.#style;
    const headline =
      this.#style.headline?.(violation) ?? `Violation of "${invariantName(invariant)}"`;
    const actors = this.#nodes();
    const named = [...new Set(this.#rows.map(({ actor }) => actor))].filter(Boolean).sort();
    const words = detail.split(/[^\w@#-]+/);
    const suspects = named.filter((name) => words.includes(name));
    const faults = this.#rows.filter(({ symbol }) => symbol === '!').map(({ text }) => text);
    const problem = detail.replace(/; last commits: .*/s, '');
    const subjects = new Set([problem, ...faults].flatMap(subjectsOf));
    for (const name of [...named, ...this.#sim.names()]) subjects.delete(name);
    const [prose = '', code] = detail.split(SUGGESTED_CODE);
    const codeLines = code === undefined ? [] : [`  ${oneLine(code, VIOLATION_CHARS)}`];
    const sentence = oneLine(prose, VIOLATION_CHARS)
      .replace(/(?<=^|stopped: )[SL]\d+b?: |\.$/g, '')
      .replace(/\b(\d{4,}) µs/g, (_, micros) => `${micros / 1000} ms`);
    const end = [
      ...this.#finalStates(suspects),
      `${headline} at ${millis(atMicros)}: ${sentence}${code === undefined ? '.' : ''}`,
    ];
    const relevant =
      this.#style.select?.(this.#rows, violation, this.#causes) ?? this.#relevantRows(problem);
    const ranked = rankRows(relevant, suspects, subjects, this.#style.isTerse ? 1 : Infinity);
    // The columns, the legend and the line breaks all depend on which rows are shown.
    const draw = (count: number, width: number): string[] => {
      const fit = (texts: string[]) => texts.flatMap((it) => fitted(it, 0, width));
      const shown = new Set(ranked.slice(0, count));
      const rows = relevant.filter((it) => shown.has(it));
      const [heading, ...diagram] = drawDiagram(
        rows,
        actors.length > 0 ? actors : named,
        this.#style.columnsChars,
        width,
      );
      const share = `(${rows.length} of ${this.#rows.length + this.#omitted} steps)`;
      const legend =
        describer?.legend(rows, end) ?? this.#legend([...rows.map(({ text }) => text), ...end]);
      return [
        ...fit([...legend, ...symbolLegend(rows)]),
        `${heading}   ${share}`,
        ...diagram,
        ...fit(end),
        ...codeLines,
      ];
    };
    const essential = ranked.filter(({ weight }) => weight === WEIGHT.essential).length;
    const countMin = essential === 0 ? 0 : essential + (this.#style.contextRows ?? CONTEXT_ROWS);
    let count = Math.max(linesMax, countMin);
    while (count > countMin && draw(count, LINE_CHARS).length > linesMax) count--;
    const shown = new Set(ranked.slice(0, count));
    const steps = relevant.flatMap((it) =>
      shown.has(it) ? `${millis(it.atMicros)}: ${it.text}` : [],
    );
    const sentences = [...steps, ...end, ...codeLines];
    return { lines: draw(count, lineChars), sentences, rows: shown.size };
  }

  #relevantRows(problem: string): readonly Row[] {
    if (this.#hasWorkers) return relevantJobRows(this.#rows, problem, this.#focus);
    return this.#style.isTerse && !this.#hasFinalStep ? foldStall(this.#rows) : this.#rows;
  }

  #legend(texts: readonly string[]): string[] {
    const [raft] = this.#states.values();
    return [
      ...(this.#hasWorkers ? [ATTEMPTS_LEGEND] : []),
      ...(isRaftState(raft)
        ? [...raftLegend(raft.context.options, this.#focus), ...glossaryOf(texts)]
        : []),
    ];
  }

  #finalStates(suspects: readonly Address[]): string[] {
    if (this.#job !== undefined) return [`coordinator ends with ${jobText(this.#job.context)}`];
    if (!this.#focus.replication && this.#style.describer === undefined) return [];
    const causes = this.#causes ?? [];
    const isCause = (name: Address): boolean =>
      causes.includes(name) || causes.includes(this.#actorOf(name)) || suspects.includes(name);
    const isCrowded = this.#states.size >= STATES_MAX && causes.length > 0;
    return [...this.#states]
      .filter(([name]) => !isCrowded || isCause(name))
      .sort(([a], [b]) => Number(suspects.includes(b)) - Number(suspects.includes(a)))
      .slice(0, STATES_MAX)
      .map(([name, state]) => {
        const phrase = this.#statePhrase(state);
        if (this.#sim.actor(this.#actorOf(name)).isAlive) return `${name} ends ${phrase}`.trim();
        if (this.#style.describer?.statePhrase)
          return `${name} is down, and crashed ${phrase}`.trim();
        return `${name} is down, and was ${this.#stateText(state)}`;
      })
      .sort();
  }

  #statePhrase(state: unknown): string {
    return this.#style.describer?.statePhrase?.(state) ?? `as ${this.#stateText(state)}`;
  }

  #stateText(state: unknown): string {
    if (!isRaftState(state)) return this.#style.describer?.stateText(state) ?? '';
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
    if (text === '') return;
    if (kind === 'fault')
      this.#add(actor, '!', this.#style.describer?.faultText(text) ?? text, WEIGHT.fault);
    else this.#add(actor, '*', text, WEIGHT.major);
  }

  #add(
    actor: Address,
    symbol: string,
    what: string,
    weight: number,
    from?: Address,
    links: Pick<Row, 'flow' | 'sentAt'> = {},
  ): void {
    if (this.#isOver) return;
    const { rowCharsMax = ROW_CHARS } = this.#style;
    const once = (symbol === '!' ? 'FAULT: ' : '') + oneLine(`${actor} ${what}`, rowCharsMax);
    const last = this.#rows.at(-1);
    const isRepeat =
      once === this.#repeated.text && last?.atMicros === this.#sim.now && last.from === from;
    this.#repeated = { text: once, count: isRepeat ? this.#repeated.count + 1 : 1 };
    if (isRepeat) this.#rows.pop();
    const text = isRepeat ? `${once} (${this.#repeated.count} times)` : once;
    this.#rows.push({ atMicros: this.#sim.now, actor, from, symbol, text, weight, ...links });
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
    const links = linksText(this.#sim, { showsPartitions: this.#style.isTerse === true });
    if (links === this.#links) return;
    // The previous state of the network needs no row if nothing has happened in it.
    if (this.#style.isTerse && !this.#hasDropped && this.#rows.at(-1)?.text === this.#links)
      this.#rows.pop();
    this.#links = links;
    this.#hasDropped = false;
    this.#add('', '', links, WEIGHT.fault);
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
