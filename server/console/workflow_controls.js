// The controls of a workflow's run: they signal or cancel it while it is open, and retry it once it has failed.
import {act} from './action.js';
import {deliver, failureText} from './call_form.js';
import {button, code, field, form, h, quiet, section, show, statusLine, submit} from './dom.js';
import {guardDraft} from './draft.js';
import {openEntries} from './workflow_run.js';

function isJson(text) {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

// `remove` deletes the run, and is false if the user may not do that. The result's `draw` takes the run, if there is one.
export function runControls(actor, remove) {
  const name = field('signal-name', {required: true});
  const value = h('textarea', {id: 'signal-value', rows: 2, spellcheck: 'false'});
  const entry = field('from-entry', {inputmode: 'numeric', pattern: '0|[1-9][0-9]{0,8}', title: 'The number of an entry'});
  const outcome = statusLine('run-outcome');
  const awaited = h('div', {class: 'chips', role: 'group', 'aria-label': 'Signals that the run waits for'});
  let sent = '';  // the value that the run has last accepted

  // Resolves with the outcome for `act`. `dropped` is its text if the run could not take the message.
  async function tell(message, json, done, dropped) {
    try {
      const response = await deliver(`/v1/actors/${encodeURIComponent(actor)}/${message}?tell=true`, json, {'Content-Type': 'application/json'});
      return JSON.parse(response.text()).dropped ? [dropped, 'bad'] : [done, 'good'];
    } catch (error) {
      return [failureText(error), 'bad'];
    }
  }

  const signal = () => act(outcome, {subject: actor, doing: 'Sending…'}, async () => {
    const typed = value.value;
    // The text is sent as it was typed, so no number loses a digit.
    const json = typed.trim() || 'true';
    if (!isJson(json)) return ['The value is not JSON. A string needs double quotes, as in "yes".', 'bad'];
    const [text, kind] = await tell('signal', `{"name":${JSON.stringify(name.value)},"value":${json}}`, 'The run has the signal.',
      'The run has finished, so the signal was dropped.');
    if (kind === 'good') sent = typed;
    return [text, kind];
  });

  function cancel(withdraw) {
    const question = withdraw ? ['Withdraw', 'the open steps, and cancel ', code(actor)] : ['Request', 'the cancellation of ', code(actor)];
    act(outcome, {subject: actor, doing: 'Cancelling…', question}, () => tell('cancel', withdraw ? '{"withdraw":true}' : '',
      'The cancellation is requested.', 'The run has finished, so nothing was cancelled.'));
  }

  function retry() {
    const from = entry.value;
    const question = from && ['Repeat', `entry ${from} and all later ones, under new message IDs, in `, code(actor)];
    act(outcome, {subject: actor, doing: 'Retrying…', question}, () => tell('retry', from && `{"from_entry":${from}}`, 'The run continues.'));
  }

  const signalling = h('div', null, h('h3', null, 'Signal'), awaited,
    form(null, signal, h('label', null, 'Name', name), h('label', {class: 'whole'}, 'Value as JSON (true if empty)', value),
      submit('Send signal', {class: 'main', id: 'signal'})));
  const cancelling = h('div', null, h('h3', null, 'Cancel'),
    quiet('The open steps finish, unless you withdraw them. Either way, the run may then compensate.'),
    h('p', {class: 'bar'}, button('Cancel run…', {id: 'cancel-run', onclick: () => cancel(false)}),
      button('Cancel and withdraw steps…', {id: 'withdraw', onclick: () => cancel(true)})));
  const retrying = h('div', null, h('h3', null, 'Retry'),
    quiet('The failed steps run again. If the run has gone on after the error, name the entry from which it should repeat its work.'),
    form({class: 'filter'}, retry, h('label', null, 'From entry (optional)', entry), submit('Retry', {class: 'main', id: 'retry'})));
  const element = section('run-controls', 'Controls', signalling, cancelling, retrying, outcome,
    remove && h('p', null, button('Delete the run without compensation…', {class: 'link', id: 'delete-run', onclick: remove})));
  guardDraft(element, () => actor, () => !signalling.hidden && value.value !== '' && value.value !== sent);

  const chip = (text) => button(text, {class: 'mono', onclick() {
    name.value = text;
    value.focus();
  }});
  function draw(run) {
    signalling.hidden = !['PENDING', 'RUNNING'].includes(run?.status);
    cancelling.hidden = run?.status !== 'RUNNING';
    retrying.hidden = run?.status !== 'FAILED';
    element.hidden = !run || (signalling.hidden && retrying.hidden && !remove && !outcome.textContent);
    if (run) show(awaited, [...new Set(openEntries(run, 'SIGNAL').map((each) => each.name))].map(chip));
  }
  draw();
  return {element, draw};
}
