// Requests to the application, confirmation dialogs for irreversible actions, and result notices.
import { forgetReads, noteRead } from "./freshness.js";

const doubt = " The change may still have been applied. Check before you retry.";
let hiding = 0;
let reads = new AbortController();

// Signing in elsewhere keeps what is typed on this page.
function causeOf({ type, status }) {
    if (type === "opaqueredirect" || status === 401)
        return "Your session has ended. Sign in again in another tab, and this page continues.";
    return status === 403 ? "You have no permission to use this console." : `The application responded with status ${status}.`;
}

async function answerOf(response, isWrite) {
    const answer = await response.json().catch(() => null);
    if (response.ok && answer !== null)
        return answer;
    const mayHaveHappened = answer?.error ? answer.mayHaveHappened : isWrite && (response.ok || response.status >= 500);
    const failure = new Error((answer?.error ?? causeOf(response)) + (mayHaveHappened ? doubt : ""));
    // A refusal is the console's own answer to this request, as opposed to an outage or the end of the session.
    const isRefusal = answer?.error !== undefined && response.status < 500;
    throw Object.assign(failure, { status: response.status, isRefusal, mayBeForced: answer?.mayBeForced });
}

async function call(path, options) {
    const isWrite = options.method === "POST";
    let response;
    try {
        // Following a redirect to the login page of another site would fail like an outage.
        response = await fetch(`api/${path}`, { ...options, redirect: "manual" });
    } catch (failed) {
        if (failed.name === "AbortError")
            throw failed;
        throw new Error(`The application is not responding.${isWrite ? doubt : ""}`);
    }
    return answerOf(response, isWrite);
}

export const readStatus = signal => call("status", { signal });

export async function read(path, parameters = {}, signal = undefined) {
    const query = new URLSearchParams(Object.entries(parameters).filter(([, value]) => value !== null && value !== undefined && value !== ""));
    const answer = await call(`${path}?${query}`, { signal: AbortSignal.any([reads.signal, signal].filter(Boolean)) });
    noteRead();
    return answer;
}

// Without a quorum, the reads of pages that were left would use up the browser's six connections.
export function abandonReads() {
    reads.abort();
    reads = new AbortController();
    forgetReads();
}

export function write(path, order) {
    return call(path, {
        method: "POST",
        headers: { "Content-Type": "application/json", "X-RaftKv-Console": "1" },
        body: JSON.stringify(order),
    });
}

export function tell(text, seconds = 8) {
    const notice = document.getElementById("notice");
    notice.textContent = text;
    notice.hidden = false;
    clearTimeout(hiding);
    hiding = setTimeout(() => { notice.hidden = true; }, seconds * 1000);
}

export function confirm(title, text, yes) {
    const dialog = document.getElementById("dialog");
    document.getElementById("dialog-title").textContent = title;
    document.getElementById("dialog-text").textContent = text;
    document.getElementById("dialog-yes").textContent = yes;
    dialog.returnValue = "no";
    dialog.showModal();
    return new Promise(resolve => dialog.addEventListener("close", () => resolve(dialog.returnValue === "yes"), { once: true }));
}

// Runs a button's action with the button disabled, and shows the result.
export async function carryOut(control, work) {
    control.disabled = true;
    try {
        const done = await work();
        if (done?.text)
            tell(done.text);
        return done;
    } catch (failed) {
        tell(failed.message);
        return null;
    } finally {
        control.disabled = false;
    }
}
