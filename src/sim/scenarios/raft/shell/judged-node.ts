/** A node with judges between its machine and its ports: those of its steps see neither side. */
import type { Input, Outgoing } from '../../../../../actors/ports.js';
import type { RaftPorts } from '../../../../../actors/raft/raft-actor.js';
import type { RaftOracle } from '../oracle.js';
import { RECORD_BYTES_MAX } from '../service.js';
import type { Definition } from '../zoo/mutant.js';
import { checkInbox } from './inbox.js';
import { checkRecords, type WrittenRecord } from './records.js';
import { checkReplies, REPLIES, type Reply } from './replies.js';

export function judgedNode(node: Definition, oracle: RaftOracle, name: string): Definition {
  const report = (wrong: string | undefined): void => {
    if (wrong !== undefined) oracle.fail('S53', `${wrong} (${name})`);
  };
  let sent: Outgoing[] = [];
  let warnings = 0;
  const replying = portsWith({ router: { send: (it) => sent.push(it) } });
  const receiving = portsWith({ logger: { log: () => warnings++ } });
  const reply = (effect: Reply, ports: RaftPorts): void => {
    sent = [];
    node.perform[effect.type](effect as never, replying(ports));
    report(checkReplies(effect, sent));
    for (const it of sent) ports.router.send(it);
  };
  return {
    ...node,
    receive: (inputs, turn, ports) => {
      if (isPlain(inputs)) return node.receive(inputs, turn, ports);
      warnings = 0;
      const events = node.receive(inputs, turn, receiving(ports));
      report(checkInbox(inputs, { events, now: turn.now, warnings }));
      return events;
    },
    perform: {
      ...node.perform,
      ...Object.fromEntries(REPLIES.map((type) => [type, reply])),
      persistSnapshot: (effect, ports) => {
        const records: WrittenRecord[] = [];
        const write = (record: WrittenRecord, token: number): void => {
          records.push(record);
          ports.storage.write(record, token);
        };
        node.perform.persistSnapshot(effect, { ...ports, storage: { ...ports.storage, write } });
        report(checkRecords(records, RECORD_BYTES_MAX));
      },
    },
  };
}

/** A life's ports with some others in their place; made once for each life. */
function portsWith(others: Partial<RaftPorts>): (ports: RaftPorts) => RaftPorts {
  let known: readonly [own: RaftPorts, changed: RaftPorts] | undefined;
  return (ports) => {
    if (known?.[0] !== ports) known = [ports, { ...ports, ...others }];
    return known[1];
  };
}

const FREQUENT = new Set(['raftAppend', 'raftAppendResult', 'raftPropose']);

/** Most turns. To judge these too would slow every run; their messages come in crowds as well. */
function isPlain(inputs: readonly Input[]): boolean {
  const only = inputs.length === 1 ? inputs[0] : undefined;
  return only !== undefined && (only.type !== 'message' || FREQUENT.has(only.envelope.kind));
}
