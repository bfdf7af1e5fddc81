/** Two token machines as the actors of a system. The query of this URL names the machine. */
import { sendTo } from 'xstate';
import { defineSystem, peer, type SystemActor } from '../../src/services/system/index.js';
import { TOKEN_MACHINES, type Token, type TokenMachine } from './token-machine.js';

const machine = TOKEN_MACHINES[new URL(import.meta.url).search.slice(1) as TokenMachine];

function passingTo(name: string): SystemActor {
  const pass = sendTo(peer(name), (_, token: Token) => token);
  return { machine: machine.provide({ actions: { pass: pass as never } }) };
}

export default defineSystem({ actors: { a: passingTo('b'), b: passingTo('a') } });
