/** A node with checkers between its machine and its ports, which the step checkers do not see. */
import type { Outgoing } from '../../../../../../actors/ports.js';
import type { RaftPorts } from '../../../../../../actors/raft/raft-actor.js';
import type { Definition } from '../bugs/mutant.js';
import type { RaftChecker } from '../checker.js';
import { RECORD_BYTES_MAX } from '../service.js';
import { checkInbox, isSignal } from './inbox.js';
import { checkRecords, type WrittenRecord } from './records.js';
import { checkReplies, REPLIES, type Reply } from './replies.js';

export function checkedNode(node: Definition, checker: RaftChecker, name: string): Definition {
  const report = (wrong: string | undefined): void => {
    if (wrong !== undefined) checker.fail('S53', `${wrong} (${name})`);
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
      const only = inputs.length === 1 ? inputs[0] : undefined;
      if (only?.type === 'message' && FREQUENT.has(only.envelope.kind)) {
        return node.receive(inputs, turn, ports);
      }
      const { now } = turn;
      let drawn = -1;
      const draw = (): number => {
        drawn = turn.draw();
        return drawn;
      };
      warnings = 0;
      const events = node.receive(inputs, { now, draw }, receiving(ports));
      const isRight = events.length === 1 && isSignal(events[0], only, { now, drawn });
      if (!isRight) report(checkInbox(inputs, { events, now, warnings, drawn }));
      return events;
    },
    perform: {
      ...node.perform,
      ...Object.fromEntries(REPLIES.map((type) => [type, reply])),
      forgetRecords: (effect, ports) => {
        let told: number | undefined;
        const forget = (before: number): void => {
          told = before;
          ports.storage.forget(before);
        };
        node.perform.forgetRecords(effect, { ...ports, storage: { ...ports.storage, forget } });
        if (told !== effect.before) report(`its disk keeps the records before ${effect.before}`);
      },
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

/** Most turns have one alone. To judge these would slow every run; they come in crowds as well. */
const FREQUENT = new Set(['raftAppend', 'raftAppendResult', 'raftPropose']);
