/** The argument `{ count }` of an app's functions. */
import type { Counting } from './app.js';
import { BadOutputError } from './attempt-errors.js';

export class CountingArgument implements Counting {
  readonly count: Counting['count'];

  constructor(count: Counting['count']) {
    this.count = count;
  }

  /** A function that expects a separator here would otherwise write `[object Object]`. */
  [Symbol.toPrimitive](): never {
    throw new BadOutputError(
      'the argument after values or emit is { count }, but the app used it as a string or a ' +
        'number; remove your own parameter from that position',
    );
  }
}
