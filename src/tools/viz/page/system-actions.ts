/** Sends the user's requests to a system of `defineSystem`, and has the dialog for an event. */
import { type ChartModel, statesOf } from '../../../runtime/chart-model/model.js';
import { messageOf } from '../../../runtime/support/errors.js';
import { APPLICATION, KEY_LENGTH_MAX } from '../../../services/system/addresses.js';
import { RESTORED } from '../../../services/system/messages.js';
import type { SimAction } from '../../sim/index.js';
import { eventOf, type SystemRequest } from '../live/system-requests.js';
import { LivePlayer } from '../model/live-player.js';
import { isSystemScenario } from '../model/scenarios.js';
import { actionButton } from './action-button.js';
import type { App } from './app.js';
import { button, dialogButtons, h, setText } from './dom.js';

export function askSystem(request: SystemRequest): SimAction {
  return { type: 'ask', request };
}

export function isSimulatedSystem({ simulated }: App): boolean {
  return isSystemScenario(simulated?.setup.scenario);
}

/** Only the playground and `conclave run` accept events. */
export function sendButton(app: App, actor: string): HTMLElement[] {
  const isLive = app.player instanceof LivePlayer && app.player.line?.takesEvents === true;
  if (!isLive && !isSimulatedSystem(app)) return [];
  return [actionButton('send event', undefined, () => app.attempt(() => showDialog(app, actor)))];
}

/** Lists the events that any state handles. Without a chart, the user must write the type. */
function eventTypesOf(chart: string | undefined): string[] {
  if (chart === undefined) return ['*'];
  const transitions = statesOf((JSON.parse(chart) as ChartModel).root).flatMap(
    (it) => it.transitions,
  );
  const types = transitions.flatMap(({ event }) => event ?? []);
  return [...new Set(types)].filter((it) => !it.startsWith('xstate.') && it !== RESTORED);
}

function showDialog(app: App, actor: string): void {
  const { recording, position } = app.player;
  const types = eventTypesOf(recording.chartOf(actor)?.text);
  if (types.length === 0) throw new RangeError(`${actor} handles no events from outside.`);
  const isFamily = recording.stateOf(actor, position).members !== undefined;
  const type = h('select', {}, ...types.map((it) => h('option', { value: it }, it)));
  const key = h('input', { required: true, maxlength: KEY_LENGTH_MAX, autocapitalize: 'off' });
  const fields = h('textarea', { rows: 4, placeholder: '{"amount": 5}', spellcheck: 'false' });
  const problem = h('p', { class: 'problem', role: 'alert' });
  const onsubmit = (event: Event): void => {
    event.preventDefault();
    const request = {
      type: 'send',
      actor,
      key: key.value,
      event: type.value,
      fields: fields.value,
    } as const;
    try {
      eventOf(request);
    } catch (error) {
      setText(problem, messageOf(error));
      return;
    }
    dialog.close();
    app.act(askSystem(request));
    // Otherwise the event would stay in flight, or a live view would stay in the past.
    if (app.simulated === undefined) app.toEnd();
    else app.play(true);
  };
  const field = (name: string, control: HTMLElement) =>
    h('label', { class: 'field' }, name, control);
  const form = h(
    'form',
    { onsubmit },
    h('h2', {}, `Send an event to ${actor}`),
    h('p', { class: 'about' }, `Its sender is “${APPLICATION}”, which discards any reply.`),
    isFamily && field('Key of the member', key),
    field('Type', type),
    field('Fields as JSON', fields),
    problem,
    dialogButtons(
      button('Cancel', () => dialog.close()),
      h('button', { class: 'primary' }, 'Send'),
    ),
  );
  const attributes = {
    class: 'send-event',
    'aria-label': 'Send an event',
    onclose: () => dialog.remove(),
  };
  const dialog: HTMLDialogElement = h('dialog', attributes, form);
  document.body.append(dialog);
  dialog.showModal();
}
