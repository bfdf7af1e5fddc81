/**
 * S47: reports to the user are correct. Each failed attempt gets a note with its id, location and
 * cause, and each skipped record is reported with its file.
 */
import type {
  LiveAttempt,
  TaskContext,
  TaskState,
} from '../../../../../machines/mapreduce/task.js';
import { counted, type JobStep, tasksOf } from './step.js';

const SILENT = 'nothing heard';
const HUNG = 'no progress for';

export function checkNotes(step: JobStep): string | undefined {
  const { was, is } = step;
  if (was.maps === is.maps && was.reduces === is.reduces) return undefined;
  const wrong = checkEnds(step) ?? checkSkipped(step);
  return wrong && `S47: ${wrong}`;
}

function checkEnds(step: JobStep): string | undefined {
  const { was, is } = step;
  const after = tasksOf(is);
  const ends = tasksOf(was).flatMap(({ context: task }, at) => {
    const { live, winner } = (after[at] as TaskState).context;
    if (winner !== null) return [];
    const gone = task.live.filter(({ id }) => !live.some((it) => it.id === id));
    return gone.map((it) => ({ who: nameOf(step, task, it), why: reasonOf(step, it) }));
  });
  if (is.notesCount - was.notesCount !== ends.length) return `not ${ends.length} notes are new`;
  const notes = is.notes.slice(-ends.length).map(({ message }) => message);
  const untold = ends.find(({ who, why }) => !notes.some((it) => who.test(it) && it.includes(why)));
  // Only the latest are kept.
  if (untold !== undefined && (notes.length === ends.length || notes.length === 0)) {
    return `no note says ${untold.who.source} ${untold.why}`;
  }
  const countOf = (reason: string) => ends.filter(({ why }) => why === reason).length;
  const isCounted =
    counted(step, 'silences') === countOf(SILENT) && counted(step, 'timeouts') === countOf(HUNG);
  return isCounted ? undefined : 'time-outs miscounted';
}

function nameOf({ is }: JobStep, { kind, index }: TaskContext, it: LiveAttempt): RegExp {
  const input = kind === 'map' ? ` \\(${is.plan[index]?.splits[0]?.file ?? ''}.*\\)` : '';
  return new RegExp(
    `^${kind} task ${index}${input}, attempt ${it.id.split('.')[1]} on ${it.worker}`,
  );
}

function reasonOf({ event, is }: JobStep, { id, heardAt, progressAt }: LiveAttempt): string {
  const timeout = is.spec.taskTimeoutMicros;
  if (event.type === 'sweepDue' && event.now - progressAt >= 2 * timeout) {
    return event.now - heardAt < timeout ? HUNG : SILENT;
  }
  const report = event.type === 'taskAsked' ? event.call.previous : null;
  const isOwn = report?.type === 'failed' && report.attempt === id;
  return isOwn && report.failure.kind !== 'inputLost' ? report.failure.message : 'taken back';
}

function checkSkipped({ was, is }: JobStep): string | undefined {
  const wrong = is.skipped.slice(was.skipped.length).find(({ input, file }) => {
    return is.plan.flatMap(({ splits }) => splits).find((it) => it.input === input)?.file !== file;
  });
  return wrong && `input ${wrong.input} is not ${wrong.file}`;
}
