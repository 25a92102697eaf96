// The place beside the list of keys, which holds the editor of one key at a time.
import {escaped} from './bytes.js';
import {code, h, section} from './dom.js';
import {forgetDrafts, mayDiscard} from './draft.js';
import {keyEditor} from './key_editor.js';
import {loader} from './load.js';
import {readKey} from './stored_key.js';

// `putInAddress` gets the key that is open, with the escapes of bytes.js, or null if that is no stored key.
export function keyPane(putInAddress) {
  const element = h('div', {id: 'editor', hidden: true});
  let editor = null;
  let shown = null;  // as for putInAddress

  function replace(key, content) {
    forgetDrafts(element);
    editor = null;
    element.replaceChildren(content ?? '');
    element.hidden = !content;
    putInAddress(shown = key && escaped(key));
  }

  function edit(key, state) {
    const ifStillShown = (then) => (target) => own === editor && then(target);
    const own = keyEditor(key, state, {
      created: ifStillShown((target) => putInAddress(shown = escaped(target))), deleted: ifStillShown(() => replace(null)), reload: open});
    replace(state && key, own.element);
    editor = own;
    own.focus();
  }

  // Opens a key, or none for null.
  async function open(key) {
    if (!(await mayDiscard(element))) return putInAddress(shown);
    if (key === null) return replace(null);
    const read = async () => (await readKey(key)) ?? Promise.reject(new Error('This key does not exist'));
    const loading = loader(0, read, (state) => void (state && element.contains(loading.element) && edit(key, state)));
    replace(key, section(null, code(escaped(key)), loading.element));
    await loading.refresh();
    if (!editor) element.scrollIntoView({block: 'nearest'});
  }

  return {
    element,
    open,
    create: async (prefix) => (await mayDiscard(element)) && edit(prefix, null),
    // Opens the key that the address names. A draft outlives a look at another folder or page.
    followAddress: (key) => (editor?.isUnsaved() && (key === null || escaped(key) === shown)) || open(key),
    noteChange: (key, event) => editor?.noteChange(key, event),
  };
}
