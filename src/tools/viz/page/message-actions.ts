/** Toolbar actions for one message of a simulated run: select it, drop, delay or duplicate it. */

import type { SimAction } from '../../sim/index.js';
import { type Flight, isLostAtOnce } from '../model/flights.js';
import { nextMessage, seekInFlight } from '../model/message-choice.js';
import { textOf } from '../model/message-text.js';
import { NEVER_LOST } from '../model/player.js';
import { actionButton } from './action-button.js';
import type { App } from './app.js';
import { h } from './dom.js';
import { askSystem, isSimulatedSystem } from './system-actions.js';

/** Longer than a usual election, and long enough for the user to act before the message arrives. */
const DELAY_SECONDS = 1;
const NOT_SIMULATED = 'Single messages can be dropped or delayed only in a simulated run.';

export function messageActions(app: App, flight: Flight): HTMLElement[] {
  const duplicate = (): void =>
    actOnSelected(app, 'Duplicated', (message) => askSystem({ type: 'duplicate', message }));
  const isLossy = !app.player.recording.flights.isReliable(flight);
  return [
    // The subject comes last, so that the buttons stay in place from one message to the next.
    nextMessageButton(app),
    ...(isLossy ? [actionButton('drop', 'D', () => dropMessage(app))] : []),
    actionButton(`delay ${DELAY_SECONDS} s`, 'W', () => delayMessage(app)),
    ...(isLossy && isSimulatedSystem(app) ? [actionButton('duplicate', undefined, duplicate)] : []),
    h('b', { class: 'subject' }, `${flight.from} → ${flight.to}: ${textOf(flight).title}`),
  ];
}

export function nextMessageButton(app: App): HTMLElement {
  return actionButton('next message', 'N', () => selectNextMessage(app));
}

export function selectNextMessage(app: App): void {
  const { simulated, selection } = app;
  if (simulated === undefined) {
    app.notify(NOT_SIMULATED);
    return;
  }
  app.play(false);
  const flight = nextMessage(
    simulated,
    selection.type === 'message' ? selection.flight : undefined,
  );
  if (flight === undefined) app.notify('There are no more messages.');
  else app.select({ type: 'message', flight });
}

export function dropMessage(app: App): void {
  const { selection, simulated } = app;
  const isReliable =
    selection.type === 'message' && simulated?.recording.flights.isReliable(selection.flight);
  if (isReliable) app.notify(NEVER_LOST);
  else actOnSelected(app, 'Dropped', (message) => ({ type: 'dropMessage', message }));
}

export function delayMessage(app: App): void {
  const micros = DELAY_SECONDS * 1_000_000;
  actOnSelected(app, 'Delayed', (message) => ({ type: 'delayMessage', message, micros }));
}

/** If the selected message has already arrived, the run branches from its send. */
function actOnSelected(app: App, verb: string, actionOn: (message: number) => SimAction): void {
  const { simulated, selection } = app;
  const flight = selection.type === 'message' ? selection.flight : undefined;
  const refusal = simulated?.refusalOf('dropMessage');
  if (simulated === undefined) app.notify(NOT_SIMULATED);
  else if (refusal !== undefined) app.notify(refusal);
  else if (flight === undefined || !simulated.recording.flights.all.includes(flight)) {
    // An action in the past may have discarded the selected message.
    app.notify('Select a message first: click it, or press N.');
  } else if (isLostAtOnce(flight)) app.notify('This message was already lost when it was sent.');
  else {
    seekInFlight(simulated, flight);
    // If the run branches, `act` replaces this notice with an offer to undo.
    app.notify(`${verb} the message from ${flight.from} to ${flight.to}.`);
    app.act(actionOn(flight.message));
    app.select({ type: 'none' });
  }
}
