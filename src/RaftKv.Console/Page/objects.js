import { count, element, noted, size, table } from "./dom.js";
import { read } from "./calls.js";
import { badge, loader, quiet } from "./work.js";

const columns = ["Object", "Member", "Version", "Last snapshot", "Entries since", "Status"];

export function objectsView(main) {
    const list = element("section");
    main.append(element("h1", {}, "Replicated objects"), list);
    const load = loader(list, async () => {
        const answer = await read("objects");
        const { replicas, unlisted, unreachableMembers } = answer;
        return [
            ...unreachableMembers.map(name => element("p", { class: "bad" }, `Member ${name} did not respond, so its replicas are not listed.`)),
            replicas.length === 0 ? quiet("No reachable member has an object open.") : table(columns, replicas.map(one => describe(one, answer))),
            unlisted > 0 && quiet(`${count(unlisted)} more replicas are not listed.`),
        ];
    });
    load();
    return { update: load };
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
        problem ? noted(element("span", { class: "bad" }, facts.fault ? "Stopped" : "Warning"), problem) : badge("Running", "good"),
    ];
}
