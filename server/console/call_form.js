// A form that asks or tells one actor, through POST /v1/actors.
import {button, h, href, jsonBlock, millis, show, statusLine, tell} from './dom.js';

const randomHex = (size) => Array.from(crypto.getRandomValues(new Uint8Array(size)), (byte) => byte.toString(16).padStart(2, '0')).join('');

// Returns the element, and `offer`, which takes the type's messages. `called` is called after each call. With `traced`,
// the outcome links to the call's trace.
export function callForm(actor, traced, called) {
  const offered = h('div', {class: 'chips', role: 'group', 'aria-label': 'Messages of this type'});
  const message = h('input', {id: 'message', required: true, autocomplete: 'off', spellcheck: 'false'});
  const key = h('input', {id: 'idempotency-key', autocomplete: 'off', spellcheck: 'false'});
  // The text is sent as it was typed, so no number loses a digit.
  const argument = h('textarea', {id: 'argument', rows: 3, spellcheck: 'false'});
  const outcome = statusLine('outcome');
  const reply = h('div', {id: 'reply'});

  let busy = false;
  async function call(event) {
    event.preventDefault();
    if (busy) return;
    busy = true;
    const tells = event.submitter?.id === 'tell';
    const trace = randomHex(16);
    const toTrace = traced ? [' ', h('a', {href: href('trace', trace)}, 'Trace')] : [];
    tell(outcome, 'Sending…');
    reply.replaceChildren();
    try {
      const headers = {'Content-Type': 'application/json'};
      if (traced) headers.traceparent = `00-${trace}-${randomHex(8)}-01`;
      // A header is made of bytes.
      if (key.value) headers['Idempotency-Key'] = `"${String.fromCharCode(...new TextEncoder().encode(key.value))}"`;
      const began = performance.now();
      const response = await fetch(`/v1/actors/${encodeURIComponent(actor)}/${encodeURIComponent(message.value.trim())}?tell=${tells}`,
        {method: 'POST', headers, body: argument.value.trim()});
      const text = await response.text();
      if (response.ok) {
        tell(outcome, tells ? 'The message is in the mailbox.' : `Replied in ${millis(performance.now() - began)}.`, 'good', ...toTrace);
        if (!tells) reply.append(jsonBlock(text));
      } else {
        const {code, error} = response.headers.get('Content-Type') === 'application/json' ? JSON.parse(text) : {code: response.status, error: text};
        tell(outcome, `${code}: ${error}`, 'bad', ...toTrace);
      }
    } catch (error) {
      tell(outcome, `${error.message}; the message may have been delivered`, 'bad');
    }
    busy = false;
    called();
  }

  offered.addEventListener('click', ({target: {dataset}}) => {
    if (!dataset.message) return;
    message.value = dataset.message;
    argument.value = dataset.template;
    argument.focus();
  });
  function offer(messages) {
    const lastPart = (name) => name.split('.').pop();
    const isUnique = (name) => messages.filter((each) => lastPart(each.name) === lastPart(name)).length === 1;
    show(offered, messages.map(({name, json_template: template}) => {
      const shortest = template !== 'null' && isUnique(name) ? lastPart(name) : name;
      return button(shortest, {class: 'mono', 'data-message': shortest, 'data-template': template === 'null' ? '' : template});
    }));
  }
  const element = h('section', {id: 'call'}, h('h2', null, 'Call'), offered,
    h('form', {onsubmit: call}, h('label', null, 'Message', message), h('label', null, 'Idempotency key (optional)', key),
      h('label', {class: 'whole'}, 'Argument as JSON (optional)', argument),
      h('button', {type: 'submit', class: 'main', id: 'ask', title: 'Wait for the reply'}, 'Ask'),
      h('button', {type: 'submit', id: 'tell', title: 'Only put the message into the mailbox'}, 'Tell')),
    outcome, reply);
  return {element, offer};
}
