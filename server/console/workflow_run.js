// The run of a workflow, on its actor's page: its steps, their results, and what it is waiting for.
// docs/internals/workflows.md specifies the state that this reads.
import {api, counted, cut, dateTime, figures, h, link, mono, number, quiet, span, table} from './dom.js';

// Each step costs a request at every refresh, and a run may have 2,000 in flight.
const INSPECTED_STEPS = 20;
const MAX_ID_BYTES = 256;
const FINISHED = new Map([['completed', 'good'], ['failed', 'bad'], ['cancelled', 'warn']]);

const isEntry = (entry) => typeof entry?.kind === 'string' && typeof (entry.name ?? '') === 'string';
const isSignal = (signal) => typeof signal?.name === 'string';
const isTime = Number.isSafeInteger;
const isOpen = (entry) => !isTime(entry.done_ms) && entry.kind !== 'changed';

// Returns null for any other state, including a malformed run. The page then shows only the state's JSON.
function parseRun(json) {
  // Users' numbers keep their digits, if the browser can do that.
  const keepDigits = (key, value, context) =>
    (typeof value === 'number' && JSON.rawJSON && context.source !== String(value) ? JSON.rawJSON(context.source) : value);
  try {
    const run = {log: [], signals: [], epoch: 0, ...JSON.parse(json, keepDigits)};
    const valid = run.workflow === 1 && typeof run.status === 'string' && Number.isSafeInteger(run.epoch);
    return valid && run.log.every(isEntry) && run.signals.every(isSignal) ? run : null;
  } catch {
    return null;
  }
}

// Resolves with null if the ID needs a hash, and the browser offers none because the page has no TLS.
async function stepActor(name, run, index) {
  const encode = (text) => new TextEncoder().encode(text);
  const suffix = `/${run.started_ms}.${run.epoch}.${index}`;
  let prefix = name;
  if (encode(name + suffix).length > MAX_ID_BYTES) {
    if (!crypto.subtle) return null;
    const hash = new Uint8Array(await crypto.subtle.digest('SHA-256', encode(name)));
    prefix = [...hash.slice(0, 16)].map((byte) => byte.toString(16).padStart(2, '0')).join('');
  }
  return `${run.log[index].name.replace(/\.[^.]*$/, '')}:${prefix}${suffix}`;
}

// Resolves with the step's `index`, its actor's `name`, and either the actor's description or the `error` of reading it.
async function readStep(runName, run, index) {
  const name = await stepActor(runName, run, index);
  if (name === null) return {index, error: 'that needs HTTPS, because the ID of this run is long'};
  try {
    return {index, name, actor: await api('virtual/describe', {actor: name})};
  } catch (error) {
    // No worker has ever hosted the step's group.
    return error.status === 404 ? {index, name, actor: {}} : {index, name, error: error.message};
  }
}

// Takes the description of an actor. Resolves with what runView needs, or with null if the actor is not a run.
export async function readRun(actor) {
  const run = parseRun(actor.state?.json);
  if (run === null) return null;
  const inFlight = (entry) => !FINISHED.has(run.status) && entry.kind === 'call' && entry.name && isOpen(entry) && !entry.unsent;
  const indexes = [...run.log.keys()].filter((index) => inFlight(run.log[index])).slice(0, INSPECTED_STEPS);
  return {run, actor, steps: await Promise.all(indexes.map((index) => readStep(actor.actor, run, index)))};
}

const value = (json) => h('code', {class: 'brief'}, cut(JSON.stringify(json ?? null)));
const bad = (...text) => h('span', {class: 'bad'}, text);

function errorText(error) {
  const parts = typeof error === 'string' ? [error] : [error.code, error.message];
  return cut(parts.filter((part) => typeof part === 'string').join(': '));
}

function deadline(ms) {
  const seconds = (ms - Date.now()) / 1000;
  return [dateTime(ms), seconds >= 0 ? ` (in ${span(seconds)})` : ' (overdue)'];
}

// Why an actor's first message has failed, or cannot run.
function retry({inbox, suspended}) {
  const error = suspended || inbox?.last_error;
  if (!error) return false;
  return inbox?.failures > 0 ? bad(` Attempt ${number(inbox.failures + 1)}, last error: ${error}`) : ` ${error}`;
}

function stepWait(entry, {name, actor, error}) {
  return ['The step ', name ? link('actor', name, entry.name) : mono(entry.name), '.',
    actor ? [!actor.host && bad(' No worker hosts it.'), retry(actor)] : ` Its attempts cannot be read: ${error}`];
}

function waits({run, actor, steps}) {
  const turn = retry(actor) || (run.turn_error && bad(` ${errorText(run.turn_error)}`));
  const open = (kind) => run.log.filter((entry) => entry.kind === kind && isOpen(entry));
  const otherSteps = open('call').length - steps.length;
  return [
    run.status === 'pending' && 'Its start. Only signals have arrived.',
    !actor.host && bad('A worker. None hosts this workflow.'),
    turn && ['A failing turn of the function.', turn],
    ...steps.map((step) => stepWait(run.log[step.index], step)),
    otherSteps > 0 && `${counted(otherSteps, 'further step', 'further steps')}.`,
    ...open('signal').map(({name, until_ms: until}) =>
      ['The signal ', mono(name), isTime(until) ? [' until ', deadline(until)] : ', without a timeout', '.']),
    ...open('sleep').map(({until_ms: until}) => ['A sleep', isTime(until) && [' until ', deadline(until)], '.']),
  ].filter(Boolean);
}

function entryState(run, entry) {
  if (entry.error) return entry.error.code === 'CANCELLED' ? 'cancelled' : bad('failed');
  if (entry.timed_out) return 'timed out';
  if (!isOpen(entry)) return 'done';
  return FINISHED.has(run.status) ? 'abandoned' : h('strong', null, 'waiting');
}

function logTable(run) {
  const row = (entry, index) => [index, entry.kind, entry.name && mono(entry.name), entryState(run, entry),
    isTime(entry.done_ms) && dateTime(entry.done_ms), entry.error ? bad(errorText(entry.error)) : 'result' in entry && value(entry.result)];
  return table(['#Entry', 'Kind', 'Name', 'State', 'Finished', 'Result'], run.log.map(row));
}

export function runView(found) {
  const {run} = found;
  const waiting = FINISHED.has(run.status) ? [] : waits(found);
  const titled = (title, content) => [h('h3', null, title), content];
  return [
    figures(['Status', h('span', {class: FINISHED.get(run.status)}, run.status)],
      run.cancel && run.status !== 'cancelled' && ['Cancellation', 'requested'],
      run.status !== 'pending' && isTime(run.started_ms) && ['Started', dateTime(run.started_ms)],
      isTime(run.ended_ms) && ['Ended', dateTime(run.ended_ms)], run.epoch > 0 && ['Restarts', number(run.epoch)]),
    waiting.length > 0 && titled('Waiting for', h('ul', {id: 'run-waits'}, waiting.map((wait) => h('li', null, wait)))),
    run.status === 'completed' && titled('Result', h('p', {id: 'run-result'}, value(run.result))),
    run.error && titled('Error', h('p', {id: 'run-error', class: 'bad'}, errorText(run.error))),
    run.status !== 'pending' && titled('Input', h('p', {id: 'run-input'}, value(run.input))),
    titled('Steps', run.log.length > 0 ? h('div', {id: 'run-log'}, logTable(run)) : quiet('None so far.')),
    run.signals.length > 0 && titled('Unread signals',
      h('div', {id: 'run-signals'}, table(['Signal', 'Value'], run.signals.map((signal) => [mono(signal.name), value(signal.value)])))),
  ];
}
