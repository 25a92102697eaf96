// The field in which a value is edited: as text, or with the escapes of bytes.js.
import {asText, escaped, unescaped} from './bytes.js';
import {h} from './dom.js';

// A text area turns every line end into \n, so it can hold a text only if all of its line ends are alike.
const lineEndOf = (text) => (text.includes('\r') && !/\r(?!\n)|(?<!\r)\n/.test(text) ? '\r\n' : '\n');
const fitsArea = (text) => text !== null && (!text.includes('\r') || lineEndOf(text) === '\r\n');

// `bytes` returns the value, or throws a sentence if an escape is wrong. `fail` gets such a sentence.
export function valueField(initial, fail) {
  const area = h('textarea', {id: 'value', spellcheck: 'false'});
  const raw = h('input', {type: 'checkbox', id: 'escapes'});
  let lineEnd = '\n';
  function read(withEscapes) {
    const text = area.value.replaceAll('\n', lineEnd);
    return withEscapes ? unescaped(text) : new TextEncoder().encode(text);
  }
  function write(bytes, withEscapes) {
    const text = asText(bytes);
    raw.checked = withEscapes || !fitsArea(text);
    area.value = raw.checked ? escaped(bytes) : text;
    if (text?.includes('\n')) lineEnd = lineEndOf(text);
  }
  raw.onchange = () => {
    const wanted = raw.checked;
    try {
      write(read(!wanted), wanted);
      if (raw.checked !== wanted) fail('This value is binary or has mixed line ends, so it needs escapes.');
    } catch (error) {
      raw.checked = !wanted;
      fail(error.message);
    }
  };
  write(initial, false);
  return {area, bytes: () => read(raw.checked),
    labels: [h('label', {class: 'check'}, raw, 'Use escapes (\\n, \\xHH)'), h('label', {class: 'whole'}, 'Value', area)]};
}
