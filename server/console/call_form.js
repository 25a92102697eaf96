// A form that asks or tells one actor, through POST /v1/actors.
import {act} from './action.js';
import {button, field, form, h, href, millis, section, show, statusLine, submit} from './dom.js';
import {guardDraft, mayDiscard} from './draft.js';
import {STORED_PACE, loader} from './load.js';
import {isInDoubt, randomHex, request} from './request.js';
import {jsonBlock} from './value.js';

// The idempotency keys that the console has chosen, for the calls whose outcome is not known. Such a call keeps its key
// when the user repeats it. A first attempt needs one too, because a browser repeats a request whose connection breaks.
const chosenKeys = new Map();

export async function deliver(path, body, headers, typedKey) {
  const post = (key) => request(path, {method: 'POST', body,
    // A header is made of bytes.
    headers: {...headers, ...(key && {'Idempotency-Key': `"${String.fromCharCode(...new TextEncoder().encode(key))}"`})}});
  if (typedKey) return post(typedKey);
  const call = `${path} ${body}`;
  if (!chosenKeys.has(call)) chosenKeys.set(call, `console-${randomHex(16)}`);
  try {
    // An actor that is not durable refuses every key.
    const response = await post(chosenKeys.get(call)).catch((error) =>
      (error.reason === 'MALFORMED' && error.delivery === 'NOT_DELIVERED' ? post('') : Promise.reject(error)));
    chosenKeys.delete(call);
    return response;
  } catch (error) {
    if (error.delivery === 'DELIVERED') chosenKeys.delete(call);
    throw error;
  }
}

export function failureText(error) {
  const text = error.unanswered ? error.message : `${error.code ?? error.status}: ${error.message}`;
  if (!isInDoubt(error)) return text;
  // An error with a `delivery` says this itself.
  const doubt = error.delivery ? '' : '; the message may have been delivered';
  return `${text}${doubt}. A durable actor applies it only once if you send it again unchanged.`;
}

// `readMessages` resolves with the messages of the actor's type. With `traced`, the outcome links to the call's trace.
export function callForm(actor, traced, readMessages) {
  const message = field('message', {required: true});
  const key = field('idempotency-key');
  // The text is sent as it was typed, so no number loses a digit.
  const argument = h('textarea', {id: 'argument', rows: 3, spellcheck: 'false'});
  const outcome = statusLine('outcome');
  const reply = h('div', {id: 'reply'});
  let spent = '';  // the argument that was last sent, or filled in by a button

  async function call(tells) {
    const trace = randomHex(16);
    const toTrace = traced ? [' ', h('a', {href: href('trace', trace)}, 'Trace')] : [];
    const path = `/v1/actors/${encodeURIComponent(actor)}/${encodeURIComponent(message.value.trim())}?tell=${tells}`;
    const headers = {'Content-Type': 'application/json', ...(traced && {traceparent: `00-${trace}-${randomHex(8)}-01`})};
    const began = performance.now();
    spent = argument.value;
    show(reply);
    try {
      const response = await deliver(path, spent.trim(), headers, key.value);
      if (tells && JSON.parse(response.text()).dropped) return ['The run is not running, and has dropped the message.', 'bad', ...toTrace];
      if (tells) return ['The message is in the mailbox.', 'good', ...toTrace];
      show(reply, jsonBlock(response.text(), 'reply'));
      // A user who has left the page sees only this text.
      const excerpt = element.isConnected ? '' : ` ${response.text().replace(/^(.{200}).+/s, '$1…')}`;
      return [`Replied in ${millis(performance.now() - began)}.${excerpt}`, 'good', ...toTrace];
    } catch (error) {
      spent = '';
      return [failureText(error), 'bad', ...toTrace];
    }
  }

  function offer(messages = []) {
    const lastPart = (name) => name.split('.').pop();
    const isUnique = (name) => messages.filter((each) => lastPart(each.name) === lastPart(name)).length === 1;
    return h('div', {class: 'chips', role: 'group', 'aria-label': 'Messages of this type'}, messages.map(({name, json_template: template}) => {
      const shortest = template !== 'null' && isUnique(name) ? lastPart(name) : name;
      return button(shortest, {class: 'mono', async onclick() {
        if (!(await mayDiscard(element))) return;
        message.value = shortest;
        argument.value = spent = template === 'null' ? '' : template;
        argument.focus();
      }});
    }));
  }

  const send = (submitter) => act(outcome, {subject: actor, doing: 'Sending…'}, () => call(submitter?.id === 'tell'));
  const element = section('call', 'Call', loader(STORED_PACE, readMessages, offer).element,
    form(null, send, h('label', null, 'Message', message), h('label', null, 'Idempotency key (optional)', key),
      h('label', {class: 'whole'}, 'Argument as JSON (optional)', argument),
      submit('Ask', {class: 'main', id: 'ask', title: 'Wait for the reply'}),
      submit('Tell', {id: 'tell', title: 'Only put the message into the mailbox'})),
    outcome, reply);
  guardDraft(element, () => actor, () => argument.value !== '' && argument.value !== spent);
  return element;
}
