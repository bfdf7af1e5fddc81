/**
 * A reference linearizability checker that tries every order. It shares only the models with the
 * real checker, and handles a few operations on one key.
 */
import type { Model } from '../../../src/tools/checker/model.js';
import { type Operation, outcomeOf } from '../../../src/tools/checker/operation.js';

export function bruteForce<State>(model: Model<State>, history: readonly Operation[]): boolean {
  const claims = history
    .map((operation) => ({
      operation,
      outcome: model.outcome?.(operation) ?? outcomeOf(operation),
    }))
    .filter(({ outcome }) => outcome !== 'nothing')
    .map(({ operation, outcome }) => ({
      operation,
      isOpen: outcome === 'maybe',
      end: outcome === 'maybe' ? Infinity : (operation.return as number),
    }));
  const left = new Set(claims);
  const goOn = (state: State): boolean => {
    const remaining = [...left];
    if (remaining.every(({ isOpen }) => isOpen)) return true;
    const firstReturn = Math.min(...remaining.map(({ end }) => end));
    return remaining.some((claim) => {
      if (claim.operation.call > firstReturn) return false;
      const [ok, next] = model.step(state, claim.operation);
      if (!ok) return false;
      left.delete(claim);
      const found = goOn(next);
      left.add(claim);
      return found;
    });
  };
  return goOn(model.init());
}
