/** Validates a user's app in the child process of `inspectModule`. */
import { usage } from '../../runtime/support/errors.js';
import { type AppTraits, traitsOf } from './app.js';
import { WrongExportsError } from './attempt-errors.js';
import { loadModuleApp } from './module-app.js';

export async function inspect(url: string): Promise<AppTraits> {
  try {
    return traitsOf(await loadModuleApp(url));
  } catch (error) {
    throw error instanceof WrongExportsError ? usage(error.message) : error;
  }
}
