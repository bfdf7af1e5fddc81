/** The panel of the statechart player. It keeps the session, the chart and the address in sync. */
import { type AnyTransitionDefinition, isMachineSnapshot } from 'xstate';
import type { ChartModel } from '../../../../runtime/chart-model/model.js';
import { activePaths } from '../../../../runtime/chart-model/paths.js';
import { assumableArrows, skippableArrows } from '../../play/arrows.js';
import { keyOf } from '../../play/assumptions.js';
import { eventOffers, type Offer, payloadsOf, pendingOffers } from '../../play/offers.js';
import type { PlayedActor, Step } from '../../play/run.js';
import { decodeSequence, encodeSequence, type LoadMachine, Session } from '../../play/session.js';
import { arrowText, isAmong, modelOf, shapeOf } from '../../play/transitions.js';
import { errorText } from '../../play/value-text.js';
import type { Label } from '../chart-drawings.js';
import type { ChartViewer } from '../chart-viewer.js';
import { button, h, setText } from '../dom.js';
import { jsonEditor, OfferRow, openerOf, parseJson } from './offer-row.js';
import { contextSection, guardSection, section, stateLine, stepSection } from './sections.js';

interface PanelOptions {
  /** The chart's name in the address. */
  readonly id: string;
  readonly element: HTMLElement;
  readonly model: ChartModel;
  readonly viewer: ChartViewer;
  readonly load: LoadMachine;
  /** These say which code does not run. */
  readonly notices: readonly HTMLElement[];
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
    this.#change((it) =>
      it.with({ position: 0, assume: [], skip: [], input: parseJson(this.#input.value) }),
    );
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
    const { run, sequence, records, problem = records.at(-1)?.warnings.join('\n') ?? '' } = session;
    const machines = run.actors.filter(({ ref }) => isMachineSnapshot(ref.getSnapshot()));
    const shown = machines.find((it) => it.address === this.#shown) ?? (machines[0] as PlayedActor);
    this.#shown = shown.address;
    const take = (step: Step): void => this.#change((it) => it.take(step));
    const mark = (): void => this.#mark(shown, [...events, ...pending]);
    const assume = ({ offer, step }: OfferRow): void => {
      const { address = '' } = run.actors.find((it) => it.ref === offer.receiver) ?? {};
      const keys = offer.candidates.slice(0, 1).map((it) => keyOf(address, it));
      if (step !== undefined) take({ ...step, assume: keys });
    };
    const rowOf = (it: Offer) =>
      new OfferRow(it, run, { drafts: this.#drafts, take, assume, onEdit: mark });
    const events = eventOffers(shown).map(rowOf);
    const pending = pendingOffers(run).map(rowOf);
    const elementOf = (row: OfferRow): HTMLElement => row.element;
    const start = button('start with', () => this.#restart(), { 'data-key': 'start' });
    const focused = document.activeElement?.getAttribute('data-key');
    const input = section('Input', [h('li', {}, start, this.#input)]);
    // A suggested input has only placeholders, so the user must see it first.
    const hasInput = !['', '{}'].includes(this.#input.value);
    input.hidden = !hasInput;
    this.#body.replaceChildren(
      ...this.#options.notices,
      ...(hasInput ? [input] : []),
      section('Machines', machines.length > 1 ? [this.#chooser(machines)] : []),
      section('Events', events.map(elementOf)),
      section('Pending actors and delays', pending.map(elementOf)),
      section('Automatic transitions of this step', this.#skipButtons(shown)),
      guardSection(session, take),
      contextSection(session, shown.address),
      ...(hasInput ? [] : [input]),
      ...(input.hidden ? [openerOf(input, '+ input', 'Add an input')] : []),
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
    this.#state.classList.toggle('assumed', records.at(-1)?.isAssumed);
    setText(this.#problem, problem);
    this.#draw(shown);
    mark();
  }

  #skipButtons(actor: PlayedActor): HTMLElement[] {
    return skippableArrows(this.#session.run, actor).map(({ transition, take }) => {
      const text = arrowText(transition);
      const skip = button('skip', () => this.#change(take), {
        class: 'player-link',
        title: `Repeat the step, and stay in ${transition.source.key}`,
        'aria-label': `Skip ${text}`,
        'data-key': `stay ${keyOf(actor.address, transition)}`,
      });
      return h('li', {}, h('span', {}, text), skip);
    });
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

  #mark(actor: PlayedActor, all: readonly OfferRow[]): void {
    const { ref } = actor;
    const rows = all.filter(({ offer }) => offer.receiver === ref);
    const taken = this.#session.run.taken.filter((it) => it.ref === ref).map((it) => it.transition);
    const arrows = assumableArrows(this.#session.run, actor);
    const has = (label: Label, transitions: readonly AnyTransitionDefinition[]): boolean => {
      return transitions.some((it) => isAmong(label.transitions, it));
    };
    const enabledRow = (label: Label) => rows.find((it) => has(label, it.selected));
    const arrowOf = (label: Label) => arrows.find((it) => has(label, [it.transition]));
    this.#options.viewer.mark({
      active: ['', ...activePaths(ref.getSnapshot().value)],
      isTaken: (label) => has(label, taken),
      statusOf: (label) => (enabledRow(label) ? 'enabled' : arrowOf(label) && 'blocked'),
      press: (label) => {
        const enabled = enabledRow(label);
        const arrow = arrowOf(label);
        const row =
          enabled ?? rows.find((it) => arrow && it.offer.candidates.includes(arrow.transition));
        // A row without a step has an invalid payload, and pressing it focuses the editor.
        if (row !== undefined && (enabled || row.step === undefined)) row.press();
        else if (arrow !== undefined) this.#change((it) => arrow.take(it, row?.step));
      },
    });
  }
}
