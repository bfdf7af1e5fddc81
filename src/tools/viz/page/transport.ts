/** The playback controls: play, pause, step, seek, speed, and jumps to marks. */

import type { MarkKind } from '../model/marks.js';
import type { Playback } from '../model/playback.js';
import { timeText } from '../model/words.js';
import { type App, SPEEDS, type View } from './app.js';
import { button, h, s, set, setText } from './dom.js';
import { installMenu } from './menu.js';

const SCRUB_STEPS = 2000;
const STRIP_WIDTH = 1000;
const JUMPS: readonly MarkKind[] = ['election', 'commit', 'fault', 'violation'];

export class Transport implements View {
  readonly #play: HTMLButtonElement;
  /** Returns to the present of a live system, or to the end of a trace. */
  readonly #latest: HTMLButtonElement;
  readonly #scrub: HTMLInputElement;
  readonly #speed: HTMLInputElement;
  readonly #speedText = h('output', { class: 'speed-text' });
  readonly #now = h('b');
  readonly #event = h('small');
  readonly #time = h(
    'output',
    { class: 'time' },
    this.#now,
    ' ',
    h('span', { class: 'host' }),
    this.#event,
  );
  readonly #strip = s('svg', {
    viewBox: `0 0 ${STRIP_WIDTH} 12`,
    preserveAspectRatio: 'none',
    class: 'strip',
    'aria-hidden': 'true',
  });
  #marks = '';

  constructor(app: App, parent: HTMLElement) {
    this.#play = button('Play', () => app.togglePlay(), { class: 'play', id: 'play' });
    this.#scrub = h('input', {
      type: 'range',
      min: 0,
      max: SCRUB_STEPS,
      value: 0,
      class: 'scrub',
      'aria-label': 'Position in the run',
      oninput: () => {
        const { startTime, endTime, recording } = app.player;
        const share = Number(this.#scrub.value) / SCRUB_STEPS;
        if (recording.describer.timeline === 'steps') {
          app.seekPosition(Math.round(share * recording.length));
        } else app.seek(startTime + share * (endTime - startTime));
      },
    });
    this.#speed = h('input', {
      type: 'range',
      min: Math.log10(SPEEDS.min),
      max: Math.log10(SPEEDS.max),
      step: 0.05,
      class: 'speed',
      'aria-label': 'Speed',
      oninput: () => app.setSpeed(10 ** Number(this.#speed.value)),
    });
    const control = (sign: string, label: string, key: string, run: () => void, id?: string) =>
      button(sign, run, { 'aria-label': label, title: `${label} (${key})`, id });
    this.#latest = control('▶|', 'To the latest event', 'End', () => app.toEnd());
    parent.append(
      h(
        'div',
        { class: 'group main' },
        control('‹', 'One event back', '←', () => app.step(-1), 'step-back'),
        this.#play,
        control('›', 'One event forward', '→', () => app.step(1), 'step'),
        this.#latest,
      ),
      h('div', { class: 'scrubber' }, this.#strip, this.#scrub),
      this.#time,
      h(
        'label',
        { class: 'group' },
        h('span', { class: 'word' }, 'speed'),
        this.#speed,
        this.#speedText,
      ),
      jumpMenu(app),
    );
  }

  reset(app: App): void {
    this.#latest.hidden = app.simulated !== undefined;
    this.#marks = '-';
  }

  draw(app: App): void {
    const { player, isPlaying, speed } = app;
    setText(this.#play, isPlaying ? 'Pause' : 'Play');
    set(this.#play, 'aria-pressed', String(isPlaying));
    const share = player.isAtEnd ? 1 : shareOf(player, player.position, player.time);
    this.#scrub.value = String(Math.round(share * SCRUB_STEPS));
    this.#scrub.setAttribute('aria-valuetext', timeText(player.time));
    setText(this.#now, timeText(player.time));
    setText(this.#event, `event ${player.position} of ${player.recording.length}`);
    if (document.activeElement !== this.#speed) this.#speed.value = String(Math.log10(speed));
    setText(this.#speedText, `${speed >= 10 ? Math.round(speed) : Number(speed.toPrecision(2))}×`);
  }

  drawThrottled({ player }: App): void {
    const { marks } = player.recording;
    const { startTime } = player;
    const length = Math.max(1, player.endTime - startTime);
    const shown = marks.all
      .filter(({ kind }) => kind !== 'commit' && kind !== 'answer')
      .slice(-400);
    const key = `${shown.length} ${startTime} ${length}`;
    if (key === this.#marks) return;
    this.#marks = key;
    const lines = shown.map(({ kind, position, at }) => {
      const x = shareOf(player, position, at) * STRIP_WIDTH;
      return s('rect', { x: x - 1.2, y: 0, width: 2.4, height: 12, class: kind });
    });
    this.#strip.replaceChildren(...lines);
  }
}

/** Returns a moment's place on the scrubber, which counts events in a timeline of steps. */
function shareOf(
  { recording, startTime, endTime }: Playback,
  position: number,
  at: number,
): number {
  if (recording.describer.timeline === 'steps') return position / Math.max(1, recording.length);
  return endTime === startTime ? 1 : (at - startTime) / (endTime - startTime);
}

/** The menu stays open, so that the user can jump several times. */
function jumpMenu(app: App): HTMLElement {
  const opener = h('button', { type: 'button', popovertarget: 'jump-menu' }, 'Jump');
  const menu = h(
    'div',
    { id: 'jump-menu', class: 'menu', popover: true, 'data-stays-open': true },
    ...JUMPS.map((kind) => jumpButtons(app, kind)),
    h(
      'span',
      { class: 'jump' },
      button('|◀', () => app.seek(0), { 'aria-label': 'To the beginning' }),
      h('span', {}, 'start, end'),
      button('▶|', () => app.toEnd(), { 'aria-label': 'To the end' }),
    ),
  );
  installMenu(opener, menu);
  return h('div', { class: 'jumps' }, opener, menu);
}

function jumpButtons(app: App, kind: MarkKind): HTMLElement {
  return h(
    'span',
    { class: `jump ${kind}${kind === 'fault' ? ' of-system' : ''}` },
    button('‹', () => app.jump(kind, -1), { 'aria-label': `To the previous ${kind}` }),
    h('span', {}, kind),
    button('›', () => app.jump(kind, 1), {
      'aria-label': `To the next ${kind}`,
      id: `next-${kind}`,
    }),
  );
}
