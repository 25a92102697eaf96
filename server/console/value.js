// The one view of a user's value, read-only. It says so wherever it escapes bytes or leaves some out, and leads to the rest.
import {asText, escaped, isLegible} from './bytes.js';
import {button, counted, h, number, showDialog} from './dom.js';

const PREVIEW_BYTES = 120;
const BLOCK_BYTES = 20000;

// At most `limit` bytes. A cut inside a UTF-8 character or a line end would make text look binary.
function beginningOf(bytes, limit) {
  const isInside = (i) => (bytes[i] & 0xc0) === 0x80 || (bytes[i - 1] === 13 && bytes[i] === 10);
  let end = limit;
  while (end > limit - 3 && isInside(end)) --end;
  return bytes.subarray(0, end);
}

// Indents JSON, and keeps the digits of its numbers. A browser that cannot do both gets the text as it is.
function indented(json) {
  if (!JSON.rawJSON) return json;
  try {
    const keep = (key, value, {source}) => (typeof value === 'number' ? JSON.rawJSON(source) : value);
    return JSON.stringify(JSON.parse(json, keep), null, 2);
  } catch {
    return json;
  }
}

function download(bytes, fileName) {
  // With this type, no browser displays the data as a page of the console's origin.
  const url = URL.createObjectURL(new Blob([bytes], {type: 'application/octet-stream'}));
  h('a', {href: url, download: fileName}).click();
  URL.revokeObjectURL(url);
}

// The line with a value's size, further notes, and its buttons.
export const valueBar = (bytes, fileName, notes = [], ...buttons) => h('p', {class: 'bar'},
  h('span', {class: 'quiet value-notes'}, [`${counted(bytes.length, 'byte', 'bytes')}.`, ...notes].filter(Boolean).join(' ')),
  buttons, button('Download', {class: 'download', onclick: () => download(bytes, fileName)}));

const showAll = (bytes, fileName) => button('Show all', {onclick: () => showDialog({class: 'value'}, valueBlock(bytes, fileName, Infinity),
  h('p', null, button('Close', {onclick: (event) => event.target.closest('dialog').close()})))});

// A value whose `fileName` ends in .json is indented, if it is shown in full.
export function valueBlock(bytes, fileName, limit = BLOCK_BYTES) {
  const shown = bytes.length > limit ? beginningOf(bytes, limit) : bytes;
  const truncated = shown.length < bytes.length;
  let text = asText(shown);
  const plain = text !== null && isLegible(text);
  if (!plain) text = escaped(shown);
  else if (!truncated && fileName.endsWith('.json')) text = indented(text);
  return [bytes.length > 0 && h('pre', {class: 'mono', tabindex: 0}, text),
    valueBar(bytes, fileName, [truncated && `Only the first ${number(shown.length)} are shown.`,
      !plain && 'Not plain text, so it is shown with escapes (\\n, \\xHH).'], truncated && showAll(bytes, fileName))];
}

export const jsonBlock = (json, name) => valueBlock(new TextEncoder().encode(json), `${name}.json`);

// For a table's cell, when the value has a page of its own. It always uses escapes, so that it needs no label.
export function valuePreview(bytes) {
  const shown = beginningOf(bytes, PREVIEW_BYTES);
  return [h('code', {class: 'verbatim'}, escaped(shown)), shown.length < bytes.length && h('span', {class: 'quiet'}, ' … truncated')];
}

// For a table's cell, when the value has no page of its own.
export const jsonBrief = (json) => [h('code', {class: 'brief'}, json.slice(0, BLOCK_BYTES)),
  json.length > BLOCK_BYTES && showAll(new TextEncoder().encode(json), 'value.json')];
