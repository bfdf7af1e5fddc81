/**
 * `conclave/machines`: Conclave's statecharts, and helpers that run a statechart as a pure function
 * instead of through an XState actor. This module also runs in a browser.
 */

export type { Chart, Ignored } from './chart.js';
export { CHARTS } from './charts.js';
export { type Reduced, type Reducer, reducerFor, unchanged } from './reducer.js';
export { createStepper, type Stepped, type Stepper } from './step.js';
