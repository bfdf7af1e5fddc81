/** Replays a failing run, and explains it with a short sequence diagram and a closing sentence. */
import type { Observation } from '../../../../actors/actor.js';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Address, Micros } from '../../../../actors/ports.js';
import type { RaftSnapshot } from '../../../../machines/raft/invariants.js';
import type { Recorder, TraceBody } from '../../../runtime/trace/record.js';
import { type Choice, millis } from '../choices.js';
import { invariantName } from '../invariants.js';
import type { Narrator, Violation } from '../kernel.js';
import { PreparedRun, type RunOptions } from '../prepared-run.js';
import type { Simulation } from '../simulation.js';
import { drawDiagram, type Row, selectRows, WEIGHT } from './diagram.js';
import { glossaryOf, isRaftState, paperRole, raftLegend, stateText } from './raft-state.js';
import { describeRaftStep, type RaftStep } from './raft-step.js';

const LINES_MAX = 40;
/** The story ends with the states of at most this many nodes. */
const STATES_MAX = 5;
/** A message that took longer than this is shown with its age. */
const LATE_MICROS = 20_000;
const LINKS_SHOWN = 8;
const TEXT_CHARS = 240;

export interface Story {
  readonly lines: readonly string[];
  readonly violation: Violation;
}

/** Returns undefined if the run does not fail. */
export function storyOf(options: RunOptions): Story | undefined {
  const recorder = new StoryRecorder();
  const watch = (sim: Simulation): void => recorder.watch(sim);
  const prepared = new PreparedRun({ ...options, recorder, isOpen: false, watch });
  const violation = prepared.runToViolation();
  return violation && { violation, lines: recorder.lines(violation) };
}

class StoryRecorder implements Recorder, Narrator {
  #sim!: Simulation;
  readonly #rows: Row[] = [];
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
      this.#add(actor, 'X', `${how}${why}${state ? ` as ${stateText(state)}` : ''}`, WEIGHT.fault);
    } else if (body.type === 'restart') this.#add(actor, '*', 'reads its disk', WEIGHT.routine);
    else if (body.type === 'resume') this.#add(actor, '*', 'resumes', WEIGHT.major);
    else if (body.type === 'fault' && body.fault === 'healed') {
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
      const text = state ? `restarts as ${stateText(state)}` : 'restarts';
      if (this.#sim.actor(actor).incarnation > 1) this.#add(actor, symbol, text, WEIGHT.fault);
      return;
    }
    const { from } = event as { from?: Address };
    const row = state
      ? this.#describeRaft(actor, step as unknown as RaftStep, from)
      : describeStep(step);
    if (row !== undefined) this.#add(actor, symbol, row.text, row.weight, from);
  }

  lines({ invariant, detail, atMicros }: Violation): string[] {
    const actors = this.#sim.actorNames();
    const named = [...new Set(this.#rows.map(({ actor }) => actor))].filter(Boolean).sort();
    const words = detail.split(/[^\w@-]+/);
    const suspects = named.filter((name) => words.includes(name));
    const states = [...this.#states]
      .sort(([a], [b]) => Number(suspects.includes(b)) - Number(suspects.includes(a)))
      .slice(0, STATES_MAX);
    const end = states.map(([name, state]) => {
      const status = this.#sim.actor(name).isAlive ? 'ends as' : 'is down, and was';
      return `${name} ${status} ${stateText(state)}`;
    });
    const sentence = oneLine(detail).replace(/\.$/, '');
    end
      .sort()
      .push(`Violation of "${invariantName(invariant)}" at ${millis(atMicros)}: ${sentence}.`);
    const legend = states.slice(0, 1).map(([, { context }]) => raftLegend(context.options));
    // Elections and commits are enough context for a mistake in a user's state machine.
    const lightest = invariant.startsWith('replicated.') ? WEIGHT.normal + 1 : WEIGHT.routine;
    const candidates = this.#rows.filter(({ weight }) => weight >= lightest);
    const count = LINES_MAX - legend.length - end.length - 1;
    const glossary = (shown: readonly Row[]): string[] => {
      return states.length === 0 ? [] : glossaryOf([...shown.map(({ text }) => text), ...end]);
    };
    const reserved = glossary(selectRows(candidates, suspects, count)).length;
    const rows = selectRows(candidates, suspects, count - reserved);
    const [heading, ...diagram] = drawDiagram(rows, actors.length > 0 ? actors : named);
    const share = `(${rows.length} of ${this.#rows.length} steps)`;
    return [...legend, ...glossary(rows), `${heading}   ${share}`, ...diagram, ...end];
  }

  #describeRaft(actor: Address, step: RaftStep, from: Address | undefined) {
    const { event, effects } = step;
    const keyOf = (it: { term: number; round: number }) => `${actor} ${it.term} ${it.round}`;
    const sentAt = event.type === 'appendResult' ? this.#roundSentAt.get(keyOf(event)) : undefined;
    for (const it of effects) {
      if (it.type === 'replicate') getOrAdd(this.#roundSentAt, keyOf(it), () => this.#sim.now);
    }
    return describeRaftStep(step, this.#delayOf(`${from} ${actor}`), sentAt);
  }

  #chosen({ kind, actor, text }: Choice): void {
    if (kind === 'fault') this.#add(actor, '!', text, WEIGHT.fault);
    else if (text !== '') this.#add(actor, '*', text, WEIGHT.major);
  }

  #add(actor: Address, symbol: string, what: string, weight: number, from?: Address): void {
    if (this.#isOver) return;
    const whole = (symbol === '!' ? 'FAULT: ' : '') + oneLine(`${actor} ${what}`);
    const text = whole.length > TEXT_CHARS ? `${whole.slice(0, TEXT_CHARS)}…` : whole;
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
  const input = `gets ${event.type}(${fields.join(', ')})`;
  if (results.size === 0) return { text: input, weight: WEIGHT.routine };
  const text = `${input}: ${[...results].join(', ')}`;
  return { text, weight: now === was ? WEIGHT.minor : WEIGHT.normal };
}

function oneLine(text: string): string {
  return text.replace(/[\s\p{Cc}]+/gu, ' ').trim();
}
