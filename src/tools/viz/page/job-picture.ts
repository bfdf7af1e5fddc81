/** The example job as in Figure 1 of the MapReduce paper, from the input down to the output. */

import type { AttemptPicture, JobPicture, KeyValues, TaskPicture } from '../../sim/pictures.js';
import { shortName } from '../model/groups.js';
import {
  attemptText,
  coordinatorText,
  faultOf,
  taskText,
  workerText,
} from '../model/picture-text.js';
import { isCoordinator, isWorker } from '../model/tasks.js';
import type { App } from './app.js';
import { h } from './dom.js';
import { selects } from './picture-parts.js';

/** The names of a map's files, by the reduce that reads them. */
const FILE_NAMES = 'AB';

const isDone = ({ value }: TaskPicture): boolean => value === 'done';

export function jobPicture(app: App, { maps, reduces, expected }: JobPicture): HTMLElement {
  const attempts = [...maps, ...reduces].flatMap((task) => task.attempts);
  const assigned = attempts.filter(({ status }) => status === 'live').map(({ worker }) => worker);
  return h(
    'div',
    { class: 'job' },
    ...actorParts(app, assigned),
    ...stage('inputs', 'input files', maps.map(inputPart)),
    ...stage(
      'maps',
      'map tasks',
      maps.map((task) => taskPart(app, task)),
    ),
    ...stage(
      'pairs',
      'shared storage',
      maps.map((task) => filesPart(task, reduces)),
    ),
    ...stage(
      'reduces',
      'reduce tasks',
      reduces.map((task, at) => reducePart(app, task, at, maps)),
    ),
    ...stage(
      'totals',
      'output files',
      reduces.map((task, at) => outputPart(task, at, expected)),
    ),
  );
}

/** A lesson hides a stage until it introduces `concept`. */
export function stage(
  concept: string,
  label: string,
  parts: readonly HTMLElement[],
): HTMLElement[] {
  return [
    h('h3', { class: `of-${concept}` }, label),
    h('div', { class: `stage of-${concept}`, role: 'group', 'aria-label': label }, ...parts),
  ];
}

/** The coordinator has an arrow to each worker that it has `assigned` a task. */
export function actorParts(app: App, assigned: readonly string[]): HTMLElement[] {
  const workers = app.player.recording.actors.filter(isWorker);
  const parts = workers.map((it) => workerPart(app, it, assigned));
  return [coordinatorPart(app, assigned), ...stage('maps', 'workers', parts)];
}

function coordinatorPart(app: App, assigned: readonly string[]): HTMLElement {
  const actor = app.player.recording.actors.find(isCoordinator) ?? '';
  const fault = faultOf(app.player, actor);
  const links = {
    'data-id': actor,
    'data-to': fault !== 'down' && assigned.join(),
    'data-arrow': 'move',
  };
  const choice = selects(app, { type: 'actor', actor });
  return h(
    'button',
    { class: `worker coordinator of-maps ${fault ? 'faulty' : ''}`, ...links, ...choice },
    h('b', {}, 'coordinator'),
    ` ${coordinatorText(app.player, actor)}`,
  );
}

function workerPart(app: App, actor: string, assigned: readonly string[]): HTMLElement {
  const { player } = app;
  const { value } = player.recording.stateOf(actor, player.position);
  // Threads are sampled at different times, so the whole picture uses the coordinator's sample.
  const isBusy = app.simulated ? value === 'running' : assigned.includes(actor);
  const isFaulty = faultOf(player, actor) !== undefined || value === 'orphaned';
  const attributes = { 'data-id': actor, ...selects(app, { type: 'actor', actor }) };
  return h(
    'button',
    { class: `worker ${isFaulty ? 'faulty' : isBusy ? 'busy' : ''}`, ...attributes },
    h('b', {}, shortName(actor)),
    ` ${workerText(player, actor, isBusy)}`,
  );
}

function inputPart({ name, sentence }: TaskPicture): HTMLElement {
  return h('p', { class: 'file input', 'data-id': `${name} input`, 'data-to': name }, sentence);
}

function taskPart(app: App, task: TaskPicture, ...content: readonly HTMLElement[]): HTMLElement {
  const { name, value, attempts } = task;
  const hasFiles = attempts.some(({ files }) => files.length > 0);
  const links = { 'data-id': name, 'data-to': hasFiles && `${name} output` };
  return h(
    'button',
    { class: `task ${value}`, ...links, ...selects(app, { type: 'task', task: name }) },
    h('span', { class: 'head' }, h('b', {}, name), h('small', {}, taskText(app.player, task))),
    h('span', { class: 'attempts' }, ...attempts.map((it) => attemptPart(app, it))),
    ...content,
  );
}

function attemptPart({ player }: App, attempt: AttemptPicture): HTMLElement {
  const word = attemptText(player, attempt);
  const look = ['working', 'reports', '✓'].includes(word) ? attempt.status : 'lost';
  return h('span', { class: `attempt ${look}` }, `${shortName(attempt.worker)} ${word}`);
}

/** Shows the files of each attempt that has written any. */
function filesPart({ name, value, attempts }: TaskPicture, reduces: readonly TaskPicture[]) {
  const sets = attempts.flatMap(({ worker, status, files }, attempt) => {
    if (files.length === 0) return [];
    const isUsed = status === 'won';
    const parts = files.map((pairs, at) => {
      const reduce = reduces[at];
      const links = {
        'data-id': `${name} ${isUsed ? 'won' : attempt} ${at}`,
        'data-from': !isUsed && `${name} input`,
        'data-to': isUsed && reduce?.name,
        'data-arrow': `part-${at} ${reduce?.value === 'running' ? 'flowing' : ''}`,
      };
      const title = h('small', {}, FILE_NAMES[at]);
      return h('p', { class: `file part-${at}`, ...links }, title, ...pairs.map(pairPart));
    });
    const note = `${shortName(worker)}: ${status === 'live' ? 'not reported' : 'lost attempt'}`;
    return h('div', { class: `files ${status}` }, !isUsed && h('small', {}, note), ...parts);
  });
  const isMissing = value === 'done' && !sets.some((it) => it.matches('.won'));
  // The winner comes last, so that its arrows cross no other files.
  sets.sort((a, b) => Number(a.matches('.won')) - Number(b.matches('.won')));
  const missing = isMissing && h('p', { class: 'missing' }, 'files deleted');
  return h('div', { class: 'output', 'data-id': `${name} output` }, ...sets, missing);
}

function pairPart([word, count]: KeyValues[number]): HTMLElement {
  return h('span', { class: 'pair' }, `${word} `, h('b', {}, count));
}

function reducePart(app: App, task: TaskPicture, at: number, maps: readonly TaskPicture[]) {
  const words = [...new Set(task.received.map(([word]) => word))].sort();
  const lists = words.map((word) => {
    const values = task.received.filter(([key]) => key === word).map(([, value]) => value);
    const source = maps.find(({ sentence }) => sentence.includes(word));
    const links = { 'data-id': `received ${word}`, 'data-from': `${source?.name} won ${at}` };
    return h('span', { class: 'pair', ...links }, `${word} `, h('b', {}, `[${values.join(', ')}]`));
  });
  for (const map of task.missing)
    lists.push(h('span', { class: 'wrong' }, `no file of map ${map}`));
  const worker = task.value === 'idle' ? 'a worker' : 'its worker to start';
  const lack = maps.every(isDone) ? worker : `every file ${FILE_NAMES[at]}`;
  const label = lists.length > 0 ? 'receives' : `waits for ${lack}`;
  const part = taskPart(app, task, h('span', { class: 'lists' }, h('small', {}, label), ...lists));
  part.classList.add(`part-${at}`);
  return part;
}

function outputPart({ name, attempts }: TaskPicture, at: number, expected: readonly KeyValues[]) {
  const written = attempts.filter(({ status, files }) => status !== 'lost' && files.length > 0);
  const [pairs] = (written.find(({ status }) => status === 'won') ?? written.at(-1))?.files ?? [];
  const right = new Map(expected[at]);
  const totals = (pairs ?? []).map(([word, count]) => {
    const isRight = count === right.get(word);
    const part = pairPart([word, isRight ? count : `${count}, not ${right.get(word) ?? 0}`]);
    part.classList.toggle('wrong', !isRight);
    return part;
  });
  const lacking = pairs ? [...right.keys()].filter((word) => !new Map(pairs).has(word)) : [];
  totals.push(...lacking.map((word) => h('span', { class: 'wrong' }, `${word} is missing`)));
  return h(
    'p',
    { class: `file totals part-${at} ${pairs ? '' : 'unwritten'}`, 'data-id': `${name} output` },
    h('small', {}, `mr-out-${at}`),
    ...totals,
  );
}
