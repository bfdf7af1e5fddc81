/** A user's Raft in either language, as the command and the playground get it. */
import type { GoHooks } from './go/go-module.js';
import { decodeRpc, isRpcPayload } from './go/go-rpc.js';
import { goRaft } from './go-raft/go-bed.js';
import type { GoRaftCode } from './go-raft/go-code.js';
import { ownRaft } from './own/own-bed.js';
import { decodeOwnMessage } from './own/own-server.js';
import type { RaftCode } from './own/raft-module.js';
import type { RaftUnderTest } from './raft/raft-test.js';

export type UserCode = RaftCode | GoRaftCode;

export function isGoCode(code: UserCode | undefined): code is GoRaftCode {
  return code !== undefined && 'program' in code;
}

export function decodeUserMessage(payload: Uint8Array): unknown {
  return isRpcPayload(payload) ? decodeRpc(payload) : decodeOwnMessage(payload);
}

export function userRaft(code: UserCode, hooks?: GoHooks): RaftUnderTest {
  return isGoCode(code) ? goRaft(code, hooks) : ownRaft(code);
}
