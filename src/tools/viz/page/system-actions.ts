/** Sends the user's requests to a system of `defineSystem`. */

import { memberAddress } from '../../../services/system/messaging/addresses.js';
import type { SimAction } from '../../sim/index.js';
import { finishedText, type SystemRequest } from '../live/system-requests.js';
import { hasFinished, matchesEvent } from '../model/chart-events.js';
import { LivePlayer } from '../model/live-player.js';
import { keyThatHandles, type Receiver } from '../model/receivers.js';
import { isSystemScenario } from '../model/scenarios.js';
import { actionButton } from './action-button.js';
import type { App } from './app.js';
import { showSendDialog } from './send-dialog.js';

type EventRequest = Extract<SystemRequest, { type: 'send' | 'request' }>;

export function askSystem(request: SystemRequest): SimAction {
  return { type: 'ask', request };
}

export function isSimulatedSystem({ simulated }: App): boolean {
  return isSystemScenario(simulated?.setup.scenario);
}

/** Only the playground and `conclave run` accept events. */
export function takesEvents(app: App): boolean {
  const isLive = app.player instanceof LivePlayer && app.player.line?.takesEvents === true;
  return isLive || isSimulatedSystem(app);
}

export function sendButton(app: App, actor: string): HTMLElement[] {
  const open = () => showSendDialog(app, { actors: [actor], send: (it) => send(app, it) });
  return takesEvents(app) ? [actionButton('send event', undefined, () => app.attempt(open))] : [];
}

/**
 * Handles a click on an arrow, whose source is active in these actors. The playground sends at once
 * if the receiver is clear, and `requests` has exactly one event for the arrow.
 */
export function sendFromArrow(
  app: App,
  actors: readonly string[],
  types: readonly string[],
  child: Receiver['child'],
): void {
  const [actor = '', ...others] = actors;
  const listed = (app.reader?.examples() ?? []).filter((it) => it.actor === actor && !child);
  const [example, second] = listed.filter(({ event }) =>
    types.some((it) => matchesEvent(it, event)),
  );
  const key = app.memberKeys.get(actor) ?? onlyKey(app, actor, types[0] ?? '', example?.keys ?? []);
  if (example && !second && others.length === 0 && key !== undefined && isSimulatedSystem(app)) {
    send(app, { type: 'request', actor, key, event: example.event });
  } else showSendDialog(app, { actors, child, type: types[0], send: (it) => send(app, it) });
}

/** Empty for a named actor. Undefined if the user must choose among the members of a family. */
function onlyKey(
  { player, reader }: App,
  actor: string,
  type: string,
  listed: readonly string[],
): string | undefined {
  if (listed.length === 0) return '';
  if (listed.length > 1 || reader === undefined) return undefined;
  // The arrow may be marked because of a member that `requests` does not list.
  return keyThatHandles(player, reader, { actor, type, listed }) === listed[0]
    ? listed[0]
    : undefined;
}

function send(app: App, request: EventRequest): void {
  const { actor, key } = request;
  const { recording, position } = app.player;
  // A running system gets the event now, even while the view shows its past.
  const now = app.simulated === undefined ? recording.length : position;
  const { value, members, status } = recording.stateOf(actor, now);
  if (status === 'down') {
    app.notify(`${actor} is down, so the event was not sent. Restart ${actor} first.`);
    return;
  }
  if (status === 'paused') app.notify(`${actor} is paused. It handles the event when it resumes.`);
  const state = members === undefined ? value : Object(app.reader?.read(actor, key)).value;
  // The call to a paused actor times out, although its event stays in the mailbox.
  const line = app.player instanceof LivePlayer ? app.player.line : undefined;
  if (line !== undefined && status === 'paused') void line.request(askSystem(request));
  else app.act(askSystem(request));
  if (members !== undefined) app.selectMember(actor, key);
  // Under `conclave run`, the answer to the request says this.
  if (app.simulated !== undefined && hasFinished(recording.chartOf(actor), state)) {
    app.notify(finishedText(members === undefined ? actor : memberAddress(actor, key)));
  }
  // Otherwise a live view would stay in the past.
  if (app.simulated === undefined) app.toEnd();
}
