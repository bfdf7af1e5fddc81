/** Draws one node of the cluster: its role, term, log summary and election timer. */

import type { Configuration } from '../../../../machines/raft/configuration.js';
import { stateText } from '../model/describe.js';
import { shortName } from '../model/groups.js';
import { configurationAround } from '../model/membership.js';
import { isRaftValue, type RaftNode, type Role, raftNodeOf, roleOf } from '../model/raft-node.js';
import type { ActorState } from '../model/recording.js';
import { isWorker } from '../model/tasks.js';
import { countText } from '../model/words.js';
import type { App } from './app.js';
import type { Place } from './cluster-layout.js';
import { termColour } from './colours.js';
import { s, set, setText } from './dom.js';

/** The distances from the node's circle to the timer arc and to the selection ring. */
const GAP = { arc: 5, halo: 9.5 } as const;
/** A node with a smaller radius shows only its name, not its term. */
const TERM_RADIUS = 25;
/** The maximum length of the label below a small node. */
const LETTERS_MAX = 14;
/** A node with a smaller radius omits the group prefix from its name. */
const NAME_RADIUS = 18;

const ROLE_WORDS: Readonly<Record<Role, string>> = {
  follower: 'follower',
  preCandidate: 'pre-vote',
  candidate: 'candidate',
  leader: 'leader',
};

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
    const { x, y, radius, lines } = place;
    const below = radius + GAP.halo + 14;
    this.#role = s('text', { y: below, class: 'role' });
    this.#log = s('text', { y: lines === 2 ? below + 14 : below, class: 'log' });
    this.#badge = s('text', { x: radius - 6, y: -radius + 12, class: 'badge' });
    const choose = (event: Event) => {
      event.stopPropagation();
      app.select({ type: 'actor', actor });
    };
    const name = nameOn(actor, radius);
    const isLarge = radius >= TERM_RADIUS && lines > 0;
    this.element = s(
      'g',
      {
        class: 'node',
        transform: `translate(${x.toFixed(1)} ${y.toFixed(1)})`,
        tabindex: 0,
        role: 'button',
        'data-actor': actor,
        'aria-keyshortcuts': digit <= 9 ? digit : undefined,
        onclick: choose,
        onkeydown: (event: KeyboardEvent) => {
          if (event.key === 'Enter') choose(event);
        },
      },
      s('circle', { r: radius + GAP.halo, class: 'halo' }),
      this.#arc,
      s('circle', { r: radius, class: 'disk' }),
      s('text', { y: isLarge ? 0 : 5, class: `name${name.length > 4 ? ' long' : ''}` }, name),
      isLarge && this.#term,
      lines === 2 && this.#role,
      lines > 0 && this.#log,
      this.#badge,
    );
  }

  draw(app: App, state: ActorState): void {
    const { selection, player } = app;
    const node = raftNodeOf(state.snapshot);
    const role = node?.role ?? (isRaftValue(state.value) ? roleOf(state.value) : undefined);
    const isSelected = selection.type === 'actor' && selection.actor === this.#actor;
    const isSmall = this.#place.lines < 2;
    const isBroken = app.broken?.nodes.includes(this.#actor) === true;
    const kind = state.status === 'up' ? (role ?? 'plain') : state.status;
    const mood = state.status === 'paused' && role === 'leader' ? 'paused leader' : kind;
    set(
      this.element,
      'class',
      ['node', mood, isSelected && 'selected', isSmall && 'small', isBroken && 'broken']
        .filter((it) => it !== false)
        .join(' '),
    );
    set(this.element, 'aria-pressed', String(isSelected));
    set(this.element, 'style', `--c: ${termColour(node?.term ?? 0)}`);
    const members = configurationAround(player.recording, player.position, this.#actor);
    const words = this.#words(state, node, role, members);
    setText(this.#role, words.role);
    setText(this.#term, words.term);
    const hasTerm = this.#place.radius >= TERM_RADIUS;
    setText(this.#log, isSmall ? shortLog(node, words.role, hasTerm) : words.log);
    const isLost = state.status === 'down' && !state.hasStopped;
    setText(this.#badge, state.status === 'paused' ? '❚❚' : isLost ? '✕' : '');
    set(this.element, 'aria-label', `${this.#actor}: ${words.role}, ${words.term} ${words.log}`);
    set(
      this.#arc,
      'd',
      node === undefined || state.status !== 'up'
        ? ''
        : countdown(node, player.time + state.clockAheadMicros, this.#place.radius + GAP.arc),
    );
  }

  #words(
    state: ActorState,
    node: RaftNode | undefined,
    role: Role | undefined,
    members: Configuration | undefined,
  ) {
    if (state.status === 'down') {
      return { role: state.hasStopped ? 'stopped' : 'down', term: '', log: '' };
    }
    if (state.status === 'paused' && role === undefined) {
      // The actor's last state, such as `running`, would contradict the pause.
      return { role: isWorker(this.#actor) ? 'stalled' : 'paused', term: '', log: '' };
    }
    const paused = state.status === 'paused' ? 'paused ' : '';
    if (node === undefined || role === undefined) {
      const text = state.value === null ? '' : stateText(state.value);
      return {
        role: `${paused}${role === undefined ? text.slice(0, 26) : ROLE_WORDS[role]}`,
        term: '',
        log: '',
      };
    }
    const { voters, outgoing, learners } = members ?? node.configuration;
    const isMember = voters.includes(this.#actor) || outgoing.includes(this.#actor);
    const isLearner = learners.includes(this.#actor);
    const roleLabel = isMember ? ROLE_WORDS[role] : isLearner ? 'learner' : 'non-member';
    const votes =
      role === 'candidate' || role === 'preCandidate'
        ? `: ${countText(node.votes.length, 'vote')}`
        : '';
    return {
      role: `${paused}${roleLabel}${votes}`,
      term: `term ${node.term}`,
      log: `${node.commitIndex} of ${node.lastIndex} committed`,
    };
  }
}

/** Small nodes drop the group prefix, because the island's title already shows it. */
function nameOn(actor: string, radius: number): string {
  const name = shortName(actor);
  return radius < NAME_RADIUS ? name.replace(/^g\d+(?=n)/, '') : name;
}

/** Returns the one-line label of a small node. */
function shortLog(node: RaftNode | undefined, role: string, hasTerm: boolean): string {
  if (node === undefined || (role !== 'leader' && role !== 'follower')) return role;
  const log = `${node.commitIndex}/${node.lastIndex}`;
  if (role === 'leader') return shortOf(`${role} · ${log}`, role);
  return shortOf(hasTerm ? `${log} committed` : `term ${node.term} · ${log}`, log);
}

function shortOf(words: string, fewer: string): string {
  return words.length <= LETTERS_MAX ? words : fewer;
}

/** Returns the arc that shows the time left until the node's election timeout. */
function countdown(
  { role, electionDeadline, electionMicros, context }: RaftNode,
  now: number,
  radius: number,
): string {
  if (role === 'leader' || context.isAsleep) return '';
  // A node that starts an election at startup has a timeout of zero.
  const whole = Math.max(1, electionMicros ?? context.options.electionMinMicros);
  const share = Math.min(1, Math.max(0, (electionDeadline - now) / whole));
  const arc = `M0 ${-radius}A${radius} ${radius} 0`;
  if (share >= 0.999) return `${arc} 1 1 -0.01 ${-radius}`;
  const angle = 2 * Math.PI * share;
  const x = (-Math.sin(angle) * radius).toFixed(1);
  const y = (-Math.cos(angle) * radius).toFixed(1);
  return `${arc} ${share > 0.5 ? 1 : 0} 0 ${x} ${y}`;
}
