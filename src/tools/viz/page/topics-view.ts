/**
 * The header's tabs: Raft roles, key/value, task lifecycle and shard migration. In the playground,
 * a tab starts a scenario without random faults. For a live system or a trace, a tab shows one part
 * of that system, and the tabs that the system lacks are hidden.
 */

import type { ScenarioRequest } from '../../sim/scenario.js';
import { DEFAULT_SETUP, initialSetup, type Setup } from '../model/player.js';
import { toHash } from '../model/run-hash.js';
import { loadedRaft } from '../model/scenarios.js';
import { EXAMPLE_JOB, exampleStore, STORE_START_MICROS } from '../stories/courses.js';
import { type App, type LiveTab, SPEEDS, type View } from './app.js';
import { button, byId, set } from './dom.js';
import { liveTabOf, liveTabsOf } from './focus.js';

interface Topic {
  readonly label: string;
  /** Undefined for keys and values, because a live store has a command line instead. */
  readonly liveTab?: LiveTab;
  readonly setup: Setup;
  /** The playback speed at which a user can follow the chart's transitions. */
  readonly speed: number;
  /** The simulated time that is skipped at the start, while the system bootstraps. */
  readonly skipMicros: number;
  /** The keys and values that are put at the start. */
  readonly data?: Readonly<Record<string, string>>;
  /** A request that is pending when playback starts, so that the page has something to show. */
  readonly opening?: ScenarioRequest;
}

/** Enough time for a new client to find the leader and finish a put. */
const PUT_MICROS = 400_000;

const TOPICS: readonly Topic[] = [
  {
    label: 'Raft roles',
    liveTab: 'raft',
    setup: DEFAULT_SETUP,
    speed: SPEEDS.usual,
    skipMicros: 0,
  },
  {
    label: 'Key/value',
    setup: {
      scenario: 'kv-lab',
      seed: '7',
      nodes: 3,
      isCalm: true,
      settings: { operationsPerMinute: 0 },
    },
    speed: SPEEDS.usual,
    skipMicros: 1_000_000,
    data: { color: 'blue', fruit: 'apple' },
  },
  {
    label: 'Task lifecycle',
    liveTab: 'job',
    setup: EXAMPLE_JOB,
    speed: 1,
    skipMicros: 0,
  },
  {
    label: 'Shard migration',
    liveTab: 'store',
    setup: exampleStore(3),
    speed: SPEEDS.usual,
    skipMicros: STORE_START_MICROS,
    opening: { type: 'move', shards: [0], gid: 2 },
  },
];

export class TopicsView implements View {
  readonly #buttons: ReadonlyMap<Topic, HTMLElement>;

  /** `onChosen` is called after a tab has opened its run. */
  constructor(app: App, parent: HTMLElement, onChosen: () => void) {
    const own = { ...(TOPICS[0] as Topic), label: 'Your Raft', setup: initialSetup() };
    const topics = loadedRaft() === undefined ? TOPICS : [own];
    const buttonOf = (topic: Topic) =>
      button(topic.label, () => {
        choose(app, topic);
        onChosen();
      });
    this.#buttons = new Map(topics.map((it) => [it, buttonOf(it)]));
    parent.append(...this.#buttons.values());
  }

  /** Sets the speed that suits the scenario, however the run was opened. */
  reset(app: App): void {
    const isJob = app.simulated?.test?.lab === 'mr';
    const scenario = isJob ? 'mapreduce-lab' : app.simulated?.setup.scenario;
    const topic = TOPICS.find(({ setup }) => setup.scenario === scenario);
    if (topic !== undefined && app.story === undefined) app.setSpeed(topic.speed);
  }

  drawThrottled(app: App): void {
    const scenario = app.simulated?.setup.scenario;
    for (const [topic, element] of this.#buttons) {
      const isShown =
        scenario === undefined
          ? liveTabOf(app) === topic.liveTab
          : scenario === topic.setup.scenario;
      set(element, 'aria-pressed', String(isShown && (app.story ?? app.level) === undefined));
      element.hidden =
        scenario === undefined && !liveTabsOf(app).some((it) => it === topic.liveTab);
    }
  }
}

function choose(app: App, { setup, skipMicros, data, opening, liveTab }: Topic): void {
  byId('tab-chart').click();
  if (app.simulated === undefined) {
    if (liveTab !== undefined) app.showLive(liveTab);
    return;
  }
  app.open(setup);
  const player = app.simulated;
  player.advance(skipMicros);
  for (const [key, value] of Object.entries(data ?? {})) {
    player.act({ type: 'ask', request: { type: 'put', key, value } });
    player.advance(PUT_MICROS);
  }
  if (opening !== undefined) player.act({ type: 'ask', request: opening });
  // Reset the views again, so that they do not announce the replies to the opening requests.
  if (skipMicros > 0) app.show(player);
  const driven = (data ?? opening) && player.session.driven;
  history.replaceState(null, '', `#${toHash({ setup, driven })}`);
  app.play(!matchMedia('(prefers-reduced-motion: reduce)').matches);
}
