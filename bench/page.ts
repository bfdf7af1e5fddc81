/**
 * Measures the visualizer in Chromium: the time to first paint, and frame times while 15 nodes
 * exchange about 1,000 messages per second.
 */
import type { Benchmark, Comparison, Row, RunContext } from './framework/benchmark.js';
import { SECONDS_RANGE } from './framework/options.js';
import { supports } from './framework/statistics.js';
import { Chromium, type ChromiumPage } from './peers/chromium.js';
import { isInstalled } from './systems/installed.js';
import { Sandbox } from './systems/sandbox.js';

const PAGE = new URL('../playground/index.html', import.meta.url).href;
const FIRST_VIEW_MS = 1_000;
const FRAME_MS = 50;
/** With these settings, heartbeats and their replies add up to about 1,000 messages per second. */
const BUSY = new URLSearchParams({
  scenario: 'raft-lab',
  seed: '7',
  nodes: '15',
  settings: JSON.stringify({ heartbeatMillis: 28 }),
});

/** Evaluates to the milliseconds from navigation to the first frame that shows the run. */
const FIRST_VIEW = `new Promise((resolve) => {
  const look = () => {
    const [ready] = performance.getEntriesByName('ready');
    const [paint] = performance.getEntriesByName('first-contentful-paint');
    if (ready === undefined || paint === undefined) requestAnimationFrame(look);
    else resolve(Math.max(ready.startTime, paint.startTime));
  };
  look();
})`;

function framesWithin(seconds: number): string {
  return `new Promise((resolve) => {
    const frames = [];
    let last;
    const frame = (now) => {
      if (last !== undefined) frames.push(now - last);
      last = now;
      if (frames.reduce((sum, it) => sum + it, 0) < ${seconds * 1000}) requestAnimationFrame(frame);
      else resolve(frames.sort((a, b) => a - b));
    };
    conclave.setSpeed(1);
    conclave.play(true);
    setTimeout(() => requestAnimationFrame(frame), 2000);
  })`;
}

async function measure(context: RunContext): Promise<readonly Row[]> {
  if (!isInstalled('chromium')) {
    context.progress('skipped: chromium is not installed');
    return [];
  }
  return Sandbox.run(context.signal, async (it) => measureIn(await Chromium.start(it), context));
}

async function measureIn(chromium: Chromium, context: RunContext): Promise<readonly Row[]> {
  try {
    // Load the page once first, so that Chromium's own startup is not measured.
    const first = await chromium.open(PAGE);
    await first.evaluate(FIRST_VIEW);
    await first.close();
    const page = await chromium.open(PAGE);
    const firstView = await page.evaluate<number>(FIRST_VIEW);
    await page.close();
    return [
      { name: 'first view', unit: 'ms', value: firstView },
      { name: 'allowed first view', unit: 'ms', value: FIRST_VIEW_MS, isDetail: true },
      ...(await measureFrames(await chromium.open(`${PAGE}#${BUSY}`), context)),
    ];
  } finally {
    await chromium.close();
  }
}

async function measureFrames(page: ChromiumPage, context: RunContext): Promise<readonly Row[]> {
  await page.evaluate(FIRST_VIEW);
  const count = 'conclave.player.recording.flights.all.length / conclave.player.time * 1000000';
  const frames = await page.evaluate<readonly number[]>(framesWithin(context.option('seconds')));
  const at = (share: number): number => frames[Math.floor((frames.length - 1) * share)] ?? 0;
  return [
    { name: 'messages', unit: 'messages/s', value: await page.evaluate<number>(count) },
    {
      name: 'frame, median',
      cell: { case: 'frame time', column: 'median' },
      unit: 'ms',
      value: at(0.5),
    },
    ...(supports(frames.length, 0.99)
      ? [
          {
            name: 'frame, 99 % are shorter',
            unit: 'ms',
            value: at(0.99),
            cell: { case: 'frame time', column: 'p99' },
          },
        ]
      : []),
    {
      name: 'frame, longest',
      cell: { case: 'frame time', column: 'max' },
      unit: 'ms',
      value: at(1),
    },
    { name: 'allowed frame', unit: 'ms', value: FRAME_MS, isDetail: true },
  ];
}

export const pageBenchmark: Benchmark = {
  name: 'page',
  description: 'the visualizer in Chromium: time to first paint, and frame times',
  options: [
    {
      name: 'seconds',
      flag: 'duration',
      unit: 's',
      value: 10,
      quick: 5,
      ...SECONDS_RANGE,
      description: 'how long to measure frames',
    },
  ],
  runs: { full: 5, quick: 2 },
  warmUp: false,
  comparisons: (): readonly Comparison[] => {
    if (!isInstalled('chromium')) return [];
    return [
      { of: 'first view', to: 'allowed first view', atMost: 1 },
      { of: 'frame, longest', to: 'allowed frame', atMost: 1 },
    ];
  },
  run: measure,
};
