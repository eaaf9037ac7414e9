import { count, data, element, keyLink, leaseLink, noted, table } from "./dom.js";
import { read } from "./calls.js";
import { badge, pagedLoader, quiet } from "./work.js";

// The address may name one lock, whose contenders are then listed, or one lease.
export function leasesView(main, argument, _status, _id, query) {
    const lease = query.get("lease");
    const locks = element("section", { class: "locks" });
    const leases = element("section", { class: "leases" });
    main.append(element("h1", {}, "Leases and locks"), ...query.has("lock") ? [locks] : lease ? [leases, locks] : [locks, leases]);
    const loaders = query.has("lock")
        ? [contenderList(locks, query.get("lock"), query.get("from"))]
        : [lockList(locks, decodeURIComponent(argument)), leaseList(leases, lease)];
    const update = () => loaders.forEach(load => load());
    update();
    return { update };
}

function searchForm(label, value, addressOf) {
    const field = element("input", { type: "search", autocomplete: "off", spellcheck: "false", value });
    return element(
        "form", { class: "fields", onsubmit: event => { event.preventDefault(); location.hash = addressOf(encodeURIComponent(field.value)); } },
        element("label", {}, label, field), element("button", { type: "submit" }, "Search"));
}

function lockList(section, find) {
    section.append(
        element("h2", {}, "Locks, elections, semaphores, barriers and services"), searchForm("Name contains", find, text => `#/leases/${text}`),
        quiet("Waiters that are queued inside a process have no key yet, so this page cannot see them."));
    return pagedLoader(section, afterId => read("locks", { find, afterId }), page => [page.locks.length === 0
        ? quiet(find ? "No name contains this text." : "There are no holders or waiters.")
        : table(["Name", "Kind", "Held by", "Waiting", "Fencing token"], page.locks.map(describeLock))]);
}

function leaseList(section, id) {
    section.append(element("h2", {}, "Leases"), searchForm("Lease ID, in hexadecimal", id, text => `#/leases?lease=${text}`));
    return pagedLoader(section, after => read("leases", { id, after }), page => page.count === 0
        ? [quiet(id ? "There is no such lease. It may have expired, or been revoked." : "There are none.")]
        : [
            table(["Lease", "Owner", "Expires in", "Time to live", "Keys"], page.leases.map(describeLease)),
            page.count > page.leases.length && quiet(`${count(page.leases.length)} of ${count(page.count)} leases.`),
        ]);
}

function contenderList(section, nameId, start) {
    section.append(element("p", {}, element("a", { href: "#/leases" }, "All leases and locks")));
    return pagedLoader(section, from => read("lock", { nameId, from: from ?? start }), ({ lock, from }) => {
        if (!lock)
            return [quiet("There are no holders or waiters.")];
        const stateOf = position => !lock.kind ? "unknown" : position < lock.holderCount ? badge("Holds", "good") : "Waits";
        const rows = lock.contenders.map((contender, at) => [
            count(from + at + 1), stateOf(from + at), leaseLink(contender.lease), contender.instance ? instance(contender.instance) : null,
            contender.value.length > 0 ? data(contender.value) : null,
            from + at < lock.holderCount && lock.kind !== "service" ? String(contender.fencingToken) : null,
        ]);
        return [
            element("h2", {}, data(lock.name)), element("div", {}, kindOf(lock)),
            table(["Position", "State", "Lease", "Owner", "Value", "Fencing token"], rows),
            element(
                "p", { class: "quiet" }, `${count(rows.length)} of ${count(lock.contenderCount)} holders and waiters, oldest first. `,
                start > 0 ? lockLink(lock, 0, "Start with the oldest") : null),
        ];
    });
}

const kinds = {
    lock: () => "Lock or election",
    semaphore: lock => `Semaphore of ${count(lock.slots)}`,
    barrier: () => "Barrier",
    service: () => noted("Service", "Every instance is registered."),
};

const kindOf = lock => lock.kind
    ? kinds[lock.kind](lock)
    : noted("Unknown", "The keys cannot tell. If this is a lock or an election, the oldest holds it.");

const lockLink = (lock, from, content) => element("a", { href: `#/leases?lock=${lock.name.id}${from > 0 ? `&from=${from}` : ""}` }, content);

function describeLock(lock) {
    const { contenders, holderCount, contenderCount } = lock;
    const name = lockLink(lock, 0, data(lock.name));
    if (!lock.kind) {
        const keys = [element("small", {}, "Holding or waiting, oldest first:"), ...people(lock, 0, contenderCount)];
        return [name, kindOf(lock), "unknown", keys, null];
    }
    const tokens = contenders.slice(0, holderCount).map(holder => element("div", { class: "number" }, String(holder.fencingToken)));
    return [name, kindOf(lock), people(lock, 0, holderCount), people(lock, holderCount, contenderCount), lock.kind === "service" ? null : tokens];
}

// The contenders between two positions, with a link to those that the response lacks.
function people(lock, from, to) {
    if (from === to)
        return ["none"];
    const listed = lock.contenders.slice(from, to);
    const rest = to - from - listed.length;
    return [...listed.map(person), ...rest > 0 ? [lockLink(lock, to - rest, `Show ${count(rest)}${listed.length > 0 ? " more" : ""}`)] : []];
}

const instance = where => noted(`Member ${where.member}`, `${where.host}, process ${where.process}`);

// In an election, the value is the one that the candidate published.
const person = contender => element(
    "div", { class: "person" },
    contender.instance ? instance(contender.instance) : noted(leaseLink(contender.lease), "a client, or a member that did not respond"),
    contender.value.length > 0 ? data(contender.value) : null);

const seconds = number => `${number < 10 ? number.toFixed(1) : count(Math.round(number))} s`;

function describeLease(lease) {
    const more = lease.keyCount - lease.keys.length;
    const keys = lease.keys.map(key => element("div", {}, keyLink(key)));
    if (more > 0)
        keys.push(`and ${count(more)} more`);
    const keeper = lease.instance ? instance(lease.instance) : null;
    return [element("span", { class: "data" }, lease.id), keeper, seconds(lease.secondsLeft), seconds(lease.seconds), keys];
}
