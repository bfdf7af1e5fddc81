/** A script engine with a small step budget. */
import { newEngine } from '../../../../../src/services/redis/script-engine.js';
import { ALONE } from './script-server.js';

const hasty = newEngine(1_000_000);
export const HASTY = { scripts: { ...ALONE, engine: () => hasty } };
