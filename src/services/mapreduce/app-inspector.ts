/** Validates a user's app in the child process of `inspectModule`. */
import { usage } from '../../runtime/support/errors.js';
import { type AppTraits, traitsOf } from './app.js';
import { loadApp } from './app-loader.js';
import { WrongExportsError } from './attempt-errors.js';

export async function inspect(url: string): Promise<AppTraits> {
  try {
    return traitsOf(await loadApp({ type: 'module', url }, {}));
  } catch (error) {
    throw error instanceof WrongExportsError ? usage(error.message) : error;
  }
}
