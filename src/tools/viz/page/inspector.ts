/** Shows the selection in detail: an actor's machine state, or a message's decoded fields. */

import { plural } from '../../../runtime/support/counts.js';
import { memberAddress } from '../../../services/system/messaging/addresses.js';
import type { OwnState } from '../../labs/own/own-state.js';
import { brief } from '../../labs/own/plain-data.js';
import { eventName } from '../../system-sim/words.js';
import type { InstanceState } from '../live/system-requests.js';
import type { Flight } from '../model/flights.js';
import { textOf } from '../model/message-text.js';
import { type RaftNode, raftNodeOf } from '../model/raft-node.js';
import { memberFieldsOf, statesText } from '../model/system-text.js';
import { backoffText, remainingText } from '../model/timers.js';
import { obstacleOf, obstacleText } from '../model/waiting-messages.js';
import { timeText } from '../model/words.js';
import type { App, View } from './app.js';
import { chosenActor } from './chart-subject.js';
import { button, factRow, h, setText } from './dom.js';
import { instanceOf } from './machine-marks.js';
import { presentationOf } from './presentation.js';

/** The label for each replication mode of a follower. The normal mode has none. */
const MODES = {
  replicate: '',
  probe: ', probing for a match',
  snapshot: ', receiving a snapshot',
} as const;

type Fact = readonly [string, string];

export class Inspector implements View {
  readonly #element = h('div', { class: 'inspector' });
  readonly #facts = h('div');
  readonly #context = h('pre', { tabindex: 0 });
  readonly #details = h('details', {}, h('summary', {}, 'full machine context'), this.#context);
  #drawn = '';

  constructor(parent: HTMLElement) {
    parent.append(this.#element);
  }

  reset(): void {
    this.#drawn = '';
  }

  drawThrottled(app: App): void {
    if (this.#element.closest('[hidden]') !== null) return;
    const { selection } = app;
    if (selection.type === 'message') this.#drawMessage(app, selection.flight);
    else this.#drawActor(app, chosenActor(app));
  }

  #drawMessage(app: App, flight: Flight): void {
    const end = flight.endPosition <= app.player.position ? flight.end : undefined;
    const obstacle = obstacleOf(app.player, flight);
    const outcome = obstacle ? `waits until ${obstacleText(obstacle)}` : (end ?? 'in flight');
    const isReliable = app.player.recording.flights.isReliable(flight);
    const key = `message ${flight.message} ${outcome} ${flight.endPosition} ${flight.arrivesAt}`;
    if (key === this.#drawn) return;
    this.#drawn = key;
    const { title, fields } = textOf(flight);
    const facts: Fact[] = [
      ['from', flight.from],
      ['to', flight.to],
      ['kind', flight.isOwn || flight.eventType ? title : flight.kind],
      ['sent', timeText(flight.firstSentAt ?? flight.sentAt, 6)],
      [
        end === undefined ? 'arrives' : 'ended',
        obstacle || flight.arrivesAt === undefined ? 'unknown' : timeText(flight.arrivesAt, 6),
      ],
      ['outcome', outcome],
      ['size', `${flight.sizeBytes} bytes`],
      ...fields,
    ];
    const goTo = (position: number) => () => app.seekPosition(position);
    this.#element.replaceChildren(
      h('h3', {}, `“${title}”`),
      table(facts),
      h(
        'p',
        { class: 'row' },
        button('go to send', goTo(flight.sentPosition)),
        Number.isFinite(flight.endPosition) &&
          button(
            isReliable ? 'go to delivery' : 'go to delivery or loss',
            goTo(flight.endPosition),
          ),
      ),
    );
  }

  #drawActor(app: App, actor: string): void {
    const { recording, position } = app.player;
    const state = recording.stateOf(actor, position);
    const node = raftNodeOf(state.snapshot);
    const instance = instanceOf(app, actor);
    const key = instance && state.members && app.memberKeys.get(actor);
    if (instance !== undefined && key !== undefined) {
      this.#drawFacts(memberAddress(actor, key), memberFacts(instance), instance.context, true);
      return;
    }
    const context = (state.snapshot as { context?: unknown } | undefined)?.context;
    const { contextData, opensContext } = presentationOf(app);
    const states = state.value === null ? '' : recording.describer.stateText(state.value);
    const facts = [
      ['status', state.status],
      ['started', plural(state.incarnation, 'time')],
      ...(state.members ? memberFieldsOf(state.members) : [['state', states] as const]),
      ...timerFacts(instance),
      ...(state.exception ? [['last exception', state.exception] as const] : []),
      ...(node === undefined ? [] : node.own ? ownFacts(node.own, context) : raftFacts(node)),
    ] as const satisfies readonly Fact[];
    const hasContext = node?.own === undefined && state.members === undefined;
    const shown = hasContext ? context && contextData(context, recording) : undefined;
    this.#drawFacts(actor, facts, shown, opensContext);
  }

  /** The context keeps its element, so that it stays scrolled while a timer counts down. */
  #drawFacts(name: string, facts: readonly Fact[], context: unknown, opensContext: boolean): void {
    const details = this.#details;
    if (!details.isConnected) {
      details.open = opensContext;
      this.#element.replaceChildren(this.#facts, details);
    }
    details.hidden = context === undefined;
    setText(this.#context, JSON.stringify(context, replacer, 2) ?? '');
    const key = `actor ${name} ${JSON.stringify(facts)}`;
    if (key !== this.#drawn) this.#facts.replaceChildren(h('h3', {}, name), table(facts));
    this.#drawn = key;
  }
}

function memberFacts(member: InstanceState): Fact[] {
  const { value, exception } = member;
  return [
    ['state', value === undefined ? 'lost' : statesText(value)],
    ...timerFacts(member),
    ...(exception === undefined ? [] : [['exception', exception] as const]),
  ];
}

function timerFacts(instance: InstanceState | undefined): Fact[] {
  return (instance?.timers ?? []).map((timer) => {
    const { event, remainingMs } = timer;
    return ['timer', backoffText(timer) ?? `${eventName(event)}: ${remainingText(remainingMs)}`];
  });
}

/** A user's Raft shows its own variables, which are already abbreviated as text. */
function ownFacts({ term, view }: OwnState, variables: unknown): Fact[] {
  const { log: _, ...others } = view ?? {};
  const shown = Object.entries(others).map(([name, it]) => [name, brief(it)]);
  const known = Object.fromEntries(shown.filter(([, it]) => it !== '{}' && it !== 'undefined'));
  return Object.entries({ currentTerm: String(term), ...known, ...Object(variables) });
}

function raftFacts(node: RaftNode): Fact[] {
  const { configuration } = node;
  const members = configuration.voters.join(' ');
  const joint =
    configuration.outgoing.length > 0 ? ` (joint, with ${configuration.outgoing.join(' ')})` : '';
  return [
    ['currentTerm', String(node.term)],
    ['votedFor', node.votedFor ?? 'none'],
    ['leader', node.leaderId ?? 'unknown'],
    ['log', `${node.firstIndex} to ${node.lastIndex}, last of term ${node.lastTerm}`],
    ['on disk', `up to ${node.durableIndex}`],
    ['commitIndex', String(node.commitIndex)],
    [
      'snapshot',
      node.snapshotIndex === 0 ? 'none' : `up to ${node.snapshotIndex}, term ${node.snapshotTerm}`,
    ],
    ['members', `${members}${joint}`],
    ...node.progress.map(([name, { matchIndex, nextIndex, mode }]): Fact => {
      return [`follower ${name}`, `matchIndex ${matchIndex}, nextIndex ${nextIndex}${MODES[mode]}`];
    }),
  ];
}

function table(facts: readonly Fact[]): HTMLElement {
  return h('table', {}, h('tbody', {}, ...facts.map((fact) => factRow(...fact))));
}

function replacer(_: string, value: unknown): unknown {
  return value instanceof Uint8Array ? `${value.length} bytes` : value;
}
