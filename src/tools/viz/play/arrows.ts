/** Lists the transitions that the user can take against the machine's guards and priorities. */
import type { AnyTransitionDefinition } from 'xstate';
import { groupOf, keyOf } from './assumptions.js';
import type { PlayedActor, Run, Step } from './run.js';
import { samplePayload } from './samples.js';
import type { Session } from './session.js';
import { transitionsOf } from './transitions.js';

export interface Assumable {
  readonly transition: AnyTransitionDefinition;
  /** `step` is the offered step for the transition's event, if there is one. */
  take(session: Session, step?: Step): Promise<Session>;
}

/** The transitions of active states, and the alternatives to the last step's automatic ones. */
export function assumableArrows(run: Run, actor: PlayedActor): Assumable[] {
  const { ref, address } = actor;
  const { status, context, _nodes: nodes } = ref.getSnapshot();
  const active: AnyTransitionDefinition[] = status === 'active' ? nodes.flatMap(transitionsOf) : [];
  const next = (transition: AnyTransitionDefinition): Assumable => ({
    transition,
    take(session, step) {
      // XState selects only eventless transitions for `xstate.init`.
      const type = transition.eventType || 'xstate.init';
      const event = { ...samplePayload([transition], Object(context)), type };
      const assume = [keyOf(address, transition)];
      return session.take({ ...(step ?? { type: 'send', actor: address, event }), assume });
    },
  });
  const alternatives = automaticIn(run, actor).flatMap((taken) => {
    const others = transitionsOf(taken.source).filter((it) => {
      return it !== taken && it.eventType === taken.eventType;
    });
    return others.map((transition): Assumable => {
      const replace = (keys: readonly string[] = []): string[] => {
        return [...keys.filter((it) => it !== keyOf(address, taken)), keyOf(address, transition)];
      };
      return { transition, take: (it) => it.redo((old) => ({ assume: replace(old.assume) })) };
    });
  });
  return [...active.map(next), ...alternatives];
}

/** Each of these repeats the last step without one of its automatic transitions. */
export function skippableArrows(run: Run, actor: PlayedActor): Assumable[] {
  return automaticIn(run, actor)
    .filter((it) => it.target !== undefined)
    .map((transition) => ({
      transition,
      take: (session) =>
        session.redo(({ assume = [], skip = [] }) => ({
          assume: assume.filter((it) => it !== keyOf(actor.address, transition)),
          skip: [...skip, groupOf(actor.address, transition)],
        })),
    }));
}

function automaticIn({ taken }: Run, { ref }: PlayedActor): AnyTransitionDefinition[] {
  const automatic = taken.filter((it) => it.ref === ref && it.isAutomatic);
  return [...new Set(automatic.map((it) => it.transition))];
}
