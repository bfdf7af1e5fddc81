/** The inspector for a module that uses a browser's globals. It is imported before that module. */
import { browserGlobals } from '../viz/play/browser-globals.js';

export { inspect } from './chart-module.js';

for (const [name, value] of Object.entries(browserGlobals())) {
  Object.defineProperty(globalThis, name, { value, configurable: true, writable: true });
}
