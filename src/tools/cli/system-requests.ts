/** Answers the visualizer's requests to the system that `conclave run` has started. */
import { hasCode } from '../../runtime/support/errors.js';
import { readableCopy } from '../../runtime/trace/readable-copy.js';
import type { ActorInspection } from '../../services/system/application/inspection.js';
import { splitLetterId } from '../../services/system/links/dead-letters.js';
import { memberAddress, ownerOf } from '../../services/system/messaging/addresses.js';
import type { FamilyRef, RunningSystem } from '../../services/system/options.js';
import { errorText, stateValueOf } from '../../services/system/step-details.js';
import type { ScenarioRequest } from '../sim/scenario.js';
import {
  childAddress,
  childListOf,
  childrenByPath,
  contextOf,
  machinePathOf,
} from '../viz/live/child-states.js';
import {
  type Backlog,
  CREATE_TYPE,
  eventOf,
  finishedText,
  forChild,
  type InstanceState,
  inputFor,
  KEYS_PER_PAGE,
  type KeyPage,
  type LetterSummary,
  type PendingTimer,
} from '../viz/live/system-requests.js';
import type { ModuleFacts } from './system-module.js';

/** The browser gets only the earliest timers of an actor. */
const TIMERS_MAX = 50;
/** The browser gets only the oldest dead letters of an actor. */
const LETTERS_MAX = 20;

/** `running` is undefined until the actors have started. Resolves with the text for the browser. */
export async function answerRequest(
  running: RunningSystem | undefined,
  { examples, inputs }: Pick<ModuleFacts, 'examples' | 'inputs'>,
  request: ScenarioRequest,
): Promise<string> {
  if (request.type === 'requests') return JSON.stringify(examples);
  if (running === undefined) throw new RangeError('the actors are still starting; try again');
  if (request.type === 'backlogs') return JSON.stringify(backlogsOf(running));
  if (request.type === 'retry') {
    await running.deadLetters.retry(String(request['letter']));
    return 'The receiver has handled the dead letter.';
  }
  const name = String(request['actor']);
  if (request.type === 'letters') return JSON.stringify(await lettersOf(running, name));
  const own = <Ref>(all: Readonly<Record<string, Ref>>): Ref | undefined =>
    Object.hasOwn(all, name) ? all[name] : undefined;
  const family = own(running.families);
  if (request.type === 'members') {
    if (family === undefined) throw new RangeError(`there is no family '${name}'`);
    return JSON.stringify(await pageOf(family, request));
  }
  const target = own(running.actors) ?? family?.get(String(request['key']));
  if (target === undefined) throw new RangeError(`there is no actor or family '${name}'`);
  if (request.type === 'member') {
    const inspection = await target.inspect();
    return JSON.stringify(inspection ? stateOf(inspection, request['child']) : null);
  }
  if (request.type !== 'send')
    throw new RangeError(`'${request.type}' works only in the playground`);
  const event = eventOf(request);
  const { child } = request;
  if (child !== undefined) {
    await target.send(forChild(await target.getSnapshot(), child, event));
    return `${childAddress(target.name, String(child))} has received “${event.type}”.`;
  }
  const input = inputFor(inputs, name, event);
  if (family !== undefined && event.type === CREATE_TYPE) {
    const { created } = await family.get(String(request['key'])).create({ input });
    return `${target.name} ${created ? 'was created' : 'already exists'}.`;
  }
  await target.send(event, { create: { input } }).catch((error: unknown) => {
    throw hasCode(error, 'FINISHED') ? new RangeError(finishedText(target.name)) : error;
  });
  return `${target.name} has received “${event.type}”.`;
}

function backlogsOf(running: RunningSystem): Record<string, Backlog> {
  const { actors, families } = running.health();
  const all = Object.entries({ ...actors, ...families });
  return Object.fromEntries(
    all.map(([name, { waiting, deadLetters }]) => [name, { held: waiting, deadLetters }]),
  );
}

async function lettersOf(running: RunningSystem, name: string): Promise<LetterSummary[]> {
  const letters = await running.deadLetters.list();
  const own = letters.filter(({ id }) => ownerOf(splitLetterId(id).driver) === name);
  return own.slice(0, LETTERS_MAX).map(({ id, sender, receiver, event, error }) => {
    return { id, text: `${event.type} from ${sender} to ${receiver}: ${error.message}` };
  });
}

/** With a `path`, returns the state of that child, or null if there is none. */
function stateOf(inspection: ActorInspection, path: unknown): InstanceState | null {
  const { snapshot, error } = inspection;
  const timers = timersOf(inspection).filter((it) => it.child === path);
  const pending = { timers: timers.slice(0, TIMERS_MAX), exception: error?.message };
  if (path === undefined) {
    const context = readableCopy(snapshot?.context);
    return { value: snapshot?.value, context, ...pending, children: childListOf(snapshot) };
  }
  const child = childrenByPath(snapshot).get(String(path));
  if (child === undefined) return null;
  const context = readableCopy(contextOf(child));
  return { value: stateValueOf(child.snapshot), context, ...pending };
}

function timersOf({ snapshot, timers, invokes, isRunning }: ActorInspection): PendingTimer[] {
  if (!isRunning || snapshot === undefined) return [];
  const byIds = new Map(
    childrenByPath(snapshot)
      .values()
      .map((it) => [String(it.path), it]),
  );
  return timers.map(({ event, remainingMs, path }) => {
    const retried = invokes.find((it) => {
      return event.type === `conclave.retry.${it.id}` && String(it.path) === String(path);
    });
    return {
      event: event.type,
      remainingMs,
      child: machinePathOf(snapshot, path && byIds.get(String(path))),
      failed: retried && { attempt: retried.attempt - 1, error: errorText(retried.lastError) },
    };
  });
}

async function pageOf(family: FamilyRef, { state, after }: ScenarioRequest): Promise<KeyPage> {
  const members = await family.list({
    ...(state === undefined ? { status: 'failed' } : { state: String(state) || undefined }),
    cursor: after === undefined ? undefined : memberAddress(family.name, String(after)),
    limit: KEYS_PER_PAGE + 1,
  });
  const keys = members.slice(0, KEYS_PER_PAGE).map(({ key }) => key);
  return { keys, hasMore: members.length > KEYS_PER_PAGE };
}
