/** Draws one node of the cluster: its role, term, log summary and election timer. */

import { plural } from '../../../runtime/support/counts.js';
import { type ActorState, hasCrashed } from '../model/actor-state.js';
import { stateText } from '../model/describe.js';
import { serverLabel, shortName } from '../model/groups.js';
import { ledgerLabel } from '../model/ledger-text.js';
import {
  isRaftValue,
  type RaftNode,
  type Role,
  raftNodeOf,
  roleOf,
  showsLog,
} from '../model/raft-node.js';
import { configurationAround, type Moment } from '../model/reach.js';
import { abbreviate } from '../model/system-text.js';
import { isWorker } from '../model/tasks.js';
import { valueOfX } from '../stories/lesson-value.js';
import type { App } from './app.js';
import type { Place } from './cluster-layout.js';
import { termColour } from './colours.js';
import { asButton, s, set, setText } from './dom.js';

/** The distances from the node's circle to the timer arc and to the selection ring. */
const GAP = { arc: 5, halo: 9.5 } as const;
/** A node with a smaller radius shows only its name, not its term. */
const TERM_RADIUS = 25;
/** The maximum length of the label below a small node. */
const LETTERS_MAX = 14;
/** A node with a smaller radius omits the group prefix from its name. */
const NAME_RADIUS = 18;

export class NodeFigure {
  readonly element: SVGGElement;
  readonly #actor: string;
  readonly #place: Place;
  readonly #arc = s('path', { class: 'countdown' });
  readonly #term = s('text', { y: 14, class: 'term' });
  readonly #role: SVGTextElement;
  readonly #log: SVGTextElement;
  readonly #badge: SVGTextElement;

  constructor(app: App, actor: string, digit: number, place: Place) {
    this.#actor = actor;
    this.#place = place;
    const { x, y, radius, lines, hasSideLabel } = place;
    const label = hasSideLabel
      ? { x: radius + GAP.halo + 4, y: -6, style: 'text-anchor: start' }
      : { y: radius + GAP.halo + 14 };
    this.#role = s('text', { ...label, class: 'role' });
    this.#log = s('text', { ...label, dy: lines === 2 ? 14 : 0, class: 'log' });
    this.#badge = s('text', { x: radius - 6, y: -radius + 12, class: 'badge' });
    const name = nameOn(actor, radius);
    const isLarge = app.isLesson || (radius >= TERM_RADIUS && lines > 0);
    this.element = s(
      'g',
      {
        class: 'node',
        transform: `translate(${x.toFixed(1)} ${y.toFixed(1)})`,
        ...asButton(() => app.select({ type: 'actor', actor })),
        'data-actor': actor,
        'aria-keyshortcuts': digit <= 9 ? digit : undefined,
      },
      s('circle', { r: radius + GAP.halo, class: 'halo' }),
      // A click on a side label also selects the node.
      hasSideLabel === true && s('rect', { y: -20, width: radius + 110, height: 40, opacity: 0 }),
      this.#arc,
      s('circle', { r: radius, class: 'disk' }),
      s('text', { y: isLarge ? 0 : 5, class: `name${name.length > 4 ? ' long' : ''}` }, name),
      isLarge && this.#term,
      lines === 2 && this.#role,
      lines > 0 && this.#log,
      this.#badge,
    );
  }

  /** `inflow` replaces the log's summary, which changes too quickly to read under load. */
  draw(app: App, state: ActorState, inflow?: string): void {
    const { selection, player } = app;
    const node = raftNodeOf(state.snapshot);
    const role = node?.role ?? (isRaftValue(state.value) ? roleOf(state.value) : undefined);
    const isSelected = selection.type === 'actor' && selection.actor === this.#actor;
    const isSmall = this.#place.lines < 2;
    const isBroken = app.broken?.nodes.includes(this.#actor) === true;
    const kind = state.status === 'up' ? (role ?? 'plain') : state.status;
    const mood = state.status === 'paused' && role === 'leader' ? 'paused leader' : kind;
    const isAsleep = state.status === 'up' && node?.context.isAsleep === true;
    const classes = [
      mood,
      isAsleep && 'asleep',
      isSelected && 'selected',
      isSmall && 'small',
      isBroken && 'broken',
    ];
    set(this.element, 'class', ['node', ...classes.filter(Boolean)].join(' '));
    set(this.element, 'aria-pressed', String(isSelected));
    set(this.element, 'style', `--c: ${termColour(node?.term ?? 0)}`);
    const roleText = this.#roleText(player, state, node, role);
    if (app.isLesson) this.#labelForLesson(app, node, roleText);
    else this.#label(node, roleText, inflow, player.recording.servers.serverOf(this.#actor));
    const isLost = hasCrashed(state);
    const fault = state.status === 'paused' ? '❚❚' : isLost ? '✕' : '';
    setText(this.#badge, isAsleep ? 'zZ' : fault);
    const now = player.time + state.clockAheadMicros;
    // Under load, the timer is reset many times between two samples.
    const isRunning = node !== undefined && state.status === 'up' && inflow === undefined;
    set(this.#arc, 'd', isRunning ? countdown(node, now, this.#place.radius + GAP.arc) : '');
  }

  #label(
    node: RaftNode | undefined,
    role: string,
    inflow: string | undefined,
    server: string | undefined,
  ): void {
    const { radius, lines } = this.#place;
    const term = node === undefined ? '' : `term ${node.term}`;
    const log = node === undefined || !showsLog(node) ? '' : commitText(node);
    // Only the short role of a node that is down leaves space for the word "server".
    const on = role === 'down' ? 'on server' : 'on';
    setText(this.#role, server === undefined ? role : `${role} ${on} ${serverLabel(server)}`);
    setText(this.#term, term);
    setText(this.#log, inflow ?? (lines < 2 ? shortLog(node, role, radius >= TERM_RADIUS) : log));
    set(this.element, 'aria-description', `${this.#actor}: ${role}, ${term} ${log}`);
  }

  /** Shows x inside the circle. The role and the term appear below it, once they are introduced. */
  #labelForLesson({ player, story }: App, node: RaftNode | undefined, roleText: string): void {
    const x = `x = ${valueOfX(player, this.#actor) ?? '?'}`;
    const role = story?.hides('roles') ? '' : roleText;
    const term = node === undefined || story?.hides('terms') ? '' : `term ${node.term}`;
    const known = [role, term].filter(Boolean);
    setText(this.#term, x);
    setText(this.#role, role);
    setText(this.#log, this.#place.lines < 2 ? known.join(', ') : term);
    set(this.element, 'aria-description', `${this.#actor}: ${[x, ...known].join(', ')}`);
  }

  #roleText(moment: Moment, state: ActorState, node?: RaftNode, role?: Role): string {
    if (hasCrashed(state)) return 'down';
    if (state.status === 'down') return state.hasStopped ? 'stopped' : 'not started';
    if (role === undefined) {
      // The actor's last state, such as `running`, would contradict the pause.
      if (state.status === 'paused') return isWorker(this.#actor) ? 'stalled' : 'paused';
      return ledgerLabel(state.snapshot) ?? abbreviate(stateText(state.value ?? 'starting'), 26);
    }
    const paused = state.status === 'paused' ? 'paused ' : '';
    const name = role === 'preCandidate' ? 'pre-vote' : role;
    if (node === undefined) return `${paused}${name}`;
    if (node.own !== undefined) return paused + (node.own.role ?? 'not leader');
    const group = configurationAround(moment, this.#actor) ?? node.configuration;
    const isVoter = group.voters.includes(this.#actor) || group.outgoing.includes(this.#actor);
    const label = isVoter ? name : group.learners.includes(this.#actor) ? 'learner' : 'non-member';
    if (node.context.isAsleep && paused === '') {
      return label === 'follower' ? 'asleep' : `${label}, asleep`;
    }
    const isCampaigning = role === 'candidate' || role === 'preCandidate';
    return `${paused}${label}${isCampaigning ? `: ${plural(node.votes.length, 'vote')}` : ''}`;
  }
}

/** Small nodes drop the group prefix, because the island's title already shows it. */
function nameOn(actor: string, radius: number): string {
  const name = shortName(actor);
  return radius < NAME_RADIUS ? name.replace(/^g\d+(?=n)/, '') : name;
}

/** Two long numbers would be wider than the label. */
function commitText({ commitIndex, lastIndex }: RaftNode): string {
  if (lastIndex < 100) return `${commitIndex} of ${lastIndex} committed`;
  if (lastIndex < 1000) return `${commitIndex}/${lastIndex} committed`;
  return `${commitIndex.toLocaleString('en-US')} committed`;
}

/** Returns the one-line label of a small node. */
function shortLog(node: RaftNode | undefined, role: string, hasTerm: boolean): string {
  if (node === undefined || !showsLog(node) || (role !== 'leader' && role !== 'follower'))
    return role;
  const log = `${node.commitIndex}/${node.lastIndex}`;
  if (role === 'leader') return shortOf(`${role} · ${log}`, role);
  return shortOf(hasTerm ? `${log} committed` : `term ${node.term} · ${log}`, log);
}

function shortOf(words: string, fewer: string): string {
  return words.length <= LETTERS_MAX ? words : fewer;
}

/** Returns the arc that shows the time left until the node's election timeout. */
function countdown(
  { role, electionDeadline, electionMicros, context, builtIn }: RaftNode,
  now: number,
  radius: number,
): string {
  if (role === 'leader' || context.isAsleep) return '';
  // A node that starts an election at startup has a timeout of zero.
  const whole = Math.max(1, electionMicros ?? builtIn?.options.electionMinMicros ?? 0);
  const share = Math.min(1, Math.max(0, (electionDeadline - now) / whole));
  const arc = `M0 ${-radius}A${radius} ${radius} 0`;
  if (share >= 0.999) return `${arc} 1 1 -0.01 ${-radius}`;
  const angle = 2 * Math.PI * share;
  const x = (-Math.sin(angle) * radius).toFixed(1);
  const y = (-Math.cos(angle) * radius).toFixed(1);
  return `${arc} ${share > 0.5 ? 1 : 0} 0 ${x} ${y}`;
}
