import { age, button, count, data, element, keyLink, noted, refill, table } from "./dom.js";
import { read } from "./calls.js";
import { actions, quiet } from "./work.js";

// Without a leader, a request waits for long before it fails.
const staleAfterSeconds = 5;

export function leasesView(main, search) {
    const find = element("input", { type: "search", autocomplete: "off", spellcheck: "false", name: "find", value: decodeURIComponent(search) });
    const form = element(
        "form", { class: "fields", onsubmit: event => { event.preventDefault(); location.hash = `#/leases/${encodeURIComponent(find.value)}`; } },
        element("label", {}, "Name contains", find), element("button", { type: "submit" }, "Search"));
    const locks = element(
        "section", { class: "locks" }, element("h2", {}, "Locks, elections, semaphores, barriers and services"), form,
        quiet("Waiters that are queued inside a process have no key yet, so this page cannot see them."));
    const leases = element("section", { class: "leases" }, element("h2", {}, "Leases"));
    main.append(element("h1", {}, "Leases and locks"), locks, leases);
    const loaders = [
        pagedLoader(locks, afterId => read("locks", { find: decodeURIComponent(search), afterId }), page => [page.locks.length === 0
            ? quiet(search ? "No name contains this text." : "There are no holders or waiters.")
            : table(["Name", "Kind", "Held by", "Waiting", "Fencing token"], page.locks.map(describeLock))]),
        pagedLoader(leases, after => read("leases", { after }), page => page.count === 0 ? [quiet("There are none.")] : [
            table(["Lease", "Owner", "Expires in", "Time to live", "Keys"], page.leases.map(describeLease)),
            page.count > page.leases.length && quiet(`${count(page.leases.length)} of ${count(page.count)} leases.`),
        ]),
    ];
    const update = () => loaders.forEach(load => load());
    update();
    return { update };
}

// Returns a function that refreshes the current page of a list. A page that cannot be refreshed stays, and is marked with its age.
function pagedLoader(section, readPage, describe) {
    const warning = element("p", { class: "bad", role: "status", hidden: true });
    const content = element("div", {}, quiet("Reading…"));
    section.append(warning, content);
    const cursors = [];
    let next, readAt, failure;
    let isLoading = false;

    function markAge() {
        const seconds = (performance.now() - readAt) / 1000;
        const isStale = readAt !== undefined && (failure !== undefined || seconds > staleAfterSeconds);
        content.classList.toggle("outdated", isStale);
        warning.hidden = !isStale && failure === undefined;
        warning.textContent = warning.hidden ? "" : `${isStale ? `Stale: this was read ${age(seconds)} ago. ` : ""}${failure ?? ""}`;
    }

    async function load() {
        markAge();
        if (isLoading)
            return;
        isLoading = true;
        const [cursor, askedAt] = [cursors.at(-1), performance.now()];
        try {
            const page = await readPage(cursor);
            [next, readAt, failure] = [page.next, askedAt, undefined];
            refill(content, [...describe(page), (next || cursor) && actions(
                cursor && button("Previous page", () => { cursors.pop(); load(); }),
                next && button("Next page", () => { if (next !== cursors.at(-1)) cursors.push(next); load(); }))].filter(Boolean));
        } catch (failed) {
            failure = failed.message;
        }
        isLoading = false;
        markAge();
        if (cursor !== cursors.at(-1))
            load();
    }

    return load;
}

const kinds = {
    lock: () => "Lock or election",
    semaphore: lock => `Semaphore of ${count(lock.slots)}`,
    barrier: () => "Barrier",
    service: () => noted("Service", "Every instance is registered."),
};

function describeLock(lock) {
    const { contenders, holderCount, contenderCount } = lock;
    if (!lock.kind) {
        const keys = [element("small", {}, "Holding or waiting, oldest first:"), ...people(contenders, contenderCount)];
        const kind = noted("Unknown", "The keys cannot tell. If this is a lock or an election, the oldest holds it.");
        return [data(lock.name), kind, "unknown", keys, null];
    }
    const holders = contenders.slice(0, holderCount);
    return [
        data(lock.name), kinds[lock.kind](lock), people(holders, holderCount), people(contenders.slice(holderCount), contenderCount - holderCount),
        lock.kind === "service" ? null : holders.map(holder => element("div", { class: "number" }, String(holder.fencingToken))),
    ];
}

const people = (listed, total) => total === 0 ? ["none"]
    : listed.length === 0 ? [count(total)]
    : [...listed.map(person), ...total > listed.length ? [`and ${count(total - listed.length)} more`] : []];

const instance = where => noted(`Member ${where.member}`, `${where.host}, process ${where.process}`);

// In an election, the value is the one that the candidate published.
const person = contender => element(
    "div", { class: "person" },
    contender.instance ? instance(contender.instance) : noted(`Lease ${contender.lease}`, "a client, or a member that did not respond"),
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
