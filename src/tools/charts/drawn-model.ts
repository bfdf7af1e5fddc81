/**
 * Removes from a model the data that no drawing shows, before a page embeds it. The context, an
 * actor's input and other constants can hold secrets that the module has read from its environment.
 */
import { callText } from '../../runtime/chart-model/labels.js';
import { type Call, type ChartModel, callsIn, statesOf } from '../../runtime/chart-model/model.js';

const DRAWING_SETTINGS = ['collapsed', 'details', 'from', 'labels', 'secondary'];

/** Returns a copy that gives the same drawings. */
export function drawnModel(given: ChartModel): ChartModel {
  const model: ChartModel = JSON.parse(JSON.stringify(given));
  for (const state of statesOf(model.root)) {
    const { context, output, invocations = [], transitions } = state;
    for (const it of [context, output, ...invocations]) Reflect.deleteProperty(it ?? {}, 'params');
    for (const { meta = {} } of [state, ...transitions]) {
      const others = Object.keys(meta).filter((key) => !DRAWING_SETTINGS.includes(key));
      for (const key of others) Reflect.deleteProperty(meta, key);
    }
    const lists = [state.entryCalls, state.exitCalls, state.initialCalls];
    for (const { calls, condition } of transitions) lists.push(calls, callsIn(condition));
    for (const call of lists.flatMap((it) => it ?? [])) cutParams(call);
  }
  return model;
}

/** If the label shows only the start of the parameters, the label replaces them. */
function cutParams(call: Call): void {
  const name = callText(call);
  if (call.params !== undefined && name.endsWith('…)')) {
    Object.assign(call, { name, params: undefined });
  }
}
