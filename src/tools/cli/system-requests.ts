/** Answers the visualizer's requests to the system that `conclave run` has started. */
import { readableCopy } from '../../runtime/trace/readable-copy.js';
import type { RunningSystem } from '../../services/system/options.js';
import type { ScenarioRequest } from '../sim/scenario.js';
import { eventOf } from '../viz/live/system-requests.js';

/** `running` is undefined until the actors have started. Resolves with the text for the browser. */
export async function answerRequest(
  running: RunningSystem | undefined,
  request: ScenarioRequest,
): Promise<string> {
  if (running === undefined) throw new RangeError('the actors are still starting; try again');
  const name = String(request['actor']);
  const own = <Ref>(all: Readonly<Record<string, Ref>>): Ref | undefined =>
    Object.hasOwn(all, name) ? all[name] : undefined;
  const target = own(running.actors) ?? own(running.families)?.get(String(request['key']));
  if (target === undefined) throw new RangeError(`there is no actor or family '${name}'`);
  if (request.type === 'member') {
    const state = await target.getSnapshot();
    return JSON.stringify(
      state ? { value: state.value, context: readableCopy(state.context) } : null,
    );
  }
  if (request.type !== 'send')
    throw new RangeError(`'${request.type}' works only in the playground`);
  const event = eventOf(request);
  await target.send(event);
  return `${target.name} has received “${event.type}”.`;
}
