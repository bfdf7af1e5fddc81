/**
 * Narrows the story of a MapReduce job to the tasks that may explain its violation. It works on the
 * text of the rows, because faults and replicated coordinators supply only text.
 */
import type { Row } from './diagram.js';
import type { Focus } from './focus.js';

const TASK = /\b([mr])(?:(\d+)\.\d+|(?:ap|educe) task (\d+))/g;
/** The steps and the results that every healthy attempt has. */
const HEALTHY_STEP = /gets a task: starts \S+$|finish: reports it$|\): counts its timeout [^,]+$/;
const HEALTHY_RESULT = /(?:accepts|assigns) [mr]\d+\.\d+(?: to [\w-]+)?(?:, |$)/g;
const FINISHED = /[mr]\d+\.\d+(?= finished:)/;
const NORMAL_EXIT = /the job has ended: exits$/;
const TASK_TIMEOUT = /, task timeout: [^)]+/;

/** Returns `m3` for both `m3.1` and `map task 3`. */
function tasksIn(text: string): string[] {
  return [...text.matchAll(TASK)].map(([, kind, short, long]) => `${kind}${short ?? long}`);
}

/** Removes the healthy progress of other tasks. Returns '' if the row says nothing else. */
function narrowed(text: string, tasks: ReadonlySet<string>): string {
  const isFollowed = (part: string): boolean => tasksIn(part).some((it) => tasks.has(it));
  if (HEALTHY_STEP.test(text)) return isFollowed(text) ? text : '';
  const rest = text.replace(HEALTHY_RESULT, (it) => (isFollowed(it) ? it : '')).replace(/, $/, '');
  if (rest === text) return text;
  if (rest.endsWith(' ')) return '';
  return rest.replace(FINISHED, (it) => (isFollowed(it) ? it : 'another task'));
}

/**
 * Returns the tasks that the violation, a fault or an unusual step names. If the violation names
 * none, the job may be stuck, so unfinished tasks count too.
 */
function suspectTasks(texts: readonly string[], problem: string): Set<string> {
  const named = tasksIn(problem);
  const unusual = texts.flatMap((it) => tasksIn(narrowed(it, new Set())));
  const accepted = texts.flatMap((it) => it.match(/accepts \S+/g) ?? []).flatMap(tasksIn);
  const unfinished = texts.flatMap(tasksIn).filter((it) => !accepted.includes(it));
  return new Set([...unusual, ...(named.length > 0 ? named : unfinished)]);
}

/** `problem` is the text of the violation. Without a suspect task, every task stays. */
export function relevantJobRows(rows: readonly Row[], problem: string, focus: Focus): Row[] {
  const texts = rows.map(({ text }) => text.replace(TASK_TIMEOUT, ''));
  const tasks = suspectTasks(texts, problem);
  const showsExits = /worker|exit/.test(problem);
  const showsTimeout = focus.heartbeats || texts.some((it) => /timeouts: .*abandons/.test(it));
  return rows.flatMap((row) => {
    if (!showsExits && NORMAL_EXIT.test(row.text)) return [];
    const full = showsTimeout ? row.text : row.text.replace(TASK_TIMEOUT, '');
    const text = tasks.size === 0 ? full : narrowed(full, tasks);
    return text === '' ? [] : [{ ...row, text }];
  });
}
