import { jobsView } from "./jobs.js";
import { keyView, keysView } from "./keys.js";
import { leasesView } from "./leases.js";
import { membersView } from "./members.js";
import { objectsView } from "./objects.js";
import { partitionsView } from "./partitions.js";
import { queuesView } from "./queues.js";
import { read } from "./calls.js";
import { leaderOf, stateOf } from "./summary.js";

// Each view renders into the main element. It may return update(status) and end() callbacks.
const views = {
    members: membersView, keys: keysView, key: keyView, leases: leasesView, objects: objectsView, jobs: jobsView, partitions: partitionsView,
    queues: queuesView,
};

const period = 1000;
let view = null;
let status = null;

function show() {
    const [path, query] = (location.hash || "#/members").split("?");
    const [, name, argument, id] = path.split("/");
    const main = document.getElementById("main");
    view?.end?.();
    main.replaceChildren();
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

// The last known status stays on the page, but is marked as stale.
function markStale(isStale) {
    document.body.classList.toggle("stale", isStale);
    document.getElementById("stale").hidden = !isStale;
}

async function follow() {
    if (!document.hidden) {
        try {
            const before = status;
            status = await read("status", {}, AbortSignal.timeout(10 * period));
            describe(status);
            markStale(false);
            // Views depend on the user's permission to write, so rebuild the view when that changes.
            if (before?.mayWrite !== status.mayWrite)
                show();
            view.update?.(status);
        } catch (failed) {
            tellHealth(failed.name === "TimeoutError" ? "The application is not responding." : failed.message, "bad");
            markStale(status !== null);
            if (view === null)
                show();
        }
    }
    setTimeout(follow, period);
}

addEventListener("hashchange", () => {
    show();
    document.getElementById("main").focus();
});
follow();
