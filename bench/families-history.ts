/** The system of `families-system.ts`, in which each order keeps its history. */
import { defineSystem } from '../src/services/system/index.js';
import { order } from './families-system.js';

export default defineSystem({
  families: { order: { machine: order, persist: true, membersMax: Infinity, history: true } },
});
