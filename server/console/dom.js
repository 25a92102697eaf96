// Builds and changes pages. Text goes in as text, never as markup, so no name, key or error can become a part of the page.

const SVG = 'http://www.w3.org/2000/svg';

function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes ?? {})) {
    if (value === undefined || value === null || value === false) continue;
    if (name.startsWith('on')) element.addEventListener(name.slice(2), value);
    else element.setAttribute(name, value === true ? '' : value);
  }
  element.append(...children.flat(Infinity).filter((child) => child !== undefined && child !== null && child !== false));
  return element;
}

// h('p', {class: 'bad'}, 'text', h('b', null, 'more'))
export const h = (tag, attributes, ...children) => fill(document.createElement(tag), attributes, children);
export const svg = (tag, attributes, ...children) => fill(document.createElementNS(SVG, tag), attributes, children);

// Makes `old` look like `next`, and touches only what differs: the focus, a selection, and what the user has opened or
// closed stay. Elements keep the listeners with which they were made, so a listener may rely only on attributes.
export function patch(old, next) {
  if (old.nodeType !== next.nodeType || old.nodeName !== next.nodeName) {
    old.replaceWith(next);
    return;
  }
  if (old.nodeType === Node.TEXT_NODE) {
    if (old.data !== next.data) old.data = next.data;
    return;
  }
  for (const {name} of [...old.attributes]) {
    if (!next.hasAttribute(name) && name !== 'open' && name !== 'style') old.removeAttribute(name);
  }
  for (const {name, value} of next.attributes) {
    if (name !== 'open' && old.getAttribute(name) !== value) old.setAttribute(name, value);
  }
  const before = [...old.childNodes];
  const after = [...next.childNodes];
  after.forEach((child, i) => (i < before.length ? patch(before[i], child) : old.append(child)));
  before.slice(after.length).forEach((child) => child.remove());
}

// Shows these elements in a place that may show earlier ones already.
export function show(place, ...elements) {
  const next = place.cloneNode(false);
  next.append(...elements.flat(Infinity).filter(Boolean));
  patch(place, next);
}

// A table of rows, each an array of cells. A heading that begins with # is that of numbers. On a narrow screen, each row
// of a table with many columns becomes a block with labels.
export function table(headings, rows) {
  const names = headings.map((heading) => heading.replace('#', ''));
  const kind = (i) => headings[i].startsWith('#') && 'number';
  return h('div', {class: 'wide'}, h('table', {class: headings.length > 3 && 'stacks'},
    h('thead', null, h('tr', null, names.map((name, i) => h('th', {class: kind(i)}, name)))),
    h('tbody', null, rows.map((row) =>
      h('tr', null, row.map((content, i) => h('td', {class: kind(i), 'data-label': names[i] || null}, content)))))));
}

export const quiet = (...text) => h('p', {class: 'quiet'}, text);
export const mono = (text) => h('span', {class: 'mono'}, text);
export const button = (text, attributes) => h('button', {type: 'button', ...attributes}, text);
export const unreachable = (nodes) => nodes.length > 0 && h('p', {class: 'bad'}, `Unreachable: ${nodes.join(', ')}`);
// Takes pairs of a name and a value.
export const figures = (...pairs) => h('dl', {class: 'figures'},
  pairs.filter(Boolean).map(([name, value]) => h('div', null, h('dt', null, name), h('dd', null, value))));

// The address of a page with its argument and its parameters, as console.js reads it.
export function href(page, argument, parameters = {}) {
  const query = String(new URLSearchParams(parameters));
  return `#${page}/${encodeURIComponent(argument)}${query && `?${query}`}`.replace(/%2F|%3A/g, decodeURIComponent);
}
export const link = (page, argument, text = argument) => h('a', {class: 'mono', href: href(page, argument)}, text);
// Takes the links to the pages above this one, and then its title.
export const heading = (...parts) => h('div', {class: 'heading'},
  parts.slice(0, -1).map((part) => [part, h('span', {'aria-hidden': 'true'}, '›')]), h('h2', {class: 'mono'}, parts.at(-1)));

// A line for the outcome of an action, which `tell` fills.
export const statusLine = (id) => h('p', {class: 'answer', id, role: 'status'});
export function tell(line, text, kind = '', ...more) {
  line.className = `answer ${kind}`;
  line.replaceChildren(text, ...more);
}

// Asks before an action that cannot be undone. Resolves with whether the user has chosen `verb`.
export function confirmed(verb, ...what) {
  const dialog = h('dialog', {'aria-labelledby': 'question'}, h('p', {id: 'question'}, `${verb} `, what, '? This cannot be undone.'),
    h('div', {class: 'bar'}, button('Cancel', {onclick: () => dialog.close()}),
      button(verb, {class: 'danger', id: `${verb.toLowerCase()}-now`, onclick: () => dialog.close(verb)})));
  document.body.append(dialog);
  dialog.showModal();
  return new Promise((resolve) => dialog.addEventListener('close', () => {
    dialog.remove();
    resolve(dialog.returnValue === verb);
  }));
}

// The node sends 64-bit integers as text, and they keep all their digits.
export const number = (value) => (/^-?\d+$/.test(value) ? BigInt(value) : Math.round(Number(value))).toLocaleString('en');
// A count that should be zero. `kind` is its class if it is not.
export const alarming = (count, kind) => h('span', {class: Number(count) > 0 ? kind : 'quiet'}, number(count));
export const millis = (ms) => (ms === 0 ? '–' : `${ms < 10 ? ms.toFixed(2) : Math.round(ms)} ms`);
export const counted = (count, one, many) => `${number(count)} ${Number(count) === 1 ? one : many}`;

function scaled(count, base, units) {
  let size = Number(count);
  let unit = 0;
  for (; size >= base && unit < units.length - 1; ++unit) size /= base;
  return `${unit === 0 ? size : size.toFixed(1)} ${units[unit]}`;
}

export const bytes = (count) => scaled(count, 1000, ['bytes', 'kB', 'MB', 'GB', 'TB']);
// A size that is unknown, or does not apply, arrives as 0.
export const bytesOrDash = (count) => (Number(count) > 0 ? bytes(count) : '–');
const binaryBytes = (count) => scaled(count, 1024, ['bytes', 'KiB', 'MiB', 'GiB', 'TiB']);

// Formats a configured limit, or an amount beside it, in the kind of unit in which the limit is a round number. So a
// user who has set 512MiB reads 512 MiB, and one who has set 2GB reads 2 GB.
export function bytesInUnitsOf(limit, count = limit) {
  const size = Number(limit);
  const binary = size > 0 && (size % 2 ** 20 === 0 || (size % 1024 === 0 && size % 1000 !== 0));
  return binary ? binaryBytes(count) : bytes(count);
}

// Takes seconds, or the text that a protobuf Duration is in JSON: "12.5s".
export function span(time) {
  const seconds = Math.floor(typeof time === 'string' ? parseFloat(time) : time);
  if (!(seconds >= 0)) return '';
  if (seconds < 60) return `${seconds} s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min ${seconds % 60} s`;
  if (seconds < 86400) return `${Math.floor(seconds / 3600)} h ${Math.floor(seconds / 60) % 60} min`;
  return `${Math.floor(seconds / 86400)} d ${Math.floor(seconds / 3600) % 24} h`;
}

export const clock = (time) => new Date(time).toLocaleTimeString('en-GB', {hour12: false});
export const dateTime = (ms) => h('time', null, new Date(Number(ms)).toLocaleString('sv'));
// Takes milliseconds, and leaves out the parts that are zero.
export const period = (ms) => (ms % 1000 === 0 ? span(ms / 1000).replace(/ 0 \w+$/, '') : `${number(ms)} ms`);

// Indents JSON, and keeps the digits of its numbers. A browser that cannot do both gets the text as it is.
export function indented(json) {
  if (!JSON.rawJSON) return json;
  try {
    const keep = (key, value, {source}) => (typeof value === 'number' ? JSON.rawJSON(source) : value);
    return JSON.stringify(JSON.parse(json, keep), null, 2);
  } catch {
    return json;
  }
}

const MAX_CHARACTERS = 20000;
export const cut = (text) => (text.length > MAX_CHARACTERS ? `${text.slice(0, MAX_CHARACTERS)}…` : text);
export const jsonBlock = (json) => h('pre', {class: 'mono', tabindex: 0}, cut(indented(json)));

// The answer of the node's API. An error is the sentence that the node sent, with the HTTP code as its `status`.
export async function ask(path, options) {
  const response = await fetch(path, options);
  const isJson = response.headers.get('Content-Type') === 'application/json';
  const answer = isJson ? await response.json() : (await response.text()).trim();
  if (!response.ok) throw Object.assign(new Error(isJson ? answer.error : answer), {status: response.status});
  return answer;
}

export const api = (route, parameters = {}, options = {}) => ask(`/api/v1/${route}?${new URLSearchParams(parameters)}`, options);
