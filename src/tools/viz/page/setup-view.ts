/**
 * The header controls: the dialog for a new run, the share button, and saving and opening traces.
 */

import { messageOf } from '../../../runtime/support/errors.js';
import { isSameEvent } from '../../../runtime/trace/record.js';
import { formatTrace, readTrace } from '../../../runtime/trace/trace-file.js';
import { readDriven, SCENARIOS, type Setting } from '../../sim-api/index.js';
import { USER_SYSTEM } from '../model/describer.js';
import { LivePlayer } from '../model/live-player.js';
import type { Playback } from '../model/playback.js';
import { initialSetup, Player, type Setup } from '../model/player.js';
import { toHash } from '../model/run-hash.js';
import { isOwnScenario, isSystemScenario, SYSTEM, scenarioOf } from '../model/scenarios.js';
import { bootstrapEndOf } from '../model/shard-placement.js';
import { setAddress } from './address.js';
import type { App, View } from './app.js';
import { button, byId, checkbox, dialogButtons, h, setText, showPlaceholder } from './dom.js';
import { readFileText } from './file-text.js';
import { share } from './moment.js';
import { scenarioSelects, testSelect } from './scenario-choices.js';
import { LEVEL_SETTINGS, wordsOf } from './setting-labels.js';

const NODES_MAX = 9;

export class SetupView implements View {
  readonly #dialog = h('dialog', { class: 'setup', 'aria-label': 'New run' });
  readonly #title = h('button', { type: 'button', class: 'run-title', title: 'New run' });

  readonly #share: HTMLElement;

  constructor(app: App, parent: HTMLElement) {
    const onshare = () => void share(app);
    this.#share = button('Share', onshare, { class: 'share', title: 'Copy a link to this moment' });
    const file = h('input', {
      type: 'file',
      accept: '.jsonl,.json,.txt,.gz',
      hidden: true,
      onchange: () => {
        const [chosen] = file.files ?? [];
        if (chosen !== undefined) void loadTrace(app, chosen);
        file.value = '';
      },
    });
    this.#title.addEventListener('click', () => this.open(app));
    parent.append(h('span', { class: 'host' }), this.#title, file);
    byId('menu-run').append(
      this.#share,
      button('Save trace', () => saveTrace(app), { title: 'Same format as conclave sim --trace' }),
      button('Open trace', () => file.click()),
    );
    document.body.append(this.#dialog);
  }

  reset(app: App): void {
    setText(this.#title, app.player.title);
    // A recording of a simulation has the format of threads, but it names its scenario.
    const { host, scenario } = app.player.header;
    const isReal = host !== 'sim' && scenario === null;
    // A narrow window has this label next to the clock instead of in the header.
    for (const label of document.querySelectorAll('.host')) {
      setText(label, isReal ? 'real threads' : 'simulation');
      label.classList.toggle('real', isReal);
    }
    // Without the user's code, a new run could only be one of the built-in scenarios.
    this.#title.disabled =
      app.player.recording.describer === USER_SYSTEM && app.simulated === undefined;
    // Only simulated runs can be shared as links.
    this.#share.hidden = app.simulated === undefined;
  }

  drawThrottled(app: App): void {
    setText(this.#title, app.player.title);
  }

  /** Opens the dialog for a new run. */
  open(app: App): void {
    // The setup of a level would name its bug.
    const current = app.level === undefined ? app.simulated?.setup : undefined;
    this.#fill(app, current ?? initialSetup());
    this.#dialog.showModal();
  }

  #fill(app: App, setup: Setup): void {
    const { name, description } = scenarioOf(setup.scenario);
    const { common, internal } = scenarioSelects(name, (scenario) => {
      const isCalm = !SCENARIOS.some((it) => it.name === scenario);
      this.#fill(app, { scenario, seed: setup.seed, isCalm });
    });
    const { rows, bug, read } = formOf(setup);
    const advanced = h(
      'details',
      { open: internal.value !== '' || setup.bug !== undefined },
      h('summary', {}, 'Internal scenarios and injected bugs'),
      row('internal scenario', internal),
      row('injected bug', bug),
    );
    const problem = h('p', { class: 'problem', role: 'alert' });
    const onsubmit = (event: Event) => {
      const entered = read();
      try {
        app.show(new Player(entered));
      } catch (error) {
        // The dialog stays open, so that the user can correct the value.
        event.preventDefault();
        setText(problem, `The run cannot start: ${messageOf(error)}.`);
        problem.scrollIntoView({ block: 'nearest' });
        return;
      }
      setAddress(toHash({ setup: entered, driven: undefined }));
      app.play(true);
      // The dialog would return the focus to its opener, which Space would then press again.
      this.#dialog.close();
      byId('play').focus();
    };
    this.#dialog.replaceChildren(
      h(
        'form',
        { method: 'dialog', onsubmit },
        h('h2', {}, 'New run'),
        h('p', { class: 'about' }, description),
        !isSystemScenario(name) && row('scenario', common),
        ...rows,
        !isOwnScenario(name) && advanced,
        problem,
        dialogButtons(
          button('Cancel', () => this.#dialog.close()),
          h('button', { type: 'submit', class: 'primary' }, 'Start'),
        ),
      ),
    );
  }
}

interface SetupForm {
  readonly rows: HTMLElement[];
  readonly bug: HTMLElement;
  /** Returns the setup that the user has entered. */
  readonly read: () => Setup;
}

function formOf(setup: Setup): SetupForm {
  const { name, bugs, settings = {}, defaultNodes } = scenarioOf(setup.scenario);
  const digits = { inputmode: 'numeric', pattern: '[0-9]{1,19}', required: true };
  const whole = { type: 'number', min: 1, max: NODES_MAX, required: true };
  const known = Object.entries(bugs).map(([key, what]) => {
    return choice(key, `${what} (${key})`, key === setup.bug);
  });
  const seed = h('input', { value: String(setup.seed), ...digits });
  const nodes = h('input', { value: setup.nodes ?? defaultNodes, ...whole });
  const faults = checkbox(!setup.isCalm);
  const bug = h('select', {}, choice('', 'none', false), ...known);
  const common = () => ({ seed: seed.value.trim(), ...(bug.value !== '' && { bug: bug.value }) });
  if (isSystemScenario(name)) {
    const scenario = () => (faults.checked ? SYSTEM.search : SYSTEM.calm);
    return {
      rows: [row('seed', seed), row('random faults', faults)],
      bug,
      read: () => ({ ...common(), scenario: scenario(), isCalm: !faults.checked }),
    };
  }
  const test = testSelect(name);
  if (test !== undefined) {
    return {
      rows: [row('test', test), row('seed', seed)],
      bug,
      read: () => ({ ...common(), scenario: test.value, isCalm: true }),
    };
  }
  const offered = Object.entries(settings).filter(([key]) => !LEVEL_SETTINGS.includes(key));
  const own = offered.map(([key, usual]) => {
    return { key, usual, input: settingInput(setup.settings?.[key] ?? usual), ...wordsOf(key) };
  });
  const rows = [
    row('seed', seed),
    row('nodes', nodes),
    row('random faults', faults),
    ...own.map(({ label, input, help }) => row(label, input, help)),
  ];
  const read = (): Setup => {
    const changed = own.flatMap(({ key, usual, input }): [string, Setting][] => {
      const value = typeof usual === 'boolean' ? input.checked : Number(input.value);
      return value === usual ? [] : [[key, value]];
    });
    return {
      scenario: name,
      ...common(),
      nodes: Number(nodes.value),
      isCalm: !faults.checked,
      ...(changed.length > 0 && { settings: Object.fromEntries(changed) }),
    };
  };
  return { rows, bug, read };
}

function choice(value: string, text: string, selected: boolean): HTMLOptionElement {
  return h('option', { value, selected }, text);
}

function settingInput(value: Setting): HTMLInputElement {
  if (typeof value === 'boolean') return checkbox(value);
  return h('input', { type: 'number', min: 0, value, required: true });
}

function row(label: string, control: HTMLElement, help = ''): HTMLElement {
  const more = help !== '' && h('small', {}, help);
  return h('label', { class: 'field' }, h('span', {}, label), control, more);
}

function saveTrace(app: App): void {
  const { header, recording } = app.player;
  // Live events arrive in batches whose sequence numbers can skip or repeat, so renumber them.
  const events = recording.events.map((event, seq) =>
    event.seq === seq ? event : { ...event, seq },
  );
  const parts = [...formatTrace(header, events)];
  const url = URL.createObjectURL(new Blob(parts, { type: 'application/jsonl' }));
  const name = `${header.scenario ?? 'live'}-${header.seed ?? recording.length}.jsonl`;
  h('a', { href: url, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(url), 10_000);
  const command = header.host === 'sim' ? 'replay runs it again' : 'viz --replay shows it';
  const use = isOwnScenario(header.scenario) ? 'Open trace runs it again' : `conclave ${command}`;
  app.notify(`Saved ${name}: ${use}.`);
}

async function loadTrace(app: App, file: File): Promise<void> {
  try {
    openTrace(app, await readFileText(file));
  } catch (error) {
    app.notify(`Cannot open ${file.name}: ${messageOf(error)}`);
  }
}

/** Shows the end of the run that `conclave sim --shrink` has embedded in this file. */
export function showEmbeddedTrace(app: App, text: string): void {
  const { header, events } = readTrace(text.split('\n'));
  const origin = header.seed === null ? 'exhaustive search' : `seed ${header.seed} · shrunk`;
  const title = `${header.scenario} · ${origin}`;
  const player = new LivePlayer({ title, header, now: () => performance.now() });
  player.addEvents(events, 0);
  player.toEnd();
  app.show(player);
  if (player.isPaced) return;
  app.setSpeed(0.01);
  byId('tab-events').click();
}

/** Loads the trace that `conclave viz --replay` serves along with the visualizer. */
export async function loadServedTrace(app: App, token: string): Promise<void> {
  showPlaceholder('Loading the trace …');
  try {
    const response = await fetch(`trace-${token}.jsonl`).catch(() => undefined);
    if (!response?.ok) throw new Error('run conclave viz again, and open the URL that it prints');
    openTrace(app, await response.text());
  } catch (error) {
    showPlaceholder(`Cannot load the trace: ${messageOf(error)}`);
  }
}

/**
 * Opens a trace. A simulator trace is reproduced from its seed and actions. A trace from worker
 * threads cannot be reproduced, so its recorded events are shown.
 */
function openTrace(app: App, text: string): void {
  const { header, events } = readTrace(text.split('\n'));
  const { seed, scenario, host, options } = header;
  if (host !== 'sim' || seed === null || scenario === null) {
    const title = 'worker thread trace';
    const player = new LivePlayer({ title, header, now: () => performance.now() });
    player.addEvents(events, 0);
    seekToOpening(player);
    app.show(player);
    // An address cannot hold these events, but it must not name the previous run.
    setAddress('');
    app.setSpeed(1);
    app.notify(
      `Loaded ${events.length} events from worker threads. Press Play or seek to any moment.`,
    );
    return;
  }
  const { driven, ...rest } = options;
  const setup = { isCalm: false, ...rest, seed, scenario } as Setup;
  const player = new Player(setup, driven === undefined ? undefined : readDriven(driven));
  app.show(player);
  if (driven === undefined) player.advance((events.at(-1)?.at ?? 0) - player.time);
  setAddress(toHash({ setup, driven: player.session.driven }));
  const differs = events.findIndex((event, at) => {
    return !isSameEvent(event, player.recording.events[at]);
  });
  app.notify(
    differs < 0
      ? `Reproduced the trace: all ${events.length} events match.`
      : `This version diverges from the trace at event ${differs}. ` +
          'To see the recorded run, open the file with the release that wrote it.',
  );
  seekToOpening(player);
  app.changed();
}

/** Seeks to the start of a trace. A sharded store has nothing to show until it has its shards. */
function seekToOpening(player: Playback): void {
  const position = bootstrapEndOf(player.recording);
  if (position === undefined) player.seek(player.startTime);
  else player.seekPosition(position);
}
