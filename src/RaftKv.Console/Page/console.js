import { jobsView } from "./jobs.js";
import { keyView } from "./key.js";
import { keysView } from "./keys.js";
import { leasesView } from "./leases.js";
import { membersView } from "./members.js";
import { objectsView } from "./objects.js";
import { partitionsView } from "./partitions.js";
import { queuesView } from "./queues.js";
import { abandonReads, readStatus } from "./calls.js";
import { isKnownStale, markFreshness, noteFailure, noteStatus } from "./freshness.js";
import { leaderOf, stateOf } from "./summary.js";

// Each view renders into the main element. It may return these callbacks:
// - update(status) runs every second. A view without it is rebuilt when its data stops being stale, unless it has catchUp().
// - hasUnsavedText() prevents a rebuild.
// - end() runs when the view is left.
export const views = {
    members: membersView, keys: keysView, key: keyView, leases: leasesView, objects: objectsView, jobs: jobsView, partitions: partitionsView,
    queues: queuesView,
};

const period = 1000;
let view = null;
let status = null;
let builtWith = null;

function show() {
    const [path, query] = (location.hash || "#/members").split("?");
    const [, name, argument, id] = path.split("/");
    const main = document.getElementById("main");
    view?.end?.();
    main.replaceChildren();
    abandonReads();
    builtWith = status;
    const chosen = Object.hasOwn(views, name) ? name : "members";
    view = views[chosen](main, argument ?? "", status, id, new URLSearchParams(query));
    for (const link of document.querySelectorAll("nav a")) {
        if (link.hash === `#/${chosen === "key" ? "keys" : chosen}`)
            link.setAttribute("aria-current", "page");
        else
            link.removeAttribute("aria-current");
    }
}

function tellHealth(text, state) {
    const health = document.getElementById("health");
    if (health.textContent !== text)
        health.textContent = text;
    health.dataset.state = state;
}

function describe(newest) {
    document.getElementById("cluster").textContent = newest.cluster;
    document.title = `${newest.cluster} – RaftKv`;
    const unreachable = newest.members.filter(member => !member.isActive).map(member => member.name);
    const leader = leaderOf(newest);
    tellHealth(
        newest.fault ? "This member accepts no requests"
            : !leader ? "No leader: writes are blocked"
            : `Member ${leader.name} leads${unreachable.length > 0 ? `, ${unreachable.join(" and ")} unreachable` : ""}`,
        stateOf(newest));
}

function refresh(hasRecovered) {
    // Views depend on the user's permission to write.
    const needsRebuild = builtWith?.mayWrite !== status.mayWrite || (hasRecovered && !view.update && !view.catchUp);
    if (needsRebuild && !view?.hasUnsavedText?.())
        show();
    else if (hasRecovered)
        view.catchUp?.();
    view.update?.(status);
}

async function follow() {
    if (!document.hidden) {
        try {
            status = await readStatus(AbortSignal.timeout(10 * period));
            const wasStale = isKnownStale();
            noteStatus(status.freshness);
            describe(status);
            refresh(wasStale && !isKnownStale());
        } catch (failed) {
            tellHealth("Status unknown", "bad");
            noteFailure(failed.message);
            if (view === null)
                show();
        }
    }
    setTimeout(follow, period);
}

// The age also grows while a request hangs.
setInterval(markFreshness, period);
addEventListener("hashchange", () => {
    show();
    document.getElementById("main").focus();
});
follow();
