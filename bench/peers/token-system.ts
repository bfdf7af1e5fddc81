/** Two token machines as the actors of a system. */
import { sendTo } from 'xstate';
import { defineSystem, peer, type SystemActor } from '../../src/services/system/index.js';
import { type Token, tokenMachine } from './token-machine.js';

function passingTo(name: string): SystemActor {
  return {
    machine: tokenMachine.provide({
      actions: { pass: sendTo(peer(name), (_, token: Token) => token) },
    }),
  };
}

export default defineSystem({ actors: { a: passingTo('b'), b: passingTo('a') } });
