/** Answers the visualizer's requests to the system that `conclave run` has started. */
import { readableCopy } from '../../runtime/trace/readable-copy.js';
import type { ActorInspection } from '../../services/system/application/inspection.js';
import { splitLetterId } from '../../services/system/links/dead-letters.js';
import { memberAddress, ownerOf } from '../../services/system/messaging/addresses.js';
import type { FamilyRef, RunningSystem } from '../../services/system/options.js';
import type { ScenarioRequest } from '../sim/scenario.js';
import {
  type Backlog,
  CREATE_TYPE,
  eventOf,
  type InstanceState,
  inputFor,
  KEYS_PER_PAGE,
  type KeyPage,
  type LetterSummary,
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
    return JSON.stringify(inspection ? stateOf(inspection) : null);
  }
  if (request.type !== 'send')
    throw new RangeError(`'${request.type}' works only in the playground`);
  const event = eventOf(request);
  const input = inputFor(inputs, name, event);
  if (family !== undefined && event.type === CREATE_TYPE) {
    const { created } = await family.get(String(request['key'])).create({ input });
    return `${target.name} ${created ? 'was created' : 'already exists'}.`;
  }
  await target.send(event, { create: { input } });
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

function stateOf({ snapshot, timers, error, isRunning }: ActorInspection): InstanceState {
  const pending = isRunning ? timers.slice(0, TIMERS_MAX) : [];
  return {
    value: snapshot?.value,
    context: readableCopy(snapshot?.context),
    timers: pending.map(({ event, remainingMs }) => ({ event: event.type, remainingMs })),
    exception: error?.message,
  };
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
