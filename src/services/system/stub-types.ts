/**
 * The types with which the compiler checks the names and the inputs of stubs.
 *
 * The type of a machine from `setup` has the names of its logics and actions. It has the id of an
 * invoke only if `types.children` declares the id, or the invoke belongs to the root state. An
 * unknown name may therefore be a valid id, and the compiler can reject only a likely typo.
 */
import type { AnyStateMachine, InputFrom, StateMachine } from 'xstate';

// biome-ignore lint/suspicious/noExplicitAny: an untyped machine must accept every stub.
type Any = any;

/** The logics and the actions of `setup`, for each machine of a union. */
// biome-ignore format: a line for each of the 14 arguments would hide the two that matter.
type OwnSetupOf<Machine> = Machine extends StateMachine<
  Any, Any, Any, infer Logic, infer Action, Any, Any, Any, Any, Any, Any, Any, Any, Any
> ? { logic: Logic; action: Action } : never;

/** The logic of `AnyStateMachine` is `any`, which would have children without end. */
type MachinesAmong<Logic> = Logic extends { logic: infer Actor }
  ? unknown extends Actor
    ? never
    : Extract<Actor, AnyStateMachine>
  : never;

/** The machines, and their child machines at any depth. */
type TreeOf<Machine, Found = never> = [Machine] extends [never]
  ? Found
  : TreeOf<MachinesAmong<OwnSetupOf<Machine>['logic']>, Found | Machine>;

/** The compiler cannot tell which keys the result of a recursive type has. */
type FieldOf<Type, Key> = Type[Key & keyof Type];

type SetupOf<Machine> = OwnSetupOf<TreeOf<Machine>>;
type LogicOf<Machine> = FieldOf<SetupOf<Machine>, 'logic'>;
type IdOf<Machine> = NonNullable<FieldOf<LogicOf<Machine>, 'id'>>;
/** This is `string` if one of the machines is untyped. */
type SourceOf<Machine> = FieldOf<LogicOf<Machine>, 'src'>;
type Literal<Name> = string extends Name ? never : Name & string;

/** The names that the type has for a logic: its own, and its declared ids. */
type NamesOfLogic<Logic> = Logic extends { src: infer Source; id: infer Id }
  ? Literal<Source> | Literal<Id>
  : never;

/** XState gives these names to an invoke without an id, and to inline logic. */
type GeneratedName = `${number}.${string}` | `xstate.invoke.${string}`;

type KnownName<Machine> =
  | NamesOfLogic<LogicOf<Machine>>
  | FieldOf<FieldOf<SetupOf<Machine>, 'action'>, 'type'>
  | GeneratedName;

type InputsOf<Logic, Name> = Logic extends { logic: infer Actor }
  ? Name extends NamesOfLogic<Logic>
    ? InputFrom<Actor>
    : never
  : never;

type OrAny<Input> = [Input] extends [never] ? Any : unknown extends Input ? Any : Input;

/** The input of the stub with this name, or `any` if the machines declare none. */
export type StubInput<Machine, Name> = OrAny<InputsOf<LogicOf<Machine>, Name>>;

/**
 * True if one letter is missing, extra or wrong, or two are swapped. An extra or a wrong letter at
 * the end does not count, because `charge2` is a likely id for an invoke of `charge`.
 */
type IsTypo<Given, Known> = Known extends `${infer K}${infer KnownRest}`
  ? Given extends `${K}${infer GivenRest}`
    ? IsTypo<GivenRest, KnownRest>
    : Given extends KnownRest
      ? true
      : Given extends `${infer G}${infer GivenRest}`
        ? GivenRest extends Known | Exclude<KnownRest, ''>
          ? true
          : KnownRest extends `${G}${infer Rest}`
            ? GivenRest extends `${K}${Rest}`
              ? true
              : false
            : false
        : false
  : false;

/** The known names of which `Name` is a typo. Both must have the same first letter. */
type Corrections<Name, Known> = Known extends `${infer First}${infer Rest}`
  ? Name extends `${First}${infer GivenRest}`
    ? IsTypo<GivenRest, Rest> extends true
      ? Known
      : never
    : never
  : never;

type IfItIsAnId<Name extends string> = `If '${Name}' is an id, declare it in types.children`;

/** `Stub` if the name may be valid. Otherwise a sentence, which the compiler's message quotes. */
export type IfStubName<Machine, Name extends string, Stub> = string extends Name | SourceOf<Machine>
  ? Stub
  : Name extends KnownName<Machine>
    ? Stub
    : [Corrections<Name, SourceOf<Machine>>] extends [never]
      ? string extends IdOf<Machine>
        ? Stub
        : `no logic, invoke or action is named '${Name}'`
      : `did you mean '${Corrections<Name, SourceOf<Machine>>}'? ${IfItIsAnId<Name>}`;
