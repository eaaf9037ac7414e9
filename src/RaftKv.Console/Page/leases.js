import { button, count, data, element, keyLink, noted, table } from "./dom.js";
import { read } from "./calls.js";

export function leasesView(main) {
    const lines = element("section", {}, element("p", { class: "quiet" }, "Reading…"));
    const leases = element("div");
    const again = button("Refresh", load);
    main.append(element("h1", {}, "Leases and locks"), lines, leases, again);
    let isOver = false;

    async function load() {
        let answer;
        try {
            answer = await read("leases");
        } catch (failed) {
            lines.replaceChildren(element("p", { class: "bad" }, failed.message));
            return;
        }
        if (isOver)
            return;
        lines.replaceChildren(element("h2", {}, "Locks, elections and semaphores"), answer.lines.length === 0
            ? element("p", { class: "quiet" }, "There are no holders or waiters.")
            : table(["Name", "Held by", "Waiting", "Fencing token"], answer.lines.map(describeLine)));
        leases.replaceChildren(element("section", {},
            element("h2", {}, answer.count > answer.leases.length ? `The first ${answer.leases.length} of ${count(answer.count)} leases` : "Leases"),
            answer.leases.length === 0
                ? element("p", { class: "quiet" }, "There are none.")
                : table(["Lease", "Owner", "Expires in", "Time to live", "Keys"], answer.leases.map(describeLease))));
    }

    load();
    return { end: () => { isOver = true; } };
}

function describeLine(line) {
    const holders = line.places.filter(place => place.holds);
    const waiting = line.places.filter(place => !place.holds);
    return [data(line.name), holders.map(person), waiting.length === 0 ? "none" : waiting.map(person), String(holders[0].fencingToken)];
}

const instance = where => noted(`Member ${where.member}`, `${where.host}, process ${where.process}`);

// In an election, the value is the one that the candidate published.
const person = place => element(
    "div", { class: "person" }, place.instance ? instance(place.instance) : noted(`Lease ${place.lease}`, "a client, or an unreachable member"),
    place.value.length > 0 ? data(place.value) : null);

const seconds = number => `${number < 10 ? number.toFixed(1) : count(Math.round(number))} s`;

function describeLease(lease) {
    const more = lease.keyCount - lease.keys.length;
    const keys = lease.keys.map(key => element("div", {}, keyLink(key)));
    if (more > 0)
        keys.push(`and ${count(more)} more`);
    const keeper = lease.instance ? instance(lease.instance) : null;
    return [element("span", { class: "data" }, lease.id), keeper, seconds(lease.secondsLeft), seconds(lease.seconds), keys];
}
