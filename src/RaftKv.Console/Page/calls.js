// Requests to the application, confirmation dialogs for irreversible actions, and result notices.

let hiding = 0;

async function answerOf(response) {
    const answer = await response.json().catch(() => null);
    if (response.ok && answer !== null)
        return answer;
    const reason = answer?.error ?? (response.redirected || response.status === 401
        ? "You are not signed in. Sign in to the application and reload the page."
        : `The application responded with status ${response.status}.`);
    const doubt = answer?.mayHaveHappened ? " The change may still have been applied. Check before you retry." : "";
    throw Object.assign(new Error(reason + doubt), { mayBeForced: answer?.mayBeForced });
}

async function call(path, options) {
    let response;
    try {
        response = await fetch(`api/${path}`, options);
    } catch (failed) {
        if (failed.name === "AbortError")
            throw failed;
        throw new Error("The application is not responding.");
    }
    return answerOf(response);
}

export function read(path, parameters = {}, signal = undefined) {
    const query = new URLSearchParams(Object.entries(parameters).filter(([, value]) => value !== null && value !== undefined && value !== ""));
    return call(`${path}?${query}`, { signal });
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
