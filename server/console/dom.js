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
  next.append(...elements.flat().filter(Boolean));
  patch(place, next);
}

// A table of rows, each an array of cells; a cell that is a number stands at the right.
export function table(headings, rows) {
  const cell = (tag) => (content, i) =>
    h(tag, {class: headings[i].startsWith('#') ? 'number' : undefined}, content ?? '');
  const names = headings.map((heading) => heading.replace('#', ''));
  return h('div', {class: 'wide'}, h('table', null,
    h('thead', null, h('tr', null, names.map(cell('th')))),
    h('tbody', null, rows.map((row) => h('tr', null, row.map(cell('td')))))));
}

export const number = (value) => Math.round(Number(value)).toLocaleString('en');
export const millis = (ms) => (ms === 0 ? '–' : `${ms < 10 ? ms.toFixed(2) : Math.round(ms)} ms`);
export const counted = (count, one, many) => `${number(count)} ${Number(count) === 1 ? one : many}`;

export function bytes(count) {
  const units = ['bytes', 'kB', 'MB', 'GB', 'TB'];
  let size = Number(count);
  let unit = 0;
  for (; size >= 1000 && unit < units.length - 1; ++unit) size /= 1000;
  return `${unit === 0 ? size : size.toFixed(1)} ${units[unit]}`;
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

// The answer of the node's API. An error is the sentence that the node sent, with the HTTP code as its `status`.
export async function ask(path, options) {
  const response = await fetch(path, options);
  const isJson = response.headers.get('Content-Type') === 'application/json';
  const answer = isJson ? await response.json() : (await response.text()).trim();
  if (!response.ok) throw Object.assign(new Error(isJson ? answer.error : answer), {status: response.status});
  return answer;
}
