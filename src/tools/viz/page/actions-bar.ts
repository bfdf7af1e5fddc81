/** The toolbar of actions for the current selection, with their keyboard shortcuts. */

import { VISITOR } from '../../scenarios/shards/manual-client.js';
import { type ActorState, hasCrashed } from '../model/actor-state.js';
import { groupTitle, shortName } from '../model/groups.js';
import { healingActions } from '../model/healing.js';
import { LivePlayer } from '../model/live-player.js';
import { faultOf } from '../model/picture-text.js';
import { configurationAround, coordinatorAt, isIsolated, nodeAt } from '../model/reach.js';
import { isOwnScenario } from '../model/scenarios.js';
import { splitOf } from '../model/split.js';
import { outcomeOf } from '../model/tasks.js';
import { actionButton, mainButton } from './action-button.js';
import type { App, View } from './app.js';
import { button, h, set } from './dom.js';
import {
  actorsShown,
  focusedGroup,
  isAboutJob,
  isKeyValueLab,
  leaderOf,
  liveTabOf,
} from './focus.js';
import { isJobRunning, jobActions } from './job-actions.js';
import { actBothWays, linkActions, lossOfAll } from './link-actions.js';
import { messageActions, nextMessageButton } from './message-actions.js';
import { presentationOf } from './presentation.js';
import {
  ask,
  gidOf,
  groupActions,
  moveButton,
  replicaActions,
  shardActions,
  shardsOf,
  write,
} from './shard-actions.js';
import { sendButton } from './system-actions.js';

/** CSS classes that are added one at a time until the buttons fit. */
const TIGHTER = ['keyless', 'tight', 'hintless'] as const;
const KILL_LEADER = 'kill the leader';
/** Matches the buttons that their own action replaces, as "kill" becomes "restart". */
const TOGGLE = /^(kill|restart|pause|resume|isolate|reconnect|add|remove|(move to )?group \d.*)$/;
/** Matches the buttons whose every click counts. On the others, a double click is one click. */
const REPEATABLE = /^(propose|write|read|next stage|next message)$/;

export class ActionsBar implements View {
  readonly #element = h('div', {
    class: 'actions',
    role: 'toolbar',
    tabindex: -1,
    'aria-label': 'Actions',
  });
  #drawn = '';

  constructor(parent: HTMLElement) {
    parent.append(this.#element);
    let pressed: string | undefined;
    const ignoreStrayClick = (event: MouseEvent): void => {
      const label = (event.target as Element).closest<HTMLElement>('[data-do]')?.dataset['do'];
      // The first click of a double click may have put another button under the pointer.
      const isRepeat = label === pressed && REPEATABLE.test(label ?? '');
      if (event.detail > 1 && !isRepeat) event.stopPropagation();
      else pressed = label;
    };
    this.#element.addEventListener('click', ignoreStrayClick, true);
    let width = 0;
    new ResizeObserver(() => {
      // React to width changes only. Fitting changes the height, which would cause a loop.
      if (this.#element.clientWidth === width) return;
      width = this.#element.clientWidth;
      this.#fit();
    }).observe(this.#element);
  }

  reset(): void {
    this.#drawn = '';
  }

  /** Draws a new run in its first frame. */
  draw(app: App): void {
    if (this.#drawn === '') this.drawThrottled(app);
  }

  /** Redraws immediately, so that no button acts on the previous selection. */
  onSelect(app: App): void {
    this.drawThrottled(app);
  }

  drawThrottled(app: App): void {
    const key = keyOf(app);
    if (key !== this.#drawn) this.#rebuild(app);
    this.#drawn = key;
    this.#updateKillLeader(app);
  }

  /** Updates the button in place, because a rebuild during an election would close an open menu. */
  #updateKillLeader(app: App): void {
    const kill = this.#element.querySelector(`[data-do^="${KILL_LEADER}"]`);
    if (kill === null || app.player.refusalOf('kill') !== undefined) return;
    const hasLeader = leaderOf(app, focusedGroup(app).names) !== undefined;
    set(kill, 'aria-disabled', String(!hasLeader));
    set(kill, 'title', hasLeader ? '' : 'There is no leader. Wait for an election to finish.');
  }

  #rebuild(app: App): void {
    const controls = () => [...this.#element.querySelectorAll<HTMLElement>('[data-do]')];
    const focused = document.activeElement as HTMLElement;
    const place = controls().indexOf(focused);
    this.#element.replaceChildren(...contentOf(app));
    this.#greyOut(app);
    this.#fit();
    if (place < 0) return;
    const same = controls().find(({ dataset }) => dataset['do'] === focused.dataset['do']);
    const successor = controls()[place];
    const isToggle = [focused, successor].every((it) => TOGGLE.test(it?.dataset['do'] ?? ''));
    // The focus must not land on an unrelated fault, which a second Enter would inject.
    (same ?? (isToggle ? successor : this.#element))?.focus();
  }

  /**
   * Makes all buttons fit. As far as necessary, it first hides the shortcut labels, then reduces
   * the spacing, and then hides the hint.
   */
  #fit(): void {
    const { classList } = this.#element;
    classList.remove(...TIGHTER);
    for (const step of TIGHTER) {
      if (this.#element.scrollHeight <= this.#element.clientHeight) return;
      classList.add(step);
    }
  }

  /** Disables unavailable actions and gives the reason in a tooltip. */
  #greyOut({ player, selection }: App): void {
    const actor = selection.type === 'actor' ? selection.actor : undefined;
    const refusal = player.refusalOf('kill');
    for (const control of this.#element.querySelectorAll<HTMLElement>('[data-do]')) {
      const label = control.dataset['do'] ?? '';
      const isLinkAction = /^(cut|restore|delay|loss|isolate|split)\b/.test(label);
      const type = label === 'time out' ? 'jump' : isLinkAction ? 'cut' : 'kill';
      const why = player.refusalOf(type, isLinkAction ? undefined : actor);
      if (why === undefined || label === 'link') continue;
      control.setAttribute('aria-disabled', 'true');
      control.title = why;
    }
    if (refusal !== undefined) this.#element.append(h('span', { class: 'hint why' }, refusal));
  }
}

function keyOf(app: App): string {
  const { selection, player } = app;
  const { groups, shards } = shardsOf(app) ?? {};
  const { recording, position } = player;
  const state =
    selection.type === 'actor'
      ? [recording.stateOf(selection.actor, position).status, isVoter(app, selection.actor)]
      : '';
  const { type, ...rest } = selection;
  const named = type === 'message' ? selection.flight.message : JSON.stringify(rest);
  return [
    type,
    named,
    state,
    JSON.stringify(recording.linksAt(position)),
    recording.actors.length,
    crashedNodes(app),
    recording.flights.reliableActors.size,
    player.refusalOf('kill'),
    hasRaftNodes(app),
    presentationOf(app).bodyClass,
    focusedGroup(app).prefix,
    isAboutJob(app),
    liveTabOf(app),
    isJobRunning(app),
    outcomeOf(coordinatorAt(app.player)),
    JSON.stringify([groups, shards?.map(({ owner }) => owner)]),
  ].join();
}

function contentOf(app: App): (HTMLElement | string)[] {
  // A lab test refuses all actions, so the bar has only the reason.
  if (app.simulated?.test !== undefined) return [];
  const { selection } = app;
  if (selection.type === 'actor') return actorActions(app, selection.actor);
  if (selection.type === 'shard' && canAsk(app)) {
    return [...shardActions(app, selection.shard), ...storeFaults(app)];
  }
  if (selection.type === 'link') return linkActions(app, selection);
  if (selection.type === 'message' && app.simulated) return messageActions(app, selection.flight);
  if (liveTabOf(app) === 'store' || liveTabOf(app) === 'job') return pictureActions(app);
  return app.picture === undefined ? systemActions(app) : pictureActions(app);
}

/** A picture has no links and no messages, so its toolbar has no actions for them. */
function pictureActions(app: App): HTMLElement[] {
  const shards = shardsOf(app);
  if (shards === undefined || isAboutJob(app))
    return [...jobActions(app), ...runJobButton(app), healButton(app)];
  const hint = h('span', { class: 'hint' }, 'Click a shard or a group, or');
  const changes = canAsk(app) ? [moveButton(app), ...groupActions(app, shards)] : [];
  return [hint, ...changes, ...storeFaults(app)];
}

/** Creates the buttons that disturb a move: one for the leader of each group that takes part. */
function storeFaults(app: App): HTMLElement[] {
  const { groups = [], shards = [] } = shardsOf(app) ?? {};
  const holders = shards.flatMap((shard) => shard.holders.map(({ gid }) => gid));
  const active = groups.filter(({ gid, isMember }) => isMember || holders.includes(gid));
  const kills = active.map(({ gid, servers }) => {
    const kill = (): void => {
      const actor = leaderOf(app, servers);
      if (actor === undefined) app.notify(`Group ${gid} has no leader. Wait for an election.`);
      else app.act({ type: 'kill', actor });
    };
    const label = `kill leader of group ${gid}`;
    return button(`group ${gid}`, kill, { 'data-do': label, 'aria-label': label });
  });
  const drop = (): void => {
    app.act({ type: 'cut', from: '*', to: VISITOR });
    app.notify('All replies to your client are lost, until you press “heal all”.');
  };
  return [
    ...(kills.length === 0 ? [] : [h('span', { class: 'button-set' }, 'kill leader of', ...kills)]),
    ...restartButton(app),
    ...(app.picture === undefined ? [] : [actionButton('drop replies', undefined, drop)]),
    healButton(app),
  ];
}

function healButton(app: App): HTMLElement {
  return actionButton('heal all', 'H', () => healAll(app));
}

function actorActions(app: App, actor: string): HTMLElement[] {
  const others = app.player.recording.actors.filter((name) => name !== actor);
  const onchange = (): void => {
    if (toLink.value !== '') app.select({ type: 'link', from: actor, to: toLink.value });
  };
  const toLink = h(
    'select',
    { 'aria-label': `Links of ${actor}`, 'data-do': 'link', onchange },
    h('option', { value: '' }, 'link to …'),
    ...others.map((name) => h('option', { value: name }, name)),
  );
  const status = statusOf(app, actor);
  const action = (label: string, key: string, run: typeof timeOut): HTMLElement =>
    actionButton(label, key, () => run(app, actor));
  const gid = gidOf(app, actor);
  // The key/value tab has its own buttons for requests.
  const hasRequests = canPropose(app) && !isKeyValueLab(app);
  return [
    h('b', { class: 'subject' }, actor),
    ...sendButton(app, actor),
    action(status === 'down' ? 'restart' : 'kill', 'K', toggleKilled),
    action(status === 'paused' ? 'resume' : 'pause', 'P', togglePause),
    action(isIsolated(app.player, actor) ? 'reconnect' : 'isolate', 'I', toggleIsolation),
    action('time out', 'T', timeOut),
    ...(hasRequests ? [action('propose', 'C', propose)] : []),
    ...(canPropose(app) && !isOwnScenario(app.simulated?.setup.scenario)
      ? [
          ...(hasRequests ? [action('read', 'R', read)] : []),
          action('make leader', 'L', makeLeader),
          action(isVoter(app, actor) ? 'remove' : 'add', 'A', toggleMember),
        ]
      : []),
    ...(gid === undefined
      ? []
      : [action('make leader', 'L', makeLeader), ...replicaActions(app, gid, actor)]),
    app.picture === undefined ? toLink : healButton(app),
  ];
}

function systemActions(app: App): (HTMLElement | string)[] {
  const shards = shardsOf(app);
  // On threads, the store's buttons are in its own tab.
  const isStore = shards !== undefined && canAsk(app) && liveTabOf(app) === undefined;
  const canMove = isStore && shards.groups.length > 1;
  const target = isStore ? ', a shard' : app.simulated ? ', a message' : '';
  return [
    h(
      'span',
      { class: 'hint' },
      `Click ${app.player.recording.describer.noun.one}${target} or a link, or`,
    ),
    ...(isAboutJob(app) ? jobActions(app) : []),
    ...(canMove ? [moveButton(app)] : []),
    ...(hasRaftNodes(app) ? [killLeader(app), ...restartButton(app)] : []),
    ...(isStore ? groupActions(app, shards) : []),
    ...(shards === undefined ? [actionButton('split in two', undefined, () => split(app))] : []),
    ...lossOfAll(app),
    ...(canPropose(app) && !isKeyValueLab(app)
      ? [actionButton('propose', 'C', () => propose(app))]
      : []),
    ...runJobButton(app),
    healButton(app),
    ...(app.level || app.simulated?.isPaced ? [nextMessageButton(app)] : []),
  ];
}

/** Only the demo can start a job, and its jobs share their actors' names. */
function runJobButton(app: App): HTMLElement[] {
  if (!(app.player instanceof LivePlayer) || !app.player.line?.hasJob || isJobRunning(app))
    return [];
  const run = (): void => {
    app.showLive('job');
    app.notify('Starting a job. Its workers run on new threads.');
    app.act({ type: 'ask', request: { type: 'job' } });
  };
  return [actionButton('run a MapReduce job', undefined, run)];
}

/** Creates the button that kills the leader of the group whose logs are shown. */
function killLeader(app: App): HTMLElement {
  const { prefix } = focusedGroup(app);
  const whose = prefix === '' ? '' : ` of ${groupTitle(prefix)}`;
  const kill = (): void => {
    const leader = leaderOf(app, focusedGroup(app).names);
    if (leader !== undefined) app.act({ type: 'kill', actor: leader });
  };
  const label = `${KILL_LEADER}${whose}`;
  return prefix === '' || app.simulated === undefined
    ? mainButton(label, kill)
    : actionButton(label, undefined, kill);
}

/** Returns the Raft nodes of the open live tab that are down. */
function crashedNodes(app: App): string[] {
  const names = liveTabOf(app) === undefined || isAboutJob(app) ? [] : actorsShown(app);
  return names.filter((name) => faultOf(app.player, name) === 'down');
}

function restartButton(app: App): HTMLElement[] {
  const names = crashedNodes(app);
  const [first] = names;
  if (first === undefined) return [];
  const restart = (): void => {
    for (const actor of names) app.act({ type: 'restart', actor });
  };
  const label = `restart ${names.length === 1 ? shortName(first) : `${names.length} nodes`}`;
  return [actionButton(label, undefined, restart)];
}

function hasRaftNodes({ player }: App): boolean {
  return player.recording.actors.some((name) => nodeAt(player, name) !== undefined);
}

function canAsk({ player }: App): boolean {
  return player.recording.builtInActors.length > 0 && player.refusalOf('ask') === undefined;
}

function canPropose(app: App): boolean {
  return canAsk(app) && shardsOf(app) === undefined && app.picture === undefined;
}

function statusOf({ player }: App, actor: string): ActorState['status'] {
  return player.recording.stateOf(actor, player.position).status;
}

export function toggleKilled(app: App, actor: string): void {
  app.act({ type: statusOf(app, actor) === 'down' ? 'restart' : 'kill', actor });
}

export function togglePause(app: App, actor: string): void {
  app.act({ type: statusOf(app, actor) === 'paused' ? 'resume' : 'pause', actor });
}

export function toggleIsolation(app: App, actor: string): void {
  actBothWays(app, { type: isIsolated(app.player, actor) ? 'mend' : 'cut', from: actor, to: '*' });
}

export function healAll(app: App): void {
  const { player } = app;
  const actions = healingActions(player);
  // Servers refuse the action for links. Report a refusal only if there is nothing else to do.
  const allowed = actions.filter(({ type }) => player.refusalOf(type) === undefined);
  for (const action of allowed.length > 0 ? allowed : actions) app.act(action);
  const job = coordinatorAt(app.player);
  if (hasCrashed(job) && outcomeOf(job) !== undefined) {
    app.notify('The job has ended, so its coordinator stays down. A restart would repeat the job.');
  }
}

function split(app: App): void {
  const { groups, lacksMajority } = splitOf(app.player);
  app.act({ type: 'partition', groups });
  if (lacksMajority)
    app.notify('Neither side has a majority of running nodes, so neither can elect a leader.');
}

export function propose(app: App, at?: string): void {
  if (shardsOf(app) !== undefined) {
    write(app, app.selection.type === 'shard' ? app.selection.shard : 0);
    return;
  }
  const to = at ?? leaderOf(app) ?? app.player.recording.actors[0];
  const actions = app.simulated?.session.actions ?? [];
  const count = actions.filter(({ action }) => action.type === 'ask').length;
  ask(app, { type: 'propose', to, command: `x=${count + 1}` });
}

export function read(app: App, actor: string): void {
  if (shardsOf(app) !== undefined) app.notify('Select a shard to read from.');
  else ask(app, { type: 'read', to: actor });
}

function votersOf({ player }: App, actor: string): readonly string[] {
  return configurationAround(player, actor)?.voters ?? [];
}

function isVoter(app: App, actor: string): boolean {
  return votersOf(app, actor).includes(actor);
}

/** Adds the actor to the voters or removes it, through joint consensus. */
export function toggleMember(app: App, actor: string): void {
  if (!canPropose(app)) {
    app.notify('This shortcut is unavailable here. Use the toolbar buttons, if there are any.');
    return;
  }
  const to = leaderOf(app);
  const others = votersOf(app, actor).filter((name) => name !== actor);
  const voters = isVoter(app, actor) ? others : [...others, actor].sort();
  if (to === undefined) app.notify('Membership cannot change while there is no leader.');
  else ask(app, { type: 'change', to, voters, learners: [] });
}

/** Transfers leadership to `target`. A live store finds the current leader itself. */
export function makeLeader(app: App, target: string): void {
  if (gidOf(app, target) !== undefined) {
    ask(app, { type: 'transfer', target });
    return;
  }
  const leader = leaderOf(app);
  if (!canPropose(app)) app.notify('This scenario does not support leadership transfer.');
  else if (leader === undefined) app.notify('There is no leader to transfer from.');
  else ask(app, { type: 'transfer', to: leader, target });
}

export function timeOut(app: App, actor: string): void {
  const refusal = app.player.refusalOf('jump');
  if (refusal !== undefined) app.notify(refusal);
  else app.act(presentationOf(app).timeoutOf(actor));
}
