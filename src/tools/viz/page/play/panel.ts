/** The panel of the statechart player. It keeps the session, the chart and the address in sync. */
import { type AnyTransitionDefinition, isMachineSnapshot } from 'xstate';
import type { ChartModel } from '../../../../runtime/chart-model/model.js';
import { activePaths } from '../../../../runtime/chart-model/paths.js';
import { eventOffers, type Offer, payloadsOf, pendingOffers } from '../../play/offers.js';
import type { PlayedActor, Step } from '../../play/run.js';
import {
  decodeSequence,
  encodeSequence,
  errorText,
  type LoadMachine,
  Session,
} from '../../play/session.js';
import type { Label } from '../chart-drawings.js';
import type { ChartViewer } from '../chart-viewer.js';
import { button, h, setText } from '../dom.js';
import { jsonEditor, OfferRow, parseJson } from './offer-row.js';
import { contextSection, guardSection, section, stateLine, stepSection } from './sections.js';
import { isOnLabel, modelOf, shapeOf } from './transitions.js';

interface PanelOptions {
  /** The chart's name in the address. */
  readonly id: string;
  readonly element: HTMLElement;
  readonly model: ChartModel;
  readonly viewer: ChartViewer;
  readonly load: LoadMachine;
  /** Says why the machine runs without its code, or is empty. */
  readonly notice: string;
}

export class PlayerPanel {
  readonly #options: PanelOptions;
  readonly #drafts = new Map<string, string>();
  readonly #back = button('Back', () => this.#goTo(this.#session.sequence.position - 1));
  readonly #forward = button('Forward', () => this.#goTo(this.#session.sequence.position + 1));
  readonly #share = button('Copy link', () => void this.#copyLink());
  readonly #input = jsonEditor('Input', () => this.#restart());
  readonly #state = h('p', { class: 'player-state', role: 'status' });
  readonly #problem = h('p', { class: 'player-problem', role: 'alert' });
  readonly #body = h('div', { class: 'player-body' });
  #session!: Session;
  /** The address of the machine that the chart shows. */
  #shown = '';
  /** That address and the shape of its chart, as last drawn. */
  #drawn: string;
  /** Changes are queued, because a replay can wait for the module's top-level `await`. */
  #changes = Promise.resolve();

  constructor(options: PanelOptions) {
    this.#options = options;
    this.#drawn = shapeOf(options.model);
  }

  open(): void {
    const restart = button('Restart', () => this.#restart());
    const bar = h('div', { class: 'player-bar' }, this.#back, this.#forward, restart, this.#share);
    this.#options.element.append(bar, this.#state, this.#problem, this.#body);
    this.#readAddress();
    addEventListener('hashchange', () => {
      if (location.hash.startsWith(this.#prefix)) this.#readAddress();
      else if (location.hash === `#${this.#options.id}`) this.#writeAddress();
    });
  }

  get #prefix(): string {
    return `#${this.#options.id}&run=`;
  }

  /** Leaves the address as it is, so a replay that an edit has stopped continues after the fix. */
  #readAddress(): void {
    const { load } = this.#options;
    const { hash } = location;
    const sequence = decodeSequence(hash.split(this.#prefix)[1] ?? '');
    this.#enqueue(async () => {
      this.#session = await (sequence
        ? Session.replay(load, sequence)
        : Session.start(load, Date.now()));
      if (sequence === undefined && hash.includes('&run=')) {
        this.#session.problem ??=
          'The link is incomplete or for another machine. This is a new run.';
      }
      this.#input.value = JSON.stringify(this.#session.sequence.input) ?? '';
      for (const [key, payload] of payloadsOf(this.#session.sequence.steps)) {
        this.#drafts.set(key, JSON.stringify(payload));
      }
    });
  }

  #writeAddress(): void {
    const hash = this.#prefix + encodeSequence(this.#session.sequence);
    try {
      history.replaceState(history.state, '', hash);
    } catch {
      // Browsers limit the rate of this call. A later step writes the whole sequence again.
    }
  }

  async #copyLink(): Promise<void> {
    this.#writeAddress();
    try {
      await navigator.clipboard.writeText(location.href);
      setText(this.#share, 'Copied');
    } catch {
      setText(this.#problem, 'The browser refused to copy. Copy the link from the address bar.');
    }
  }

  #goTo(position: number): void {
    this.#change((it) => it.with({ position }));
  }

  #restart(): void {
    this.#change((it) => it.with({ position: 0, input: parseJson(this.#input.value) }));
  }

  #change(next: (session: Session) => Promise<Session>): void {
    this.#enqueue(async () => {
      this.#session = await next(this.#session);
      this.#writeAddress();
    });
  }

  #enqueue(change: () => Promise<void>): void {
    this.#changes = this.#changes
      .then(change)
      .then(() => this.#render())
      .catch((error) => setText(this.#problem, errorText(error)));
  }

  #render(): void {
    const session = this.#session;
    const { run, sequence, problem = '' } = session;
    const machines = run.actors.filter(({ ref }) => isMachineSnapshot(ref.getSnapshot()));
    const shown = machines.find((it) => it.address === this.#shown) ?? (machines[0] as PlayedActor);
    this.#shown = shown.address;
    const take = (step: Step): void => this.#change((it) => it.take(step));
    const mark = (): void => this.#mark(shown, [...events, ...pending]);
    const rowOf = (it: Offer) =>
      new OfferRow(it, run, { drafts: this.#drafts, take, onEdit: mark });
    const events = eventOffers(shown).map(rowOf);
    const pending = pendingOffers(run).map(rowOf);
    const elementOf = (row: OfferRow): HTMLElement => row.element;
    const start = button('start with', () => this.#restart(), { 'data-key': 'start' });
    const focused = document.activeElement?.getAttribute('data-key');
    const input = section('Input', [h('li', {}, start, this.#input)]);
    // A suggested input has only placeholders, so the user must see it first.
    const hasInput = sequence.input !== undefined;
    this.#body.replaceChildren(
      h('p', { class: 'player-notice' }, this.#options.notice),
      ...(hasInput ? [input] : []),
      section('Machines', machines.length > 1 ? [this.#chooser(machines)] : []),
      section('Events', events.map(elementOf)),
      section('Pending actors and delays', pending.map(elementOf)),
      guardSection(session, take),
      contextSection(session, shown.address),
      ...(hasInput ? [] : [input]),
      stepSection(session, (position) => this.#goTo(position)),
    );
    if (focused) {
      const controls = [...this.#body.querySelectorAll<HTMLElement>('[data-key]')];
      const same = controls.find((it) => it.dataset['key'] === focused);
      (same ?? controls.find((it) => !input.contains(it)))?.focus({ preventScroll: true });
    }
    this.#back.disabled = sequence.position === 0;
    this.#forward.disabled = sequence.position === sequence.steps.length;
    setText(this.#share, 'Copy link');
    setText(this.#state, stateLine(shown.ref.getSnapshot()));
    setText(this.#problem, problem);
    this.#draw(shown);
    mark();
  }

  #chooser(machines: readonly PlayedActor[]): HTMLElement {
    const buttons = machines.map(({ address, name }) => {
      const show = (): void => {
        this.#shown = address;
        this.#render();
      };
      return button(address === '' ? this.#options.model.name : name, show, {
        'aria-pressed': String(address === this.#shown),
        'data-key': `show ${address}`,
      });
    });
    return h('li', { class: 'topics' }, ...buttons);
  }

  /** Even the root can differ from the command's chart, if its module reads the environment. */
  #draw({ ref, address }: PlayedActor): void {
    const { model, viewer } = this.#options;
    const running = modelOf(ref.getSnapshot().machine);
    const key = address + shapeOf(running);
    if (key !== this.#drawn) void viewer.show({ model: key === shapeOf(model) ? model : running });
    this.#drawn = key;
  }

  #mark({ ref }: PlayedActor, all: readonly OfferRow[]): void {
    const rows = all.filter(({ offer }) => offer.receiver === ref);
    const taken = this.#session.run.taken.filter((it) => it.ref === ref).map((it) => it.transition);
    const on = (label: Label, transitions: readonly AnyTransitionDefinition[]) => {
      return transitions.filter((it) => isOnLabel(label, it));
    };
    const rowsOf = (label: Label) => rows.filter((it) => on(label, it.offer.candidates).length > 0);
    const enabledRow = (label: Label) =>
      rowsOf(label).find((it) => on(label, it.selected).length > 0);
    this.#options.viewer.mark({
      active: ['', ...activePaths(ref.getSnapshot().value)],
      isTaken: (label) => on(label, taken).length > 0,
      statusOf: (label) => {
        if (rowsOf(label).length === 0) return undefined;
        return enabledRow(label) === undefined ? 'blocked' : 'enabled';
      },
      press: (label) => {
        const [first] = rowsOf(label);
        const enabled = enabledRow(label);
        if (enabled !== undefined) enabled.press();
        else first?.explain(on(label, first.offer.candidates));
      },
    });
  }
}
