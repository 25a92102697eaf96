// Shows a user's bytes, read-only. It says so wherever it escapes them or leaves some out.
import {asText, escaped, reordersText} from './bytes.js';
import {button, counted, h, number} from './dom.js';

const PREVIEW_BYTES = 120;
const BLOCK_BYTES = 20000;

// At most `limit` bytes. A cut inside a UTF-8 character would make text look binary.
function beginningOf(bytes, limit) {
  const isInsideCharacter = (i) => (bytes[i] & 0xc0) === 0x80;
  let end = limit;
  while (end > limit - 3 && isInsideCharacter(end)) --end;
  return bytes.subarray(0, end);
}

function download(bytes, fileName) {
  // With this type, no browser displays the data as a page of the console's origin.
  const url = URL.createObjectURL(new Blob([bytes], {type: 'application/octet-stream'}));
  h('a', {href: url, download: fileName}).click();
  URL.revokeObjectURL(url);
}

// For a table's cell. It always uses escapes, so that it needs no label.
export function valuePreview(bytes) {
  const shown = beginningOf(bytes, PREVIEW_BYTES);
  return [
    h('code', {class: 'verbatim'}, escaped(shown)),
    shown.length < bytes.length && h('span', {class: 'quiet'}, ' … truncated'),
  ];
}

// `format` may lay out a text that is shown in full.
export function valueBlock(bytes, fileName, format = (text) => text) {
  const shown = beginningOf(bytes, BLOCK_BYTES);
  const truncated = shown.length < bytes.length;
  const notes = [`${counted(bytes.length, 'byte', 'bytes')}.`];
  if (truncated) notes.push(`Only the first ${number(shown.length)} are shown.`);

  let text = asText(shown);
  if (text === null || reordersText(text)) {
    text = escaped(shown);
    notes.push('Not plain text, so it is shown with escapes (\\n, \\xHH).');
  } else if (!truncated) {
    text = format(text);
  }
  return [
    bytes.length > 0 && h('pre', {class: 'mono', tabindex: 0}, text),
    h('p', {class: 'bar'},
      h('span', {class: 'quiet', id: 'value-notes'}, notes.join(' ')),
      button('Download', {id: 'download', onclick: () => download(bytes, fileName)})),
  ];
}
