/** Minimal DOM helpers, used instead of a framework. */

type Child = Node | string | undefined | false;
type Attributes = Readonly<Record<string, string | number | boolean | undefined | Handler>>;
type Handler = (event: never) => void;

const SVG = 'http://www.w3.org/2000/svg';

/** Creates an HTML element. `on…` attributes become listeners; undefined and false are omitted. */
export function h<K extends keyof HTMLElementTagNameMap>(
  tag: K,
  attributes: Attributes = {},
  ...children: readonly Child[]
): HTMLElementTagNameMap[K] {
  return filled(document.createElement(tag), attributes, children);
}

/** Creates an SVG element, like `h`. */
export function s<K extends keyof SVGElementTagNameMap>(
  tag: K,
  attributes: Attributes = {},
  ...children: readonly Child[]
): SVGElementTagNameMap[K] {
  return filled(document.createElementNS(SVG, tag), attributes, children);
}

function filled<E extends Element>(
  element: E,
  attributes: Attributes,
  children: readonly Child[],
): E {
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === 'function') {
      element.addEventListener(name.slice(2), value as EventListener);
    } else if (value !== undefined && value !== false) {
      element.setAttribute(name, value === true ? '' : String(value));
    }
  }
  for (const child of children) if (child !== undefined && child !== false) element.append(child);
  return element;
}

/** Sets an attribute only if its value differs, because most frames change little. */
export function set(element: Element, name: string, value: string | number): void {
  const text = String(value);
  if (element.getAttribute(name) !== text) element.setAttribute(name, text);
}

export function setText(element: Element, text: string): void {
  if (element.textContent !== text) element.textContent = text;
}

/** Creates a button, with a hint for its keyboard shortcut if it has one. */
export function button(
  label: string,
  onclick: () => void,
  more: Attributes & { readonly key?: string } = {},
): HTMLButtonElement {
  const { key, ...attributes } = more;
  const hint = key === undefined ? undefined : h('kbd', { 'aria-hidden': 'true' }, key);
  return h('button', { type: 'button', onclick, ...attributes }, label, hint);
}

/** Creates a button that another one replaces after a click. A double click counts as one click. */
export function oneShotButton(label: string, onclick: () => void, more?: Attributes): HTMLElement {
  const created = h('button', { type: 'button', ...more }, label);
  created.addEventListener('click', ({ detail }) => {
    if (detail <= 1) onclick();
  });
  return created;
}

export function byId<E extends HTMLElement = HTMLElement>(id: string): E {
  const element = document.getElementById(id);
  if (element === null) throw new Error(`the page has no #${id}`);
  return element as E;
}

/** Creates a table row with a heading and a value. */
export function factRow(name: string, value: string): HTMLElement {
  return h('tr', {}, h('th', { scope: 'row' }, name), h('td', {}, value));
}

/** Creates the row of buttons at the bottom of a dialog. */
export function dialogButtons(...buttons: readonly HTMLElement[]): HTMLElement {
  return h('p', { class: 'row end' }, ...buttons);
}

/** Returns the attributes that make an SVG element a button for the mouse and the keyboard. */
export function asButton(run: () => void): Attributes {
  const onclick = (event: Event): void => {
    event.stopPropagation();
    run();
  };
  const onkeydown = (event: KeyboardEvent): void => {
    if (event.key === 'Enter') onclick(event);
  };
  return { tabindex: 0, role: 'button', onclick, onkeydown };
}

export function checkbox(checked: boolean): HTMLInputElement {
  return h('input', { type: 'checkbox', checked });
}

/** Shows a text instead of the views, until `App.show` opens a run. */
export function showPlaceholder(text: string): void {
  document.body.dataset['placeholder'] = text;
  setText(byId('placeholder'), text);
}

/** Shows a field of a user's context. */
export function fieldElement([name, value = '']: readonly string[]): HTMLElement {
  return h('span', {}, `${name} `, h('code', {}, value));
}
