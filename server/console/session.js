// Who uses the console, and the return to the login page when the node no longer accepts them.
import {hasDrafts} from './draft.js';
import {LATE, UNREACHABLE, delay, reportOutage} from './load.js';
import {ask} from './request.js';

const CHECK_INTERVAL = 2000;

export const canMonitor = ({permissions}) => permissions.monitor || permissions.admin;
// Whether a grant covers one name and what is below it. Any other grant is a plain prefix.
export const isGrantOfName = (grant) => /[A-Za-z0-9\u0080-\uffff]$/.test(grant);
const covers = (grant, name) => (isGrantOfName(grant) ? name === grant || name.startsWith(`${grant}/`) || name.startsWith(`${grant}:`) :
  name.startsWith(grant.replace(/\*$/, '')));
// `name` is an actor, or 'TYPE:' for all of a type.
export const canManage = ({permissions}, name) => permissions.admin || (permissions.manage ?? []).some((each) => covers(each, name));

const report = (text) => reportOutage('session', text);

// Resolves with the user once the node answers.
export async function identify(loginPage = '/login') {
  for (;; await delay(CHECK_INTERVAL)) {
    // Without the monitor permission, this request is the only sign that the node lives.
    const late = setTimeout(() => report(UNREACHABLE), 2 * LATE);
    try {
      const user = await ask('/api/v1/whoami');
      report('');
      return user;
    } catch (error) {
      if (error.status !== 401) report(error.status ? `Your login cannot be checked: ${error.message}.` : UNREACHABLE);
      else if (hasDrafts()) report('Your login has ended. Log in again in another tab, and what you have typed here is kept.');
      else location.replace(loginPage + location.hash);
    } finally {
      clearTimeout(late);
    }
  }
}

// Keeps checking, so that a revoked token or a changed role takes effect on an open page.
export async function watch(user) {
  for (;;) {
    await delay(CHECK_INTERVAL);
    if (document.hidden) continue;
    const current = await identify(user.authenticated_by === 'token' ? '/login?ended' : '/login');
    if ((current.user !== user.user || canMonitor(current) !== canMonitor(user)) && !hasDrafts()) location.reload();
  }
}
