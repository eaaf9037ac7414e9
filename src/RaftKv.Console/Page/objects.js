import { button, count, element, noted, size, table } from "./dom.js";
import { read } from "./calls.js";

export function objectsView(main) {
    const list = element("section", {}, element("p", { class: "quiet" }, "Reading…"));
    main.append(element("h1", {}, "Replicated objects"), list, button("Read again", load));
    let isOver = false;

    async function load() {
        let answer;
        try {
            answer = await read("objects");
        } catch (failed) {
            list.replaceChildren(element("p", { class: "bad" }, failed.message));
            return;
        }
        if (isOver)
            return;
        list.replaceChildren(answer.replicas.length === 0
            ? element("p", { class: "quiet" }, "No member has an object open.")
            : table(["Object", "Member", "Version", "Last snapshot", "Entries since", "Status"], answer.replicas.map(one => describe(one, answer))));
        if (answer.unlisted > 0)
            list.append(element("p", { class: "quiet" }, `${count(answer.unlisted)} more replicas are not listed.`));
    }

    load();
    return { end: () => { isOver = true; } };
}

function describe({ member, facts }, { mayRead }) {
    const state = element("a", { href: `api/object?name=${encodeURIComponent(facts.name)}`, title: "Show the state as JSON" }, facts.name);
    const age = facts.snapshotAgeSeconds === undefined ? "" : `, ${count(facts.snapshotAgeSeconds)} s ago`;
    const problem = facts.fault ?? facts.warning;
    return [
        mayRead ? state : facts.name,
        member,
        noted(String(facts.version), facts.latestVersion > facts.version ? `knows version ${facts.latestVersion}` : null),
        facts.snapshotRevision === 0 ? "none" : noted(size(facts.snapshotBytes), `revision ${count(facts.snapshotRevision)}${age}`),
        count(facts.entries),
        problem ? noted(element("span", { class: "bad" }, facts.fault ? "Stopped" : "Warning"), problem) : "Running",
    ];
}
